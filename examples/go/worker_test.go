package chronik

import (
	"io"
	"log"
	"os"
	"strings"
	"testing"
	"time"
)

func TestWorker(t *testing.T) {
	n := open(t)
	n.Produce("jobs", AnyPartition, Record{}, Record{}, Record{Value: []byte("c")})
	w, err := n.Worker("g", nil, "jobs")
	expect(t, err, nil)
	a, _ := w.Next(Forever)
	expect(t, []any{a.Renew(), a.Accept()}, []any{nil, nil})
	b, _ := w.Next(Forever)
	expect(t, b.Reject(), nil)
	c, _ := w.Next(Forever)
	expect(t, c.Release(time.Millisecond), nil)
	again, _ := w.Next(Forever)
	expect(t, c.Accept().(*Error).Name, "ERECORDSTATE")
	expect(t, []any{string(again.Value), again.Deliveries, again.PassOn("done", again.Record), w.Commit()}, []any{"c", 2, nil, nil})
	_, err = w.Next(UntilEnd)
	expect(t, err, io.EOF)
}

func TestOnlyAPanicCostsAnAttempt(t *testing.T) {
	dir, deliveries := t.TempDir(), []int{}
	run := func(end func(n *Node, job *Job)) {
		defer func() { recover() }()
		n, err := Open(dir, nil)
		expect(t, err, nil)
		defer n.Close()
		n.Produce("jobs", AnyPartition, Record{})
		w, _ := n.Worker("g", nil, "jobs")
		job, _ := w.Next(Forever)
		deliveries = append(deliveries, job.Deliveries)
		end(n, job)
	}
	run(func(*Node, *Job) {})
	run(func(_ *Node, job *Job) { expect(t, job.Return(), nil) })
	run(func(*Node, *Job) { panic("the job fails") })
	run(func(*Node, *Job) {})
	expect(t, deliveries, []int{1, 1, 1, 2})
}

func TestAClosedWorkerIsExcusedUnlessItPanics(t *testing.T) {
	n := open(t)
	n.Produce("jobs", AnyPartition, Record{}, Record{})
	run := func(panics bool) (offset int64) {
		defer func() { recover() }()
		w, _ := n.Worker("g", map[string]string{"share.delivery.count.limit": "2"}, "jobs")
		defer w.Close()
		job, _ := w.Next(Forever)
		if offset = job.Offset; panics {
			panic("the job fails")
		}
		return
	}
	expect(t, []int64{run(false), run(false), run(false), run(true), run(true), run(false)}, []int64{0, 0, 0, 0, 0, 1})
}

func TestADroppedJobIsLogged(t *testing.T) {
	var said strings.Builder
	log.SetOutput(&said)
	defer log.SetOutput(os.Stderr)
	n := open(t)
	n.Produce("jobs", AnyPartition, Record{})
	w, _ := n.Worker("hopeless", nil, "jobs")
	for i := 0; i < 5; i++ {
		job, _ := w.Next(Forever)
		expect(t, job.Release(0), nil)
	}
	expect(t, w.Commit(), nil)
	n.Close()
	expect(t, strings.Contains(said.String(), "hopeless"), true)
}
