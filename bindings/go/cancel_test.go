package chronik_test

import (
	"context"
	"errors"
	"io"
	"math"
	"runtime"
	"testing"
	"time"

	chronik "chronik.example/chronik.git/bindings/go"
)

func TestAnAbortNeedsNoLiveContext(t *testing.T) {
	ctx, n := t.Context(), open(t, nil)
	must(n.Produce(ctx, "in", chronik.AnyPartition, numbered(5)...))
	in := subscribe(n, "g", "in")
	p := must(n.NewProducer("p", &chronik.ProducerOptions{Consumer: in}))
	must(p.Start(ctx))
	for range 5 {
		must(p.Send(ctx, "out", chronik.AnyPartition, must(in.Next(ctx))))
		if err := p.Abort(ended(t)); err != nil {
			is(t, err, context.Canceled, chronik.ErrUncertain)
		}
		must(p.Send(ctx, "out", chronik.AnyPartition, must(in.Next(ctx))))
		is(t, p.Commit(ctx, chronik.NoPosition))
	}
	equal(t, values(subscribe(n, "", "out").UntilEnd(ctx)), "01234")
}

func TestEveryFailedSendFailsTheCommit(t *testing.T) {
	ctx, n, one := t.Context(), open(t, nil), chronik.Record{Value: []byte("x")}
	p := must(n.NewProducer("p", nil))
	must(p.Start(ctx))
	for _, fail := range []func() error{
		func() error { return failure(p.Send(ended(t), "t", 0, one)) },
		func() error { return failure(p.Send(ctx, "t\x00", 0, one)) },
		func() error { return failure(p.Send(ctx, "t", math.MinInt, one)) },
		func() error { return failure(p.Send(ctx, "t", 0)) },
		func() error { return failure(p.Send(ctx, "t", 0, chronik.Record{Time: time.Unix(-1, 0)})) },
		func() error { return failure(p.Send(ctx, "t t", 0, one)) },
		func() error { return failure(p.Start(ended(t))) },
	} {
		must(p.Send(ctx, "t", chronik.AnyPartition, one))
		equal(t, fail() != nil, true)
		for range 2 {
			is(t, p.Commit(ctx, 1), chronik.ETXNABORTABLE)
		}
		_ = p.Abort(ended(t))
		_ = fail() // belongs to the next transaction, though the abort may begin later
		is(t, p.Commit(ctx, 1), chronik.ETXNABORTABLE)
		_ = fail()
		is(t, p.Abort(ctx))
	}
	must(p.Send(ctx, "t", 0, numbered(2)...))
	is(t, p.Commit(ctx, 1))
	equal(t, values(subscribe(n, "", "t").UntilEnd(ctx)), "01")
}

func TestACancelledQueryEnds(t *testing.T) {
	const endless = "WITH RECURSIVE c(i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM c) SELECT max(i) FROM c"
	n := open(t, nil)
	long, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	var results []<-chan error
	for range runtime.NumCPU() + 20 { // more than may run and wait
		results = append(results, background(func() error { return failure(n.SQL(long, endless)) }))
	}
	eventually(t, func() bool { return errors.Is(failure(n.SQL(soon(t), "SELECT 1")), context.DeadlineExceeded) })
	cancel()
	for _, result := range results {
		is(t, <-result, context.Canceled)
	}
	is(t, failure(n.SQL(t.Context(), "SELECT 1")))
}

func TestQueriesWaitForTheirTurn(t *testing.T) {
	n := open(t, nil)
	must(n.Produce(t.Context(), "t", chronik.AnyPartition, numbered(10)...))
	var results []<-chan error
	for i := range 80 {
		ctx := []context.Context{t.Context(), context.Background()}[i%2]
		results = append(results, background(func() error { return failure(n.SQL(ctx, "SELECT count(*) FROM t")) }))
	}
	for _, result := range results {
		is(t, <-result)
	}
}

func TestProducersWaitWhileTheirTopicIsMade(t *testing.T) {
	const count = 4000
	ctx, n := t.Context(), open(t, nil)
	var results []<-chan error
	for range count {
		results = append(results, background(func() error { return failure(n.Produce(ctx, "t", chronik.AnyPartition, chronik.Record{})) }))
	}
	for _, result := range results {
		is(t, <-result)
	}
	equal(t, must(n.FindOffset(ctx, "t", 0, chronik.OffsetEnd)), int64(count))
}

func TestJobsThatNobodyWaitsForGoBack(t *testing.T) {
	ctx, n := t.Context(), open(t, nil)
	is(t, n.CreateTopic(ctx, "jobs", nil))
	w := must(n.NewWorker("g", nil, "jobs"))
	defer w.Close()
	add := func(count int) { must(n.Produce(ctx, "jobs", 0, numbered(count)...)) }
	anotherTakes := func(count int) {
		t.Helper()
		other := must(n.NewWorker("g", nil, "jobs"))
		defer other.Close()
		beforeExpiry, cancel := context.WithTimeout(ctx, 20*time.Second)
		defer cancel()
		for range count {
			job := must(other.Next(beforeExpiry))
			equal(t, job.Deliveries, 1)
			is(t, job.Accept())
		}
		is(t, other.Commit(ctx))
	}
	collect(w.UntilEnd(ctx))
	is(t, failure(w.Next(soon(t))), context.DeadlineExceeded)
	add(3)
	anotherTakes(3)

	add(3)
	for job, err := range w.All(ctx) {
		is(t, must(job, err).Accept())
		break
	}
	anotherTakes(2)

	add(3)
	job := must(w.Next(ctx))
	is(t, failure(w.Next(ended(t))), context.Canceled)
	is(t, job.Accept())
	anotherTakes(2)
}

func TestACancelledOpenHoldsUpNoOther(t *testing.T) {
	nodeDir, walDir, w := t.TempDir(), t.TempDir(), openWAL(t, nil)
	for kind, open := range []func(context.Context) (io.Closer, error){
		func(ctx context.Context) (io.Closer, error) { return chronik.Open(ctx, nodeDir, options(nil)) },
		func(ctx context.Context) (io.Closer, error) { return chronik.OpenWAL(ctx, walDir, nil) },
		func(ctx context.Context) (io.Closer, error) { return w.OpenLog(ctx, 1) },
	} {
		for i := range 8 {
			brief, cancel := context.WithTimeout(t.Context(), 20*time.Microsecond<<i)
			if opened, err := open(brief); err == nil {
				is(t, opened.Close())
			} else {
				is(t, err, context.DeadlineExceeded)
			}
			cancel()
			is(t, must(open(t.Context())).Close())
		}
		held := must(open(t.Context()))
		if kind == 0 { // a second shared open would succeed
			open = func(ctx context.Context) (io.Closer, error) { return chronik.Open(ctx, nodeDir, options(plain)) }
		}
		is(t, failure(open(t.Context())), chronik.EBUSY) // this also waits for all cancelled ones
		is(t, held.Close())
	}
}
