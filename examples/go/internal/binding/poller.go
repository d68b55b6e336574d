package chronik

// #include <chronik/node.h>
import "C"

import (
	"context"
	"math"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
	"unsafe"
)

// How long a take waits for records, if not for a time.
const (
	forever  time.Duration = math.MaxInt64
	untilEnd time.Duration = -1
)

// The library cannot cancel a poll, so none lasts longer than this. A cancelled take leaves its poll to the next one.
const pollMax = 200 * time.Millisecond

// poller is the common part of a consumer and a worker. It polls, and holds the event whose records are being taken.
type poller struct {
	h          *handle
	c          *C.chronik_consumer
	turn       chan struct{}                  // its one token permits a poll
	rebalance  func(kind C.int, r *Rebalance) // may be nil; runs with the turn, and without the mutex
	retire     func(*C.chronik_event)         // takes an event that gives no more records; runs with the mutex
	readsAhead bool                           // the next poll begins while the program takes the records of the last
	inUse      func(*C.chronik_event) bool    // whether the program has unanswered jobs of an event; nil for a consumer; runs with the mutex
	rewinds    atomic.Int32                   // counts the starts and aborts of the consumer's producer that have not ended

	mutex   sync.Mutex
	reader  *recordReader // nil without an event
	poll    *pending      // nil if no poll is under way
	stale   bool          // the program has sought or paused since that poll began
	stopped bool
	hasEnd  bool // the library remembers the end that an earlier poll has found
	oldEnd  bool // that end must not be used
	takers  int  // the calls that wait for a job
	resting bool // the last of them was cancelled, or its loop was left
}

// open runs inside the node.
func (p *poller) open(n *Node, name, group string, settings Settings) error {
	var m memory
	defer m.free()
	id, list := m.optional(group), m.settings(settings)
	var c *C.chronik_consumer
	err := n.h.do(&m, func(e *C.chronik_error) C.int { return C.chronik_consumer_new(n.c, id, list, e, &c) })
	p.h, p.c, p.turn = n.h.child(name), c, make(chan struct{}, 1)
	return err
}

// drop gives up the event. The library reads its remaining records again. The caller has the mutex.
func (p *poller) drop() {
	if p.reader != nil {
		p.retire(p.reader.event)
		p.reader = nil
	}
}

// stop prepares the consumer's free. The caller has the mutex.
func (p *poller) stop() {
	p.stopped = true
	p.drop()
	if p.poll != nil {
		p.poll.abandon()
	}
}

// reread gives back the records that were fetched, but not taken. The caller has the mutex.
func (p *poller) reread() {
	p.drop()
	p.stale = true
}

// forgetEnd makes the next take with untilEnd look for the end again.
func (p *poller) forgetEnd() {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	p.reread()
	p.oldEnd = p.hasEnd
}

// attend adds to the number of takers, and notes whether the program rests.
func (p *poller) attend(takers int, resting bool) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	p.takers, p.resting = p.takers+takers, resting
	p.returnUnwanted()
}

// returnUnwanted gives back the jobs that nobody waits for, since their locks keep other workers from them.
// The caller has the mutex.
func (p *poller) returnUnwanted() {
	if p.takers > 0 || p.stopped {
		return
	}
	if p.resting && p.reader != nil && !p.inUse(p.reader.event) {
		p.drop()
	}
	if p.poll == nil {
		return
	}
	select {
	case e := <-p.poll.answer:
		if e == nil || C.chronik_event_error(e) != 0 {
			p.poll.answer <- e // the next take reports it
		} else {
			p.poll = nil
			freeEvent(e)
		}
	default:
	}
}

// awaitRewinds keeps the program from taking records that an abort would give it again.
func (p *poller) awaitRewinds(ctx context.Context) error {
	return p.h.whenRoom(ctx, nil, func() error {
		if p.rewinds.Load() > 0 && !p.h.isClosed() {
			return Code(busy)
		}
		return nil
	})
}

// A taker takes records from the reader. It returns whether it got any, and whether the reader may have more.
type taker func(*recordReader) (got, more bool, err error)

// take polls until the taker gets a record. It returns false if the time has passed, or the end is reached.
func (p *poller) take(ctx context.Context, wait time.Duration, f taker) (bool, error) {
	defer runtime.KeepAlive(p)
	if p.h == nil {
		return false, p.h.closedError(false)
	}
	if p.rewinds.Load() > 0 {
		if err := p.awaitRewinds(ctx); err != nil {
			return false, err
		}
	}
	if got, err := p.takeHeld(ctx, f); got || err != nil {
		return got, err
	}
	for began := time.Now(); ; {
		if ok, err := p.awaitTurn(ctx, wait, wait-time.Since(began)); !ok {
			return false, err
		}
		got, empty, err := p.takeInTurn(ctx, pollTimeout(wait, wait-time.Since(began)), f)
		if got || err != nil || (empty && (wait == untilEnd || time.Since(began) >= wait)) {
			return got, err
		}
	}
}

// takeInTurn polls once at most, and then passes the turn on, so that an endless wait holds up no other goroutine.
func (p *poller) takeInTurn(ctx context.Context, timeout C.int, f taker) (got, empty bool, err error) {
	defer func() { <-p.turn }()
	if got, err = p.takeHeld(ctx, f); got || err != nil {
		return got, false, err
	}
	if empty, err = p.pollOnce(ctx, timeout); empty || err != nil {
		return false, empty, err
	}
	got, err = p.takeHeld(ctx, f)
	return got, false, err
}

func pollTimeout(wait, left time.Duration) C.int {
	switch {
	case wait == untilEnd:
		return C.CHRONIK_UNTIL_END
	case left > pollMax:
		left = pollMax
	case left < 0:
		left = 0
	}
	return C.int(milliseconds(left))
}

