package chronik

// #include <chronik/jobs.h>
import "C"

import "time"

// GroupDelay makes Release use the group's delay.
const GroupDelay = -1 * time.Millisecond

// Worker takes jobs from a durable queue. Give each goroutine its own. chronik_jobs.h(3) has the options and the errors.
type Worker struct {
	member  *Consumer
	current *Job
}

// Job is a record that is locked for its worker. Answer it before the worker's next Next; otherwise it is released.
type Job struct {
	Record
	Deliveries int // 1 at the first attempt
	worker     *Worker
}

// Worker joins a share group. A new group starts at the oldest records, unless share.auto.offset.reset says otherwise.
// Set share.redelivery.delay.ms and errors.deadletterqueue.topic.name: by default a job is retried at once, and dropped after five attempts.
func (n *Node) Worker(group string, options map[string]string, topics ...string) (*Worker, error) {
	all := map[string]string{}
	for name, value := range options {
		all[name] = value
	}
	all["group.protocol"] = "share"
	member, err := n.Consumer(group, all)
	if err != nil {
		return nil, err
	}
	for _, topic := range topics {
		if err := member.Subscribe(topic, AnyPartition, Start); err != nil {
			member.Close()
			return nil, err
		}
	}
	return &Worker{member: member}, nil
}

// Next gives the next job. io.EOF: none came in time; or, with UntilEnd, none is available.
func (w *Worker) Next(wait time.Duration) (*Job, error) {
	w.current = nil
	record, err := w.member.Next(wait)
	if err != nil {
		return nil, err
	}
	w.member.mutex.Lock()
	defer w.member.mutex.Unlock()
	w.current = &Job{record, int(C.chronik_event_deliveries(w.member.event)), w}
	return w.current, nil
}

// Commit makes the answers durable.
func (w *Worker) Commit() error {
	w.member.mutex.Lock()
	defer w.member.mutex.Unlock()
	return w.member.Commit()
}

// Close gives the unfinished jobs back. The attempt of the one in hand is excused, 15 times for a job, but never during a panic.
// Close does not commit.
func (w *Worker) Close() { w.member.Close() }

func (j *Job) call(f func(c *Consumer, err *C.chronik_error) C.int) error {
	c := j.worker.member
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if j != j.worker.current || c.consumer == nil {
		return &Error{"ERECORDSTATE", "answer a job before its worker's next Next or Close"}
	}
	var err C.chronik_error
	return check(f(c, &err), &err)
}

func (j *Job) ack(how C.int, delay time.Duration) error {
	return j.call(func(c *Consumer, e *C.chronik_error) C.int {
		return C.chronik_consumer_ack(c.consumer, c.event, C.int64_t(j.Offset), how, C.int64_t(delay.Milliseconds()), e)
	})
}

// Accept finishes the job.
func (j *Job) Accept() error { return j.ack(C.CHRONIK_ACK_ACCEPT, GroupDelay) }

// Release lets the job come again after the delay.
func (j *Job) Release(delay time.Duration) error { return j.ack(C.CHRONIK_ACK_RELEASE, delay) }

// Reject sends the job to the dead letters, if the group has such a topic.
func (j *Job) Reject() error { return j.ack(C.CHRONIK_ACK_REJECT, GroupDelay) }

// Return gives back a job that has not failed, before the worker ends. The job loses no attempt.
func (j *Job) Return() error { return j.ack(C.CHRONIK_ACK_RETURN, GroupDelay) }

// Renew begins the lock's time anew.
func (j *Job) Renew() error { return j.ack(C.CHRONIK_ACK_RENEW, GroupDelay) }

// PassOn produces the job's output, and then accepts the job.
func (j *Job) PassOn(topic string, records ...Record) error {
	var m memory
	defer m.free()
	return j.call(func(c *Consumer, e *C.chronik_error) C.int {
		return C.chronik_consumer_pass_on_sync(c.consumer, c.event, C.int64_t(j.Offset), m.text(topic), m.records(records), C.size_t(len(records)), e)
	})
}
