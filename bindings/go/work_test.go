package chronik_test

import (
	"context"
	"errors"
	"os"
	"os/signal"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	chronik "chronik.example/chronik.git/bindings/go"
)

func openForQueues(t *testing.T) *chronik.Node {
	return open(t, chronik.Settings{"offsets.topic.num.partitions": "1", "share.coordinator.state.topic.num.partitions": "1",
		"group.share.min.record.lock.duration.ms": "100", "group.share.record.lock.duration.ms": "2000"})
}

func workUntil(t *testing.T, q *chronik.Queue, wanted chronik.QueueCounts, handler func(*chronik.Job) error) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	result := background(func() error { return q.Work(ctx, 2, handler) })
	eventually(t, func() bool { return must(q.Counts(ctx)) == wanted })
	cancel()
	is(t, <-result)
}

func TestQueueRunsALongJobOnceAndDelaysAFailedOne(t *testing.T) {
	q := must(openForQueues(t).Queue(t.Context(), "q", nil))
	must(q.Enqueue(t.Context(), numbered(2)...))
	equal(t, must(q.Counts(t.Context())), chronik.QueueCounts{Waiting: 2})

	var runs atomic.Int32
	workUntil(t, q, chronik.QueueCounts{Delayed: 1}, func(job *chronik.Job) error {
		runs.Add(1)
		if job.Offset == 1 {
			return errors.New("no luck")
		}
		time.Sleep(4 * time.Second)
		return nil
	})
	equal(t, runs.Load(), int32(2))
}

func TestQueueKeepsADeadJob(t *testing.T) {
	n := openForQueues(t)
	q := must(n.Queue(t.Context(), "q", chronik.Settings{"share.redelivery.delay.ms": "2"}))
	must(q.Enqueue(t.Context(), chronik.Record{Value: []byte("payload")}))

	attempts := make(chan time.Time, 100)
	workUntil(t, q, chronik.QueueCounts{Dead: 1}, func(*chronik.Job) error {
		attempts <- time.Now()
		panic("no luck")
	})
	equal(t, len(attempts), 10)
	equal(t, time.Since(<-attempts) > time.Second, true)
	equal(t, string(collect(subscribe(n, "", "dlq.q").UntilEnd(t.Context()))[0].Value), "payload")
	equal(t, must(n.DescribeTopic(t.Context(), "dlq.q")).Values["retention.ms"], "-1")
	equal(t, must(n.DescribeTopic(t.Context(), "q")).Values["retention.group"], "q")
}

func TestAnOrderedQueueStopsAKeyUntilItIsRetriedOrSkipped(t *testing.T) {
	ctx := t.Context()
	q := must(openForQueues(t).Queue(ctx, "q", chronik.Settings{"share.order": "key", "share.redelivery.delay.ms": "0",
		"share.delivery.count.limit": "2"}))
	must(q.Enqueue(ctx, chronik.Record{Key: []byte{}}, chronik.Record{Key: []byte{}}, chronik.Record{Key: []byte{}}))

	var mutex sync.Mutex
	var runs []int64
	handler := func(job *chronik.Job) error {
		mutex.Lock()
		defer mutex.Unlock()
		if runs = append(runs, job.Offset); job.Offset == 1 {
			panic("no luck")
		}
		return nil
	}
	work := func(wanted chronik.QueueCounts) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		result := background(func() error { return q.Work(ctx, 4, handler) })
		eventually(t, func() bool { n := must(q.Counts(ctx)); n.Trouble = ""; return n == wanted })
		cancel()
		is(t, <-result)
	}

	work(chronik.QueueCounts{Waiting: 1, Behind: 1, Stopped: 1})
	equal(t, []int64{must(q.Retry(ctx, []byte("other"))), must(q.Retry(ctx, nil))}, []int64{0, 1})
	work(chronik.QueueCounts{Waiting: 1, Behind: 1, Stopped: 1})

	_, err := q.Skip(ctx, nil)
	is(t, err, chronik.EINVAL)
	equal(t, must(q.Skip(ctx, []byte{})), int64(1))
	work(chronik.QueueCounts{Dead: 1})
	equal(t, runs, []int64{0, 1, 1, 1, 1, 2})
}

