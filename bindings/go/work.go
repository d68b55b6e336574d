package chronik

// #include <chronik/jobqueue.h>
import "C"

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
	"unsafe"
)

// stopPatience limits Work's wait for a poll that an outage holds up.
const stopPatience = time.Second

// Queue is a job queue with safe defaults, which chronik-queues(7) lists. It needs no closing.
//
// A job may take any time. It gets ten attempts with growing delays, and then stays in the topic dlq.NAME for ever.
// Retention deletes only finished jobs. A job that is running at a crash runs again.
// During a job's last two attempts, Work takes no other job. So a job that crashes the process spares its neighbours.
type Queue struct {
	node   *Node
	name   string // of the topic and of the share group
	shared *jobQueue
}

// jobQueue lives as long as any copy of its Queue, also beyond the node.
type jobQueue struct{ c *C.chronik_jobqueue }

// QueueCounts counts the jobs of a [Queue].
type QueueCounts struct {
	Waiting, Running int64
	Delayed          int64  // they wait for their next attempt, or for their dead letter
	Dead             int64  // the dead letters since the last `chronik-ctl group retry`
	Trouble          string // why the queue stalls, or ""
	Behind           int64  // in an ordered queue: those of the waiting jobs that wait for an earlier job of their key
	Stopped          int64  // they have failed for good, and stop their keys until Retry or Skip
}

// Queue opens a job queue, and creates its topics if they are missing. The settings are those of its workers, and may be nil.
// A new queue stores its attempts, delays and dead-letter topic for all workers. Later, only Work stores the given ones.
// But share.order=key, which runs each key's jobs in order, holds at once.
// An unknown setting is [EINVAL]. An existing topic whose options could lose jobs is [EINVAL], which names the options to set.
func (n *Node) Queue(ctx context.Context, name string, settings Settings) (*Queue, error) {
	if letters, given := settings["errors.deadletterqueue.topic.name"]; name == "" || (given && letters == "") {
		return nil, invalid("a queue and its dead-letter topic need names")
	}

	settings = maps.Clone(settings)
	return inside(ctx, n.h, changes, func(m *memory) (*Queue, error) {
		var c *C.chronik_jobqueue
		id, list := m.text(name), m.settings(settings)
		if err := m.try(func(e *C.chronik_error) C.int { return C.chronik_jobqueue_open(n.c, id, list, e, &c) }); err != nil {
			return nil, err
		}

		q := &Queue{n, name, &jobQueue{c}}
		runtime.SetFinalizer(q.shared, func(s *jobQueue) { C.chronik_jobqueue_free(s.c) })
		return q, nil
	})
}

// call runs outside the node's handle, so that a Close need not wait for it.
func (q *Queue) call(f func(*C.chronik_jobqueue, *C.chronik_error) C.int) error {
	defer runtime.KeepAlive(q.shared)
	return q.orClosed(try(func(e *C.chronik_error) C.int { return f(q.shared.c, e) }))
}

func (q *Queue) orClosed(err error) error {
	if errors.Is(err, ESHUTDOWN) && q.node.h.isClosed() {
		return q.node.h.closedError(false)
	}
	return err
}

// Enqueue adds jobs as [Node.Produce] does, and returns the first one's offset when all are durable.
func (q *Queue) Enqueue(ctx context.Context, jobs ...Record) (int64, error) {
	offset, err := q.node.Produce(ctx, q.name, AnyPartition, jobs...)
	if err != nil || offset != 0 {
		return offset, err
	}

	repair := func(c *C.chronik_jobqueue, e *C.chronik_error) C.int { return C.chronik_jobqueue_repair_sync(c, e) }
	if _, err := blocking(ctx, changes, func() (any, error) { return nil, q.call(repair) }, nil); err != nil {
		return offset, errors.Join(err, ErrUncertain)
	}
	return offset, nil
}

// EnqueueUnique adds a job unless the queue remembers the name, and returns the offset of the first job with that name.
// The queue remembers a name for 24 hours, or until 100,000 newer ones have come. So you can repeat the call after any error.
// After a change of the leader, isNew may be false for a first call too.
func (q *Queue) EnqueueUnique(ctx context.Context, name string, job Record) (offset int64, isNew bool, err error) {
	var first C.int64_t
	var added C.int
	m := new(memory)
	unique := m.text(name)
	record, _ := m.records([]Record{job})

	err = q.change(ctx, m, func(c *C.chronik_jobqueue, e *C.chronik_error) C.int {
		return C.chronik_jobqueue_add_unique_sync(c, record, unique, e, &first, &added)
	})
	if err != nil {
		return -1, false, err
	}
	return int64(first), added != 0, nil
}

