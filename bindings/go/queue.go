package chronik

/*
#include <stdlib.h>
#include <chronik/node.h>
*/
import "C"

import (
	"os"
	"sync"
	"syscall"
	"time"
	"unsafe"
)

// queue hands each event of a chronik_queue to its receiver. One goroutine waits for the queue's descriptor in Go's
// network poller, so no wait costs a thread.
type queue struct {
	c     *C.chronik_queue
	file  *os.File
	own   func(*C.chronik_event) // takes the events without an opaque
	ended chan struct{}

	mutex     sync.Mutex
	receivers map[unsafe.Pointer]receiver
}

// A receiver takes an event, and returns true if it expects no more. It must not block.
// It gets nil if the queue is closed first.
type receiver func(*C.chronik_event) bool

func newQueue(own func(*C.chronik_event)) (*queue, error) {
	var c *C.chronik_queue
	if err := try(func(e *C.chronik_error) C.int { return C.chronik_queue_new(e, &c) }); err != nil {
		return nil, err
	}
	C.chronik_queue_no_wait(c)
	fd, err := duplicate(int(C.chronik_queue_fd(c)))
	if err != nil {
		C.chronik_queue_free(c)
		return nil, err
	}
	file := os.NewFile(uintptr(fd), "chronik queue")
	raw, err := file.SyscallConn()
	if err == nil {
		err = file.SetReadDeadline(time.Time{}) // fails if the poller has refused the descriptor
	}
	if err != nil {
		file.Close()
		C.chronik_queue_free(c)
		return nil, &Error{Code: EIO, Text: "cannot watch a queue: " + err.Error(), Cause: err}
	}
	q := &queue{c: c, file: file, own: own, ended: make(chan struct{}), receivers: map[unsafe.Pointer]receiver{}}
	go q.run(raw)
	return q, nil
}

// duplicate returns a descriptor above those of the standard streams.
func duplicate(fd int) (int, error) {
	other, _, errno := syscall.Syscall(syscall.SYS_FCNTL, uintptr(fd), syscall.F_DUPFD_CLOEXEC, 3)
	if errno != 0 {
		return -1, &Error{Code: EIO, Text: "cannot duplicate a descriptor: " + errno.Error(), Cause: errno}
	}
	return int(other), nil
}

func (q *queue) run(raw syscall.RawConn) {
	defer close(q.ended)
	var e *C.chronik_event
	take := func(uintptr) bool { return C.chronik_queue_poll(q.c, 0, &e) == 1 }
	for raw.Read(take) == nil || take(0) { // after close, it takes the remaining events
		q.deliver(e)
	}
	C.chronik_queue_free(q.c)
	for opaque, receive := range q.receivers {
		receive(nil)
		C.free(opaque)
	}
}

func (q *queue) deliver(e *C.chronik_event) {
	opaque := C.chronik_event_opaque(e)
	if opaque == nil {
		q.own(e)
		return
	}
	q.mutex.Lock()
	receive := q.receivers[opaque]
	q.mutex.Unlock()
	if receive(e) {
		q.forget(opaque)
	}
}

// expect returns the opaque for a call. It is an address in C's memory, as cgo's rules demand.
func (q *queue) expect(r receiver) unsafe.Pointer {
	opaque := C.malloc(1)
	q.mutex.Lock()
	defer q.mutex.Unlock()
	q.receivers[opaque] = r
	return opaque
}

func (q *queue) forget(opaque unsafe.Pointer) {
	q.mutex.Lock()
	defer q.mutex.Unlock()
	delete(q.receivers, opaque)
	C.free(opaque)
}

// close follows the end of all handles that use the queue. The channel `ended` tells when the last event is delivered.
func (q *queue) close() { q.file.Close() }

func freeEvent(e *C.chronik_event) { C.chronik_event_free(e) }