func TestADeadLetterSaysWhy(t *testing.T) {
	n := openForQueues(t)
	q := must(n.Queue(t.Context(), "q", chronik.Settings{"share.redelivery.delay.ms": "0", "share.delivery.count.limit": "2"}))
	must(q.Enqueue(t.Context(), chronik.Record{Value: []byte("fails")}, chronik.Record{Value: []byte("rejected")}))

	workUntil(t, q, chronik.QueueCounts{Dead: 2}, func(job *chronik.Job) error {
		if job.Offset == 0 {
			return errors.New("no\x00luck")
		}
		return errors.Join(job.Explain("no address"), job.Reject())
	})

	wanted := map[string]string{"fails": `no\0luck`, "rejected": "no address"}
	for _, letter := range collect(subscribe(n, "", "dlq.q").UntilEnd(t.Context())) {
		last := letter.Headers[len(letter.Headers)-1]
		equal(t, last.Name+"="+string(last.Value), "__dlq.errors.reason="+wanted[string(letter.Value)])
		delete(wanted, string(letter.Value))
	}
	equal(t, len(wanted), 0)
}

func TestAUniqueJobIsAddedOnce(t *testing.T) {
	q := must(openForQueues(t).Queue(t.Context(), "q", nil))
	for i, name := range []string{"a", "b", "a"} {
		offset, isNew, err := q.EnqueueUnique(t.Context(), name, chronik.Record{})
		is(t, err)
		equal(t, offset, int64(i%2))
		equal(t, isNew, i < 2)
	}

	ended, cancel := context.WithCancel(t.Context())
	cancel()
	_, _, err := q.EnqueueUnique(ended, "c", chronik.Record{})
	equal(t, errors.Is(err, context.Canceled), true)
	equal(t, must(q.Counts(t.Context())), chronik.QueueCounts{Waiting: 2})
}

func TestScheduledJobs(t *testing.T) {
	q, ctx := must(openForQueues(t).Queue(t.Context(), "q", nil)), t.Context()
	for _, id := range []string{"", "a", "b"} {
		is(t, q.Schedule(ctx, time.Now().Add(time.Hour), id, chronik.Record{Value: []byte("waits")}))
	}
	equal(t, must(q.CountScheduled(ctx)), int64(3))
	equal(t, errors.Is(q.Schedule(ctx, time.Time{}, "", chronik.Record{Value: []byte{}}), chronik.EINVAL), true)

	first := must(q.ListScheduled(ctx, "", 2))
	last := must(q.ListScheduled(ctx, first.Next, 2))
	equal(t, []any{len(first.Jobs), len(last.Jobs), string(last.Jobs[0].Key), last.Next}, []any{2, 1, "b", ""})

	found := must(q.FindScheduled(ctx, "b"))
	equal(t, []any{string(found.Value), found.State, found.Time}, []any{"waits", chronik.ScheduledWaiting, last.Jobs[0].Time})
	equal(t, []bool{must(q.Unschedule(ctx, "b")), must(q.Unschedule(ctx, "b"))}, []bool{true, false})
	equal(t, must(q.FindScheduled(ctx, "b")) == nil, true)

	due := time.Now().Add(200 * time.Millisecond)
	is(t, q.Cancel(ctx, "b"))
	is(t, q.Schedule(ctx, due, "a", chronik.Record{Value: []byte("runs")}))
	eventually(t, func() bool { return must(q.CountScheduled(ctx)) == 1 })
	equal(t, time.Now().Before(due), false)

	jobs := make(chan string, 10)
	workUntil(t, q, chronik.QueueCounts{}, func(job *chronik.Job) error {
		jobs <- string(job.Key) + "=" + string(job.Value)
		return nil
	})
	equal(t, len(jobs), 1)
	equal(t, <-jobs, "a=runs")
}

func TestQueueSpreadsJobsAndFinishesThemAtSIGTERM(t *testing.T) {
	q := must(openForQueues(t).Queue(t.Context(), "q", nil))
	must(q.Enqueue(t.Context(), numbered(16)...))
	ctx, stop := signal.NotifyContext(t.Context(), syscall.SIGTERM)
	defer stop()

	var running atomic.Int32
	result := background(func() error {
		return q.Work(ctx, 4, func(*chronik.Job) error {
			running.Add(1)
			<-ctx.Done()
			return nil
		})
	})
	eventually(t, func() bool { return running.Load() == 4 })
	equal(t, must(q.Counts(ctx)), chronik.QueueCounts{Waiting: 12, Running: 4})

	equal(t, syscall.Kill(os.Getpid(), syscall.SIGTERM), nil)
	is(t, <-result)
	equal(t, must(q.Counts(t.Context())), chronik.QueueCounts{Waiting: 12})
}

func TestQueueGoesOnAfterALostLock(t *testing.T) {
	q := must(openForQueues(t).Queue(t.Context(), "q", chronik.Settings{"lock.renew.ms": "0", "share.redelivery.delay.ms": "0"}))
	must(q.Enqueue(t.Context(), numbered(1)...))
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()

	is(t, q.Work(ctx, 1, func(job *chronik.Job) error {
		if job.Deliveries == 1 {
			eventually(t, func() bool { return must(q.Counts(ctx)).Running == 0 })
		} else {
			cancel()
		}
		return nil
	}))
	equal(t, must(q.Counts(t.Context())), chronik.QueueCounts{})
}