func (p *poller) takeHeld(ctx context.Context, f taker) (bool, error) {
	if ctx.Err() != nil {
		return false, interrupted(ctx, false)
	}
	p.mutex.Lock()
	defer p.mutex.Unlock()
	if p.stopped {
		return false, p.h.closedError(false)
	}
	if p.reader == nil {
		return false, nil
	}
	got, more, err := f(p.reader)
	if !more {
		p.drop()
	}
	if got {
		return true, nil // an error behind these records comes again with the next poll
	}
	return false, err
}

// awaitTurn returns false without an error if another goroutine polls for all of the time.
func (p *poller) awaitTurn(ctx context.Context, wait, left time.Duration) (bool, error) {
	select {
	case p.turn <- struct{}{}:
		return true, nil
	default:
	}
	var expired <-chan time.Time
	if wait != forever && wait != untilEnd {
		expired = time.After(left)
	}
	select {
	case p.turn <- struct{}{}:
		return true, nil
	case <-expired:
		return false, nil
	case <-p.h.closing:
		return false, p.h.closedError(false)
	case <-ctx.Done():
		return false, interrupted(ctx, false)
	}
}

// pollOnce waits for one event. It returns true if the library has no records within the timeout.
func (p *poller) pollOnce(ctx context.Context, timeout C.int) (empty bool, err error) {
	var poll *pending
	inherited := false
	err = p.h.whenRoom(ctx, p.h.room(reads), func() (err error) {
		poll, inherited, err = p.begin(timeout)
		return err
	})
	if err != nil {
		return false, err
	}
	select {
	case e := <-poll.answer:
		empty, err = p.accept(e)
		if p.readsAhead && timeout != C.CHRONIK_UNTIL_END && p.isBehind() {
			_, _, _ = p.begin(0) // an error comes again with the next poll
		}
		return empty && !inherited, err
	case <-p.h.closing:
		return false, p.h.closedError(false)
	case <-ctx.Done():
		return false, interrupted(ctx, false)
	}
}

// isBehind tells whether the partition has records beyond the held event.
func (p *poller) isBehind() bool {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	return p.reader != nil && C.chronik_event_next_offset(p.reader.event) < C.chronik_event_end_offset(p.reader.event)
}

func (p *poller) begin(timeout C.int) (poll *pending, inherited bool, err error) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	if p.poll != nil {
		return p.poll, true, nil
	}
	void := p.oldEnd && timeout == C.CHRONIK_UNTIL_END
	if void {
		timeout = 0 // any other poll makes the library forget the end
	}
	poll = newPending()
	err = p.h.start(p.receiver(poll), func(q *C.chronik_queue, opaque unsafe.Pointer) C.int {
		return C.chronik_consumer_poll(p.c, timeout, q, opaque)
	})
	if err == nil {
		p.poll, p.stale, p.hasEnd, p.oldEnd = poll, void, timeout == C.CHRONIK_UNTIL_END, false
	} else if err.(*Error).Code == EINVAL {
		err = invalid("the %s has no topic: subscribe to one first", p.h.name)
	}
	return poll, false, err
}

func (p *poller) receiver(poll *pending) receiver {
	if p.inUse == nil {
		return poll.receive
	}
	return func(e *C.chronik_event) bool {
		poll.receive(e)
		p.mutex.Lock()
		defer p.mutex.Unlock()
		p.returnUnwanted()
		return true
	}
}

// accept takes a poll's answer.
func (p *poller) accept(e *C.chronik_event) (empty bool, err error) {
	kind := C.chronik_event_type(e)
	if kind != C.CHRONIK_EVENT_ASSIGNED && kind != C.CHRONIK_EVENT_REVOKED {
		return p.hold(e)
	}
	p.mutex.Lock()
	p.poll = nil
	p.mutex.Unlock()
	var change Rebalance
	change.Lost = eventError(e) != nil
	d, _ := description(e, nil)
	if change.Partitions = d.Partitions; p.rebalance != nil {
		p.rebalance(kind, &change)
	}
	return false, nil
}

func (p *poller) hold(e *C.chronik_event) (empty bool, err error) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	p.poll = nil
	switch {
	case e == nil || p.stopped:
		err = p.h.closedError(false)
	case p.stale:
	case C.chronik_event_error(e) != 0:
		err = p.h.failure(e, reads)
	case C.chronik_event_topic(e) == nil:
		empty, p.hasEnd = true, false
	default:
		p.reader = readRecords(e)
		return false, nil
	}
	freeEvent(e)
	return empty, err
}

func (p *poller) subscribe(topic string, partition int, offset int64) error {
	var m memory
	defer m.free()
	defer runtime.KeepAlive(p)
	name, index := m.text(topic), m.id("the partition", partition)
	return p.h.do(&m, func(e *C.chronik_error) C.int {
		return C.chronik_consumer_subscribe(p.c, name, index, C.int64_t(offset), e)
	})
}

func (p *poller) commit(ctx context.Context) error {
	defer runtime.KeepAlive(p)
	return outcome(p.h.call(ctx, nil, changes, func(q *C.chronik_queue, opaque unsafe.Pointer) C.int {
		return C.chronik_consumer_commit(p.c, q, opaque)
	}))
}

// sequence yields the results of next until it has none, or after an error.
func sequence[T any](next func() (T, bool, error)) func(func(T, error) bool) {
	return func(yield func(T, error) bool) {
		for {
			value, ok, err := next()
			if (!ok && err == nil) || !yield(value, err) || err != nil {
				return
			}
		}
	}
}

// atLeastZero keeps a negative time from meaning untilEnd.
func atLeastZero(wait time.Duration) time.Duration {
	if wait < 0 {
		return 0
	}
	return wait
}