// Schedule adds a job at a time up to ten years ahead, and returns when that is durable. A time in the past is due at once.
// An id other than "" becomes the job's key, and the job replaces a waiting one with that id. The job needs a value that is
// not nil. Only in an ordered queue may it have a key of its own, which it keeps.
func (q *Queue) Schedule(ctx context.Context, at time.Time, id string, job Record) error {
	m := new(memory)
	due, key := C.int64_t(m.timestamp(at.Add(time.Millisecond-1))), m.optional(id) // rounded up, so that it is never early
	record, _ := m.records([]Record{job})

	return q.change(ctx, m, func(c *C.chronik_jobqueue, e *C.chronik_error) C.int {
		return C.chronik_jobqueue_schedule_sync(c, record, due, key, e)
	})
}

// Cancel cancels the scheduled job with this id. If that is not due yet, it never runs; otherwise it may still run.
// An unknown id is no error. The call fails while the topic NAME.scheduled is deleted and can be restored.
// [Queue.Unschedule] says whether the job has waited.
func (q *Queue) Cancel(ctx context.Context, id string) error {
	m := new(memory)
	key := m.text(id)
	return q.change(ctx, m, func(c *C.chronik_jobqueue, e *C.chronik_error) C.int {
		return C.chronik_jobqueue_cancel_sync(c, key, e)
	})
}

// Retry runs the stopped job of a key again, with all attempts. A nil key stands for all stopped keys.
// It returns the number of these jobs, when the change is durable. A queue without share.order=key gives [EINVAL].
func (q *Queue) Retry(ctx context.Context, key []byte) (int64, error) {
	return q.changeKeys(ctx, key, false)
}

// Skip makes a dead letter of the stopped job of a key, so that the key's later jobs run. The key must not be nil.
// It returns as [Queue.Retry] does.
func (q *Queue) Skip(ctx context.Context, key []byte) (int64, error) {
	return q.changeKeys(ctx, key, true)
}

func (q *Queue) changeKeys(ctx context.Context, key []byte, skips bool) (int64, error) {
	var count C.int64_t
	var data unsafe.Pointer
	m, size := new(memory), C.size_t(len(key))
	if key != nil {
		data = m.bytes(key)
	}

	err := q.change(ctx, m, func(c *C.chronik_jobqueue, e *C.chronik_error) C.int {
		if skips {
			return C.chronik_jobqueue_skip_sync(c, data, size, e, &count)
		}
		return C.chronik_jobqueue_retry_sync(c, data, size, e, &count)
	})
	if err != nil {
		return 0, err
	}
	return int64(count), nil
}

// change takes the arguments' memory, since the call goes on after its context has ended.
func (q *Queue) change(ctx context.Context, m *memory, f func(*C.chronik_jobqueue, *C.chronik_error) C.int) error {
	if m.err != nil {
		defer m.free()
		return m.err
	}

	var isTaken atomic.Bool
	_, err := blocking(ctx, changes, func() (any, error) {
		if isTaken.Swap(true) {
			return nil, ctx.Err()
		}
		defer m.free()
		return nil, q.call(f)
	}, nil)

	if !isTaken.Swap(true) {
		m.free()
	}
	return err
}

// Counts counts the unfinished and the dead jobs.
func (q *Queue) Counts(ctx context.Context) (QueueCounts, error) {
	return blocking(ctx, reads, func() (QueueCounts, error) {
		n := C.chronik_jobqueue_counts{size: C.sizeof_chronik_jobqueue_counts}
		err := q.call(func(c *C.chronik_jobqueue, e *C.chronik_error) C.int { return C.chronik_jobqueue_count_sync(c, e, &n) })
		return QueueCounts{
			Waiting: int64(n.waiting), Running: int64(n.running), Delayed: int64(n.delayed), Dead: int64(n.dead),
			Trouble: C.GoString(&n.trouble[0]), Behind: int64(n.behind), Stopped: int64(n.stopped),
		}, err
	}, nil)
}

// CountScheduled counts the scheduled jobs that have not reached the queue. [Queue.Counts] leaves them out.
func (q *Queue) CountScheduled(ctx context.Context) (int64, error) {
	return blocking(ctx, reads, func() (int64, error) {
		var n C.int64_t
		err := q.call(func(c *C.chronik_jobqueue, e *C.chronik_error) C.int {
			return C.chronik_jobqueue_count_scheduled_sync(c, e, &n)
		})
		return int64(n), err
	}, nil)
}

