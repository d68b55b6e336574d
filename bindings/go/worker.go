package chronik

// #include <chronik/jobs.h>
import "C"

import (
	"context"
	"errors"
	"iter"
	"maps"
	"runtime"
	"time"
	"unsafe"
	"weak"
)

// GroupDelay makes [Job.Release] use the group's share.redelivery.delay.ms.
const GroupDelay = -1 * time.Millisecond

// Worker takes jobs from a durable queue. A job is a record of any topic. It is locked for one worker at a time, and is
// delivered at least once. Goroutines may share a worker, and may pass its jobs to others.
//
// A poll locks up to max.poll.records jobs. After a cancelled call or a loop that was left, those that the program has not
// taken go back, and lose no attempt. That happens as soon as the taken jobs of the same poll have their answers.
//
// [ERECORDSTATE] means that a job's lock has expired. That job comes again, and the worker can go on.
type Worker struct {
	p      poller
	leases map[*C.chronik_event]*lease // under the poller's mutex
}

// lease keeps an event until its jobs are answered, or the program has dropped them.
type lease struct {
	open  map[int64]bool // the offsets of the jobs that are taken and not answered
	claim weak.Pointer[claim]
}

// claim is shared by the jobs of an event.
type claim struct {
	worker *Worker
	event  *C.chronik_event
	lease  *lease
}

// Job is a record that is locked for its worker. Answer it with Accept, Release, Reject, Return or PassOn. Without an
// answer it comes again, at the latest when its lock has expired (share.record.lock.duration.ms, 30 s).
//
// Answers return at once, and are durable after the worker's next poll or [Worker.Commit].
type Job struct {
	Record
	Deliveries int // 1 at the first attempt

	claim  *claim
	offset int64
}

