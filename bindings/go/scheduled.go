package chronik

// #include <chronik/jobqueue.h>
import "C"

import "context"

// ScheduledState says what a scheduled job waits for.
type ScheduledState int

// The states of a scheduled job.
const (
	ScheduledWaiting ScheduledState = C.CHRONIK_SCHEDULED_WAITING // for its due time
	ScheduledCopying ScheduledState = C.CHRONIK_SCHEDULED_COPYING // it is on its way into the queue
	ScheduledRefused ScheduledState = C.CHRONIK_SCHEDULED_REFUSED // by the queue, for its size or content
)

// ScheduledJob is a job that has not reached its queue. The record's Key is the id, and its Time is the due time.
type ScheduledJob struct {
	Record
	State ScheduledState
}

// ScheduledPage is a part of the list of scheduled jobs. Next is "" on the last page.
type ScheduledPage struct {
	Jobs []ScheduledJob
	Next string
}

// Unschedule cancels the scheduled job with this id. It returns true if the job has waited, and then the job never runs.
// It fails if the broker cannot tell: the job is on its way into the queue, a transaction is open in the topic
// NAME.scheduled, or a node runs 0.1.6. [Queue.Cancel] works then.
func (q *Queue) Unschedule(ctx context.Context, id string) (bool, error) {
	var cancelled C.int
	m := new(memory)
	key := m.text(id)

	err := q.change(ctx, m, func(c *C.chronik_jobqueue, e *C.chronik_error) C.int {
		return C.chronik_jobqueue_unschedule_sync(c, key, e, &cancelled)
	})
	return err == nil && cancelled != 0, err
}

// FindScheduled returns the scheduled job with this id, or nil if none waits.
func (q *Queue) FindScheduled(ctx context.Context, id string) (*ScheduledJob, error) {
	page, err := q.page(ctx, id, func(c *C.chronik_jobqueue, key *C.char, e *C.chronik_error, ret **C.chronik_event) C.int {
		return C.chronik_jobqueue_find_scheduled_sync(c, key, e, ret)
	})
	if err != nil || len(page.Jobs) == 0 {
		return nil, err
	}
	return &page.Jobs[0], nil
}

// ListScheduled returns up to limit scheduled jobs by due time. The limit is from 1 to 100.
// after is "" for the first page, and otherwise the Next of the page before.
func (q *Queue) ListScheduled(ctx context.Context, after string, limit int) (ScheduledPage, error) {
	return q.page(ctx, after, func(c *C.chronik_jobqueue, cursor *C.char, e *C.chronik_error, ret **C.chronik_event) C.int {
		return C.chronik_jobqueue_list_scheduled_sync(c, cursor, C.size_t(limit), e, ret)
	})
}

func (q *Queue) page(ctx context.Context, text string,
	f func(*C.chronik_jobqueue, *C.char, *C.chronik_error, **C.chronik_event) C.int) (ScheduledPage, error) {
	return blocking(ctx, reads, func() (ScheduledPage, error) {
		m := new(memory)
		defer m.free()
		argument := m.optional(text)
		if m.err != nil {
			return ScheduledPage{}, m.err
		}

		var event *C.chronik_event
		if err := q.call(func(c *C.chronik_jobqueue, e *C.chronik_error) C.int { return f(c, argument, e, &event) }); err != nil {
			return ScheduledPage{}, err
		}
		defer C.chronik_event_free(event)

		page := ScheduledPage{Next: C.GoString(C.chronik_jobqueue_next_page(event))}
		for reader := readRecords(event); ; {
			var job ScheduledJob
			if more, err := reader.next(&job.Record); !more {
				return page, err
			}
			job.Partition, job.State = 0, ScheduledState(C.chronik_jobqueue_scheduled_state(event))
			page.Jobs = append(page.Jobs, job)
		}
	}, nil)
}