// Work calls the handler with each job, in so many goroutines. A nil accepts the job, and an error or a panic releases it,
// unless the handler has answered it. Failed jobs and outages go to the node's logger. A dead letter has its job's last error.
//
// When the context ends, Work waits for the running jobs, and returns nil. For SIGTERM, use [os/signal.NotifyContext].
// A wrong setting or a closed node ends it with an error.
func (q *Queue) Work(ctx context.Context, goroutines int, handler func(*Job) error) error {
	if goroutines < 1 || handler == nil {
		return invalid("Work needs a handler, and at least one goroutine")
	}
	p, err := q.newPool(handler)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	var all sync.WaitGroup
	failures := make(chan error, goroutines+1)
	for range goroutines {
		all.Add(1)
		go func() {
			defer all.Done()
			if err := p.work(ctx); err != nil {
				failures <- q.orClosed(err)
				cancel()
			}
		}()
	}

	<-ctx.Done()
	p.end(&all)
	failures <- nil
	return <-failures
}

// pool has the goroutines of one call of Work. They share a worker of the library.
type pool struct {
	queue   *Queue
	handler func(*Job) error
	c       *C.chronik_worker
	h       *handle      // for the answers of handlers
	busy    atomic.Int64 // the jobs that run, or whose answers are not durable yet
}

func (q *Queue) newPool(handler func(*Job) error) (*pool, error) {
	p := &pool{queue: q, handler: handler, h: q.node.h.child("worker")}
	return p, q.node.h.use(func() error {
		var worker *C.chronik_worker
		err := q.call(func(c *C.chronik_jobqueue, e *C.chronik_error) C.int { return C.chronik_worker_new(c, e, &worker) })
		if p.c = worker; err == nil {
			q.node.h.addChild(p.h, p.refuseAnswers)
		}
		return err
	})
}

func (p *pool) refuseAnswers() { _ = p.h.close(func() error { return nil }) }

// end waits for the goroutines. Those without a job may end later.
func (p *pool) end(all *sync.WaitGroup) {
	freed := make(chan struct{})
	go func() {
		all.Wait()
		p.refuseAnswers()
		C.chronik_worker_free(p.c)
		close(freed)
	}()

	for waits := true; waits; {
		select {
		case <-freed:
			return
		case <-time.After(stopPatience):
			waits = p.busy.Load() > 0
		}
	}
}

// work returns nil when the context has ended.
func (p *pool) work(ctx context.Context) (err error) {
	var attempt *C.chronik_attempt
	var how C.int
	step := func(f func(*C.chronik_error) C.int) error {
		if attempt != nil {
			defer p.busy.Add(-1)
		}
		err := try(f)
		if errors.Is(err, EAGAIN) {
			p.queue.logger().Warn("a worker has trouble", "error", err)
			return nil
		}
		return err
	}

	for err == nil && ctx.Err() == nil {
		err = step(func(e *C.chronik_error) C.int {
			return C.chronik_worker_next_sync(p.c, &attempt, how, C.int(pollMax.Milliseconds()), e)
		})
		if attempt == nil {
			continue
		}

		p.busy.Add(1)
		if how = C.CHRONIK_ACK_RETURN; err == nil && ctx.Err() == nil {
			how = p.run(attempt)
		}
	}
	return cmp.Or(err, step(func(e *C.chronik_error) C.int { return C.chronik_worker_finish_sync(p.c, &attempt, how, e) }))
}

// run returns the answer that the job still needs. The job borrows the attempt's consumer and event.
func (p *pool) run(attempt *C.chronik_attempt) C.int {
	offset := int64(attempt.record.offset)
	lender, l := &Worker{p: poller{h: p.h, c: attempt.consumer, stopped: true}}, &lease{open: map[int64]bool{offset: true}}
	job := &Job{Deliveries: int(attempt.deliveries), claim: &claim{lender, attempt.event, l}, offset: offset}
	job.copyFrom(attempt.record, p.queue.name, int(attempt.partition))

	var err error
	if crash := guard("the handler", func() { err = p.handler(job) }); crash != nil {
		err = errors.Join(crash, crash.Cause)
	}

	how := C.int(C.CHRONIK_ACK_ACCEPT)
	if err != nil {
		p.queue.logger().Warn("a job has failed", "offset", offset, "attempt", job.Deliveries, "error", err)
		p.explain(attempt, err)
		how = C.CHRONIK_ACK_RELEASE
	}

	lender.p.mutex.Lock()
	defer lender.p.mutex.Unlock()
	if !l.open[offset] {
		how = C.CHRONIK_ACK_NONE
	}
	l.open = nil
	return how
}

// explain prints the error with fmt, which survives a nil pointer in it.
func (p *pool) explain(attempt *C.chronik_attempt, err error) {
	var m memory
	defer m.free()
	if reason := m.reason(fmt.Sprint(err)); m.err == nil {
		C.chronik_worker_explain(p.c, attempt, reason)
	}
}

func (q *Queue) logger() *slog.Logger {
	if own := q.node.events.logger; own != nil {
		return own.With("queue", q.name)
	}
	return slog.Default().With("source", "chronik", "queue", q.name)
}
