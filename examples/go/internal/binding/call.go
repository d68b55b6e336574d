package chronik

// #include <chronik/node.h>
import "C"

import (
	"context"
	"errors"
	"math/rand"
	"sync"
	"time"
	"unsafe"
)

// starter begins a call of the library, which answers with one event.
type starter func(q *C.chronik_queue, opaque unsafe.Pointer) C.int

// pending is a call under way.
type pending struct {
	answer chan *C.chronik_event // nil arrives if the queue was closed first

	mutex     sync.Mutex
	abandoned bool
}

func (p *pending) receive(e *C.chronik_event) bool {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	if p.abandoned {
		freeEvent(e)
	} else {
		p.answer <- e
	}
	return true
}

// abandon frees the answer, now or when it comes.
func (p *pending) abandon() {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	p.abandoned = true
	select {
	case e := <-p.answer:
		freeEvent(e)
	default:
	}
}

// start begins a call whose events go to the receiver.
func (h *handle) start(r receiver, f starter) error {
	return h.use(func() error {
		opaque := h.queue.expect(r)
		rc := f(h.queue.c, opaque)
		if rc < 0 {
			h.queue.forget(opaque)
		}
		return check(rc, nil)
	})
}

func newPending() *pending { return &pending{answer: make(chan *C.chronik_event, 1)} }

// A starter returns busy if its call must wait for an earlier one, whose end no event announces.
const busy = -1000

// whenRoom repeats an attempt while it fails with EAGAIN or busy. Without an event for room, it pauses in between.
func (h *handle) whenRoom(ctx context.Context, room starter, attempt func() error) error {
	for {
		if ctx.Err() != nil {
			return interrupted(ctx, false)
		}
		switch err := attempt(); {
		case room != nil && errors.Is(err, EAGAIN):
			if err := h.awaitRoom(ctx, room); err != nil {
				return err
			}
		case errors.Is(err, EAGAIN) || errors.Is(err, Code(busy)):
			time.Sleep(2 * time.Millisecond)
		default:
			return err
		}
	}
}

func (h *handle) awaitRoom(ctx context.Context, room starter) error {
	p := newPending()
	if err := h.whenRoom(ctx, nil, func() error { return h.start(p.receive, room) }); err != nil {
		return err
	}
	e, err := h.wait(ctx, p, reads)
	if err != nil {
		return err
	}
	return outcome(e, h.failure(e, reads))
}

// wait returns the answer, also one with an error. The caller frees it.
// A node or a WAL answers all calls as it closes, so only the others wake their callers at once.
func (h *handle) wait(ctx context.Context, p *pending, op operation) (*C.chronik_event, error) {
	var closing chan struct{}
	if h.parent != nil {
		closing = h.closing
	}
	select {
	case e := <-p.answer:
		if e != nil {
			return e, nil
		}
	case <-closing:
		p.abandon()
	case <-ctx.Done():
		p.abandon()
		return nil, interrupted(ctx, op.is(changes))
	}
	return nil, h.closedError(op.is(changes))
}

// failure returns the error of an answer, or nil.
func (h *handle) failure(e *C.chronik_event, op operation) error {
	err := eventError(e)
	if err == nil {
		return nil
	}
	if (err.Code == ESHUTDOWN || err.Code == ECANCELED) && h.isClosed() {
		return h.closedError(op.is(changes))
	}
	if !op.is(changes) {
		return err
	}
	err.Uncertain = err.Code.leavesOpen() || (op.is(produces) && isPartlyStored(e))
	return err
}

// isPartlyStored tells whether one of several partitions may have taken its records, though another has refused its own.
func isPartlyStored(e *C.chronik_event) bool {
	count, stored := 0, false
	for ; C.chronik_event_next_partition(e) == 1; count++ {
		code := Code(C.chronik_event_error(e))
		stored = stored || code == 0 || code.leavesOpen()
	}
	return stored && count > 1
}

// ask makes a call and returns its answer, also one with an error. The caller frees it.
// The memory, which may be nil, has the arguments.
func (h *handle) ask(ctx context.Context, m *memory, op operation, f starter) (*C.chronik_event, error) {
	if m != nil && m.err != nil {
		return nil, m.err
	}
	if h == nil {
		return nil, h.closedError(false)
	}
	p := newPending()
	if err := h.whenRoom(ctx, h.room(op), func() error { return h.start(p.receive, f) }); err != nil {
		return nil, err
	}
	return h.wait(ctx, p, op)
}

const turnPauseMax, turnWaitMax = 64 * time.Millisecond, 10 * time.Minute

// whenTurn repeats a call that is answered with EAGAIN, and has changed nothing. No event announces the end of that.
func (h *handle) whenTurn(ctx context.Context, attempt func() error) error {
	for began, pause := time.Now(), time.Millisecond; ; {
		if err := attempt(); !errors.Is(err, EAGAIN) || errors.Is(err, ErrUncertain) || time.Since(began) > turnWaitMax {
			return err
		}
		if pause < turnPauseMax {
			pause *= 2
		}
		select {
		case <-time.After(pause + time.Duration(rand.Int63n(int64(pause)))):
		case <-ctx.Done():
		case <-h.closing:
		}
	}
}

// call is ask, with the answer's error as its own.
func (h *handle) call(ctx context.Context, m *memory, op operation, f starter) (e *C.chronik_event, err error) {
	attempt := func() (err error) {
		if e, err = h.ask(ctx, m, op, f); err != nil {
			return err
		}
		if err = h.failure(e, op); err != nil {
			freeEvent(e)
			e = nil
		}
		return err
	}
	if op.is(repeats) {
		err = h.whenTurn(ctx, attempt)
	} else {
		err = attempt()
	}
	return e, err
}

// number frees an answer, and returns its first number; -1 with an error.
func number(e *C.chronik_event, err error) (int64, error) {
	if err != nil {
		return -1, err
	}
	defer freeEvent(e)
	return int64(C.chronik_event_a(e)), nil
}

// outcome frees an answer that has nothing to tell.
func outcome(e *C.chronik_event, err error) error {
	freeEvent(e)
	return err
}
