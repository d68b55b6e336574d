package chronik

// #include <chronik/node.h>
import "C"

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"runtime"
	"runtime/debug"
	"slices"
	"sync"
	"weak"
)

// handle counts the users of one object of the library, so that Close frees it only after the last has left.
// A user is inside only while a C function runs. Goroutines that wait for an event are outside.
type handle struct {
	name    string
	queue   *queue                  // gets the answers of its calls
	room    func(operation) starter // asks for the event that follows EAGAIN; gives nil if there is none
	parent  *handle                 // nil for a node, a WAL and a store
	closing chan struct{}           // is closed when Close begins
	users   sync.WaitGroup
	once    sync.Once

	mutex    sync.Mutex
	children map[*handle]func() // closes each
}

func newHandle(name string, q *queue) *handle {
	return &handle{name: name, queue: q, room: func(operation) starter { return nil },
		closing: make(chan struct{}), children: map[*handle]func(){}}
}

// child returns a handle that shares this one's queue and bounds.
func (h *handle) child(name string) *handle {
	c := newHandle(name, h.queue)
	c.room, c.parent = h.room, h
	return c
}

// adopt lets the parent's Close, or else the garbage collector, close a child. The caller is inside the parent.
func adopt[T any](h *handle, child *T, shut func(*T) error) {
	reference := weak.Make(child)
	h.parent.addChild(h, func() {
		if child := reference.Value(); child != nil {
			_ = shut(child)
		}
	})
	closeWhenDropped(child, shut)
}

func (h *handle) addChild(child *handle, shut func()) {
	h.mutex.Lock()
	defer h.mutex.Unlock()
	h.children[child] = shut
}

// closeWhenDropped uses a goroutine, because a Close may wait, and all finalizers share one.
// A method whose last use of its receiver precedes a wait needs runtime.KeepAlive.
func closeWhenDropped[T any](object *T, shut func(*T) error) {
	runtime.SetFinalizer(object, func(object *T) { go shut(object) })
}

func (h *handle) isClosed() bool {
	select {
	case <-h.closing:
		return true
	default:
		return false
	}
}

// closedError also describes a handle that no constructor has made.
func (h *handle) closedError(uncertain bool) *Error {
	name := "handle"
	if h != nil {
		name = h.name
	}
	return &Error{Code: ESHUTDOWN, Text: "the " + name + " is closed", Uncertain: uncertain, Cause: ErrClosed}
}

// enter must be followed by users.Done if it succeeds.
func (h *handle) enter() error {
	if h == nil {
		return h.closedError(false)
	}
	h.mutex.Lock()
	defer h.mutex.Unlock()
	if h.isClosed() {
		return h.closedError(false)
	}
	h.users.Add(1)
	return nil
}

// use runs f inside the handle.
func (h *handle) use(f func() error) error {
	if err := h.enter(); err != nil {
		return err
	}
	defer h.users.Done()
	return f()
}

// do tries a C function that returns at once, inside the handle.
func (h *handle) do(m *memory, f func(*C.chronik_error) C.int) error {
	return h.use(func() error { return m.try(f) })
}

// try runs a C function, unless one of its arguments was invalid. The memory may be nil.
func (m *memory) try(f func(*C.chronik_error) C.int) error {
	if m != nil && m.err != nil {
		return m.err
	}
	return try(f)
}

func try(f func(*C.chronik_error) C.int) error {
	var detail C.chronik_error
	return check(f(&detail), &detail)
}

// close refuses new users, waits for the others, closes the children, and runs free.
// Later calls wait for the first, and return nil.
func (h *handle) close(free func() error) (err error) {
	if h == nil {
		return nil
	}
	h.once.Do(func() {
		h.mutex.Lock()
		close(h.closing)
		h.mutex.Unlock()
		h.users.Wait()

		h.mutex.Lock()
		children := maps.Clone(h.children)
		h.mutex.Unlock()
		for _, shut := range children {
			shut()
		}
		err = free()

		if h.parent != nil {
			h.parent.mutex.Lock()
			delete(h.parent.children, h)
			h.parent.mutex.Unlock()
		}
	})
	return err
}