// NewWorker joins a share group. A new group begins at the oldest records, unless share.auto.offset.reset says otherwise.
// chronik_jobs.h(3) has the settings.
//
// Set share.redelivery.delay.ms. By default a failed job comes again at once, and goes to the topic dlq.GROUP after
// five attempts.
func (n *Node) NewWorker(group string, settings Settings, topics ...string) (*Worker, error) {
	if len(topics) == 0 {
		return nil, invalid("a worker needs at least one topic")
	}
	all := Settings{}
	maps.Copy(all, settings)
	all["group.protocol"] = "share"
	leases := map[*C.chronik_event]*lease{}
	w := &Worker{leases: leases, p: poller{
		retire: func(e *C.chronik_event) { sweep(leases, e) },
		inUse:  func(e *C.chronik_event) bool { return leases[e] != nil && len(leases[e].open) > 0 },
	}}
	err := n.h.use(func() error {
		err := w.p.open(n, "worker", group, all)
		if err == nil {
			adopt(w.p.h, w, (*Worker).Close)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	for _, topic := range topics {
		if err := w.p.subscribe(topic, AnyPartition, OffsetStart); err != nil {
			_ = w.Close()
			return nil, err
		}
	}
	return w, nil
}

// sweep frees the finished event, and earlier ones, unless the program may still answer one of their jobs.
func sweep(leases map[*C.chronik_event]*lease, finished *C.chronik_event) {
	if leases[finished] == nil {
		freeEvent(finished)
	}
	for e, l := range leases {
		if len(l.open) == 0 || (e != finished && l.claim.Value() == nil) {
			l.open = nil // a finalizer of the program may still bring a job back
			delete(leases, e)
			freeEvent(e)
		}
	}
}

// Close gives the unfinished jobs back, and does not commit. The attempts of unanswered jobs are excused, 15 times for
// each job. During a panic they are not, so a job that crashes the program is given up in the end.
func (w *Worker) Close() error {
	return w.p.h.close(func() error {
		w.p.mutex.Lock()
		defer w.p.mutex.Unlock()
		if panicking() {
			w.answerAll(C.CHRONIK_ACK_RELEASE)
		} else if w.p.h.parent.isClosed() {
			w.answerAll(C.CHRONIK_ACK_RETURN)
		}
		w.p.stop()
		for e := range w.leases {
			freeEvent(e)
		}
		C.chronik_consumer_free(w.p.c)
		return nil
	})
}

func (w *Worker) answerAll(how C.int) {
	for e, l := range w.leases {
		for offset := range l.open {
			C.chronik_consumer_ack(w.p.c, e, C.int64_t(offset), how, -1, nil)
		}
	}
}

// panicking tells whether the caller runs because of a panic. Unlike recover, it lets the panic go on.
func panicking() bool {
	callers := make([]uintptr, 64)
	frames := runtime.CallersFrames(callers[:runtime.Callers(0, callers)])
	for {
		if frame, more := frames.Next(); frame.Function == "runtime.gopanic" || !more {
			return frame.Function == "runtime.gopanic"
		}
	}
}

func (w *Worker) next(ctx context.Context, wait time.Duration) (job *Job, ok bool, err error) {
	w.p.attend(1, false)
	defer func() { w.p.attend(-1, !ok && ctx.Err() != nil) }()
	ok, err = w.p.take(ctx, wait, func(r *recordReader) (bool, bool, error) {
		var record Record
		got, err := r.next(&record)
		if got {
			job = &Job{record, int(C.chronik_event_deliveries(r.event)), w.claim(r.event), record.Offset}
			job.claim.lease.open[job.offset] = true
		}
		return got, got, err
	})
	return job, ok, err
}

func (w *Worker) claim(e *C.chronik_event) *claim {
	l := w.leases[e]
	if l == nil {
		l = &lease{open: map[int64]bool{}}
		w.leases[e] = l
	}
	c := l.claim.Value()
	if c == nil {
		c = &claim{w, e, l}
		l.claim = weak.Make(c)
	}
	return c
}

// Next waits for the next job.
func (w *Worker) Next(ctx context.Context) (*Job, error) {
	job, _, err := w.next(ctx, forever)
	return job, err
}

// NextWithin is Next, but returns false if no job comes in time. With 0 it only looks.
func (w *Worker) NextWithin(ctx context.Context, wait time.Duration) (*Job, bool, error) {
	return w.next(ctx, atLeastZero(wait))
}

// NextUntilEnd is Next, but returns false if all unfinished jobs are locked or delayed.
func (w *Worker) NextUntilEnd(ctx context.Context) (*Job, bool, error) { return w.next(ctx, untilEnd) }

// All yields the results of [Worker.Next], up to the first error. It passes over [ERECORDSTATE].
func (w *Worker) All(ctx context.Context) iter.Seq2[*Job, error] { return w.jobs(ctx, forever) }

// UntilEnd is All, but ends where [Worker.NextUntilEnd] returns false.
func (w *Worker) UntilEnd(ctx context.Context) iter.Seq2[*Job, error] { return w.jobs(ctx, untilEnd) }

func (w *Worker) jobs(ctx context.Context, wait time.Duration) iter.Seq2[*Job, error] {
	return func(yield func(*Job, error) bool) {
		defer w.p.attend(0, true)
		sequence(func() (*Job, bool, error) {
			for {
				if job, ok, err := w.next(ctx, wait); !errors.Is(err, ERECORDSTATE) {
					return job, ok, err
				}
			}
		})(yield)
	}
}

// Commit makes the earlier answers durable. It fails if one of them has failed since the last commit.
func (w *Worker) Commit(ctx context.Context) error { return w.p.commit(ctx) }

// Accept finishes the job.
func (j *Job) Accept() error { return j.answer(C.CHRONIK_ACK_ACCEPT, -1) }

// Release ends a failed attempt. The job comes again after the delay, which is [GroupDelay] or up to a day.
func (j *Job) Release(delay time.Duration) error {
	return j.answer(C.CHRONIK_ACK_RELEASE, milliseconds(delay))
}

// Reject gives the job up. It goes to the dead letters, if the group has such a topic.
func (j *Job) Reject() error { return j.answer(C.CHRONIK_ACK_REJECT, -1) }

// Return gives back a job that has not failed, before the worker ends. The job loses no attempt.
func (j *Job) Return() error { return j.answer(C.CHRONIK_ACK_RETURN, -1) }

// Renew begins the lock's time anew. The job still needs an answer.
func (j *Job) Renew() error { return j.answer(C.CHRONIK_ACK_RENEW, -1) }

// Explain says why the job has failed. Call it before Release or Reject. If that gives the job up, its dead letter has the
// reason. After an error, answer the job as usual.
func (j *Job) Explain(reason string) error {
	if j.claim == nil {
		return errNoJob
	}
	var m memory
	defer m.free()
	p, text := &j.claim.worker.p, m.reason(reason)
	return p.h.do(&m, func(e *C.chronik_error) C.int {
		return j.whileOpen(func() C.int { return C.chronik_consumer_explain(p.c, j.claim.event, C.int64_t(j.offset), text, e) })
	})
}

var errNoJob = invalid("this job comes from no worker")

func (j *Job) answer(how C.int, delayMs int64) error {
	if j.claim == nil {
		return errNoJob
	}
	p := &j.claim.worker.p
	err := p.h.do(nil, func(e *C.chronik_error) C.int {
		return j.whileOpen(func() C.int {
			return C.chronik_consumer_ack(p.c, j.claim.event, C.int64_t(j.offset), how, C.int64_t(delayMs), e)
		})
	})
	if (err == nil && how != C.CHRONIK_ACK_RENEW) || errors.Is(err, ERECORDSTATE) {
		j.settle()
	}
	return err
}

// whileOpen runs f if the job has no answer, and so its event still exists.
func (j *Job) whileOpen(f func() C.int) C.int {
	p := &j.claim.worker.p
	p.mutex.Lock()
	defer p.mutex.Unlock()
	if !j.claim.lease.open[j.offset] {
		return C.CHRONIK_ERECORDSTATE
	}
	return f()
}

// settle notes the job's answer, and frees a finished event with its last one.
func (j *Job) settle() {
	w, e, l := j.claim.worker, j.claim.event, j.claim.lease
	w.p.mutex.Lock()
	defer w.p.mutex.Unlock()
	delete(l.open, j.offset)
	if !w.p.stopped && len(l.open) == 0 && w.leases[e] == l && (w.p.reader == nil || w.p.reader.event != e) {
		delete(w.leases, e)
		freeEvent(e)
	}
	w.p.returnUnwanted()
}

// PassOn produces the job's output as [Node.Produce] does with [AnyPartition], and then accepts the job.
// A crash may double the output, and never loses it. If the output is refused, the job still needs an answer.
func (j *Job) PassOn(ctx context.Context, topic string, records ...Record) error {
	if j.claim == nil {
		return errNoJob
	}
	var m memory
	defer m.free()
	defer runtime.KeepAlive(j)
	p, name := &j.claim.worker.p, m.text(topic)
	list, count := m.records(records)
	err := outcome(p.h.call(ctx, &m, produces, func(q *C.chronik_queue, opaque unsafe.Pointer) C.int {
		return j.whileOpen(func() C.int {
			return C.chronik_consumer_pass_on(p.c, j.claim.event, C.int64_t(j.offset), name, list, count, q, opaque)
		})
	}))
	if err == nil || errors.Is(err, ERECORDSTATE) {
		j.settle()
	}
	return err
}