func TestQueueSetUp(t *testing.T) {
	n := openForQueues(t)
	var callers sync.WaitGroup
	for range 8 {
		callers.Add(1)
		go func() {
			defer callers.Done()
			must(n.Queue(t.Context(), "q", nil))
		}()
	}
	callers.Wait()

	is(t, n.CreateTopic(t.Context(), "plain", nil))
	err := failure(n.Queue(t.Context(), "plain", nil))
	is(t, err, chronik.EINVAL)
	equal(t, strings.HasSuffix(err.Error(), "retention.group=plain"), true)

	q := must(n.Queue(t.Context(), "q", chronik.Settings{"share.delivery.count.limit": "many"}))
	is(t, q.Work(t.Context(), 2, (*chronik.Job).Accept), chronik.EINVALIDCONFIG)
	is(t, n.Close())
	is(t, q.Work(t.Context(), 2, (*chronik.Job).Accept), chronik.ErrClosed)
}

func TestQueueTopicsComeBackProtected(t *testing.T) {
	n := openForQueues(t)
	q := must(n.Queue(t.Context(), "q", nil))
	is(t, n.DeleteTopic(t.Context(), "q"))
	is(t, n.DeleteTopic(t.Context(), "dlq.q"))
	must(q.Enqueue(t.Context(), numbered(1)...))

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	is(t, q.Work(ctx, 1, func(*chronik.Job) error { cancel(); return nil }))
	equal(t, must(n.DescribeTopic(t.Context(), "q")).Values["retention.group"], "q")
	equal(t, must(n.DescribeTopic(t.Context(), "dlq.q")).Values["retention.ms"], "-1")
}

func TestQueueProtectsItsTopicsAtTheFirstJob(t *testing.T) {
	n := openForQueues(t)
	q := must(n.Queue(t.Context(), "q", nil))
	for _, topic := range []string{"q", "dlq.q"} {
		is(t, n.AlterTopic(t.Context(), topic, &chronik.TopicOptions{Settings: chronik.Settings{"retention.group": "default", "retention.ms": "default"}}))
	}

	must(q.Enqueue(t.Context(), numbered(1)...))
	is(t, failure(n.Queue(t.Context(), "q", nil))) // checks both topics
}

func TestQueueRunsLastAttemptsOneByOne(t *testing.T) {
	q := must(openForQueues(t).Queue(t.Context(), "q", chronik.Settings{"share.delivery.count.limit": "2", "share.redelivery.delay.ms": "0"}))
	must(q.Enqueue(t.Context(), numbered(3)...))

	var running atomic.Int32
	workUntil(t, q, chronik.QueueCounts{}, func(job *chronik.Job) error {
		if job.Deliveries == 1 {
			return errors.New("no luck")
		}
		defer running.Add(-1)
		if running.Add(1) > 1 {
			t.Error("two last attempts overlap")
		}
		time.Sleep(500 * time.Millisecond)
		return nil
	})
}

func TestQueueKeepsStoredOptionsAndCountsNoRetriedJob(t *testing.T) {
	n := openForQueues(t)
	given := chronik.Settings{"share.delivery.count.limit": "2", "share.redelivery.delay.ms": "0", "errors.deadletterqueue.topic.name": "dlq.own"}

	for _, settings := range []chronik.Settings{given, nil} {
		q := must(n.Queue(t.Context(), "q", settings))
		must(q.Enqueue(t.Context(), numbered(1)...))
		var runs atomic.Int32
		workUntil(t, q, chronik.QueueCounts{Dead: 1}, func(*chronik.Job) error { runs.Add(1); return errors.New("no luck") })
		equal(t, runs.Load(), int32(2))

		c := subscribe(n, "q.retry", "dlq.own")
		equal(t, len(collect(c.UntilEnd(t.Context()))), 1)
		is(t, c.Commit(t.Context()))
		is(t, c.Close())
		equal(t, must(q.Counts(t.Context())), chronik.QueueCounts{})
	}
}

func TestQueueRefusesAnUnknownOption(t *testing.T) {
	n := openForQueues(t)
	is(t, failure(n.Queue(t.Context(), "q", chronik.Settings{"retries": "3"})), chronik.EINVAL)
	is(t, failure(n.DescribeTopic(t.Context(), "q")), chronik.EUNKNOWNTOPIC)
}