// operation has the properties of a call.
type operation uint8

const (
	reads     operation = 0
	changes   operation = 1           // only then can its outcome be uncertain
	produces  operation = 2 | changes // needs room for records
	questions operation = 4 | repeats // needs room for its answer
	repeats   operation = 32          // may be made again after the answer EAGAIN
	cleans    operation = 8 | changes // begins even if its context has ended
	locks     operation = 16          // takes a directory or a log for itself
)

func (o operation) is(property operation) bool { return o&property == property }

// blocking runs f, which blocks in C, and waits for it until the context ends. Then f goes on, so it must not use the
// caller's slices. discard, which may be nil, gets a result that nobody waits for.
func blocking[T any](ctx context.Context, op operation, f func() (T, error), discard func(T) error) (T, error) {
	var none T
	if op.is(locks) {
		f = afterLeftovers(ctx, f)
	}
	if ctx.Done() == nil {
		return f()
	}
	if ctx.Err() != nil && !op.is(cleans) {
		return none, interrupted(ctx, false)
	}
	type result struct {
		value T
		err   error
	}
	done, left, ended := make(chan result), make(chan struct{}), make(chan struct{})
	go func() {
		defer leftovers.Delete(ended)
		defer close(ended)
		value, err := f()
		select {
		case done <- result{value, err}:
		case <-left:
			if err == nil && discard != nil {
				_ = discard(value)
			}
		}
	}()
	select {
	case r := <-done:
		return r.value, r.err
	case <-ctx.Done():
		if op.is(locks) {
			leftovers.Store(ended, nil)
		}
		close(left)
		return none, interrupted(ctx, op.is(changes))
	}
}

// leftovers has a channel for each operation that nobody waits for, and that may hold a lock. It is closed when that is free.
var leftovers sync.Map

// afterLeftovers repeats f if one of the present leftovers may have made it fail. Paths cannot tell which, as a directory has many.
func afterLeftovers[T any](ctx context.Context, f func() (T, error)) func() (T, error) {
	var earlier []chan struct{}
	leftovers.Range(func(ended, _ any) bool {
		earlier = append(earlier, ended.(chan struct{}))
		return true
	})
	return func() (T, error) {
		value, err := f()
		for ; errors.Is(err, EBUSY) && len(earlier) > 0; value, err = f() {
			cases := []reflect.SelectCase{{Dir: reflect.SelectRecv, Chan: reflect.ValueOf(ctx.Done())}}
			for _, ended := range earlier {
				cases = append(cases, reflect.SelectCase{Dir: reflect.SelectRecv, Chan: reflect.ValueOf(ended)})
			}
			first, _, _ := reflect.Select(cases)
			if first == 0 {
				return value, interrupted(ctx, false)
			}
			earlier = slices.Delete(earlier, first-1, first)
		}
		return value, err
	}
}

// guard runs the program's code in a goroutine of its own, and turns a panic or a Goexit into an error.
func guard(who string, f func()) *Error {
	failure, done := newError(ECANCELED, who+" has ended its goroutine"), make(chan struct{})
	go func() {
		defer close(done)
		defer func() {
			if cause := recover(); cause != nil {
				failure.Text, failure.Cause = fmt.Sprint(who, " has panicked: ", cause), fmt.Errorf("%v\n%s", cause, debug.Stack())
			}
		}()
		f()
		failure = nil
	}()
	<-done
	return failure
}

// inside is blocking, within a handle and with memory for the arguments.
func inside[T any](ctx context.Context, h *handle, op operation, f func(*memory) (T, error)) (T, error) {
	return blocking(ctx, op, func() (result T, err error) {
		if err := h.enter(); err != nil {
			return result, err
		}
		defer h.users.Done()
		var m memory
		defer m.free()
		return f(&m)
	}, nil)
}

// block is inside for a C function without a result.
func (h *handle) block(ctx context.Context, op operation, f func(*memory) error) error {
	_, err := inside(ctx, h, op, func(m *memory) (struct{}, error) { return struct{}{}, f(m) })
	return err
}
