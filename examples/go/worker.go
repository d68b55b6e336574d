package chronik

import (
	"errors"
	"sync/atomic"
	"time"

	binding "chronik/internal/binding"
)

// GroupDelay makes Release use the group's delay.
const GroupDelay = -1 * time.Millisecond

// Worker takes jobs from a durable queue. Give each goroutine its own. chronik_jobs.h(3) has the options and the errors.
type Worker struct {
	worker  *binding.Worker
	current atomic.Pointer[binding.Job]
}

// Job is a record that is locked for its worker. Answer it before the worker's next Next; otherwise it is released.
type Job struct {
	Record
	Deliveries int // 1 at the first attempt
	job        *binding.Job
}

// Worker joins a share group. A new group starts at the oldest records, unless share.auto.offset.reset says otherwise.
// Set share.redelivery.delay.ms and errors.deadletterqueue.topic.name: by default a job is retried at once, and dropped after five attempts.
func (n *Node) Worker(group string, options map[string]string, topics ...string) (*Worker, error) {
	worker, err := n.node.NewWorker(group, options, topics...)
	if err != nil {
		return nil, convert(err)
	}
	return &Worker{worker: worker}, nil
}

// Next gives the next job. io.EOF: none came in time; or, with UntilEnd, none is available.
func (w *Worker) Next(wait time.Duration) (*Job, error) {
	if last := w.current.Swap(nil); last != nil {
		_ = last.Release(GroupDelay) // fails if the job has its answer
	}
	job, err := next[*binding.Job](w.worker, wait)
	if err != nil {
		return nil, err
	}
	w.current.Store(job)
	return &Job{recordOf(job.Record), job.Deliveries, job}, nil
}

// Commit makes the answers durable.
func (w *Worker) Commit() error { return convert(w.worker.Commit(background)) }

// Close gives the unfinished jobs back. The attempt of the one in hand is excused, 15 times for a job, but never during a panic.
// Close does not commit.
func (w *Worker) Close() { _ = w.worker.Close() }

func answered(err error) error {
	if errors.Is(err, binding.ErrClosed) && !errors.Is(err, binding.ErrUncertain) {
		return &Error{"ERECORDSTATE", "answer a job before its worker's next Next or Close"}
	}
	return convert(err)
}

// Accept finishes the job.
func (j *Job) Accept() error { return answered(j.job.Accept()) }

// Release lets the job come again after the delay.
func (j *Job) Release(delay time.Duration) error { return answered(j.job.Release(delay)) }

// Reject sends the job to the dead letters, if the group has such a topic.
func (j *Job) Reject() error { return answered(j.job.Reject()) }

// Return gives back a job that has not failed, before the worker ends. The job loses no attempt.
func (j *Job) Return() error { return answered(j.job.Return()) }

// Renew begins the lock's time anew.
func (j *Job) Renew() error { return answered(j.job.Renew()) }

// PassOn produces the job's output, and then accepts the job.
func (j *Job) PassOn(topic string, records ...Record) error {
	return answered(j.job.PassOn(background, topic, batchOf(records)...))
}
