package chronik

// #include <chronik/producer.h>
import "C"

import (
	"context"
	"errors"
	"runtime"
	"sync"
	"sync/atomic"
	"unsafe"
)

// These stand for a producer's position.
const (
	NoPosition     = -1 // Start has found none; Commit keeps the stored one
	DeletePosition = -2 // Commit deletes the stored one
)

// ProducerOptions configure a producer. The zero value, like nil, gives the defaults.
type ProducerOptions struct {
	// Consumer may be nil. Otherwise each commit includes its offsets, and an abort moves it back.
	Consumer *Consumer
	// Settings may have transaction.timeout.ms.
	Settings Settings
}

// Producer writes in transactions. A transaction has records for any partitions, a position of the program's own, and
// the offsets of a consumer. All of them are committed, or none. chronik_producer.h(3) has the errors of each step.
//
// While a Start, Commit or Abort is under way, also a cancelled one, the other calls wait for it.
type Producer struct {
	h        *handle
	c        *C.chronik_producer
	consumer *Consumer // keeps the garbage collector from closing it

	rewinds *atomic.Int32 // counts the starts and aborts that have not ended; the consumer shares it
	mutex   sync.Mutex
	spoiled error // why the transaction must not be committed, if the library does not know that
}

// NewProducer makes a producer. The id names its task across restarts. Call [Producer.Start] next.
func (n *Node) NewProducer(transactionalID string, options *ProducerOptions) (*Producer, error) {
	var o ProducerOptions
	if options != nil {
		o = *options
	}
	var m memory
	defer m.free()
	id, settings := m.text(transactionalID), m.settings(o.Settings)
	var source *C.chronik_consumer
	rewinds := new(atomic.Int32)
	if o.Consumer != nil {
		if err := o.Consumer.p.h.enter(); err != nil {
			return nil, err
		}
		defer o.Consumer.p.h.users.Done()
		source, rewinds = o.Consumer.p.c, &o.Consumer.p.rewinds
	}
	var p *Producer
	err := n.h.do(&m, func(e *C.chronik_error) C.int {
		var c *C.chronik_producer
		rc := C.chronik_producer_new(n.c, id, source, settings, e, &c)
		if rc == 0 {
			p = &Producer{h: n.h.child("producer"), c: c, consumer: o.Consumer, rewinds: rewinds}
			adopt(p.h, p, (*Producer).Close)
		}
		return rc
	})
	return p, err
}

// Close aborts an open transaction.
func (p *Producer) Close() error {
	return p.h.close(func() error {
		C.chronik_producer_free(p.c)
		return nil
	})
}

// call waits while the producer is busy.
func (p *Producer) call(ctx context.Context, m *memory, op operation, f starter) (*C.chronik_event, error) {
	defer runtime.KeepAlive(p)
	return p.h.call(ctx, m, op, func(q *C.chronik_queue, opaque unsafe.Pointer) C.int {
		if rc := f(q, opaque); rc != C.CHRONIK_EBUSY {
			return rc
		}
		return busy
	})
}

// spoil makes the next commit fail. nil takes that back.
func (p *Producer) spoil(cause error) {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	if cause == nil || p.spoiled == nil {
		p.spoiled = cause
	}
}

// rewind carries out a start or an abort. The context ends only the wait for it.
func (p *Producer) rewind(ctx context.Context, f starter) (int64, error) {
	if p.h == nil {
		return -1, p.h.closedError(false)
	}
	p.rewinds.Add(1)
	p.spoil(nil)
	position, err := blocking(ctx, cleans, func() (int64, error) {
		defer p.rewinds.Add(-1)
		position, err := number(p.call(context.Background(), nil, changes, f))
		if err != nil {
			p.spoil(err)
		}
		return position, err
	}, nil)
	if err != nil {
		return -1, err
	}
	return position, nil
}

// Start fences earlier producers with this id, and aborts an open transaction. It returns the last committed position,
// or [NoPosition]. It may be repeated in any state, so it also finds the outcome of an uncertain commit.
func (p *Producer) Start(ctx context.Context) (int64, error) {
	if ctx.Err() != nil {
		err := interrupted(ctx, false)
		p.spoil(err)
		return -1, err
	}
	return p.rewind(ctx, func(q *C.chronik_queue, opaque unsafe.Pointer) C.int {
		return C.chronik_producer_start(p.c, q, opaque)
	})
}

// Send is [Node.Produce] within the transaction. The first one begins it.
// After any error, also that of the context, the commit fails. Call Abort.
func (p *Producer) Send(ctx context.Context, topic string, partition int, records ...Record) (int64, error) {
	var m memory
	defer m.free()
	name, index := m.text(topic), m.id("the partition", partition)
	list, count := m.records(records)
	offset, err := number(p.call(ctx, &m, produces, func(q *C.chronik_queue, opaque unsafe.Pointer) C.int {
		if p.rewinds.Load() > 0 {
			return busy
		}
		return C.chronik_producer_send(p.c, name, index, list, count, q, opaque)
	}))
	if m.err != nil || (err != nil && errors.Is(err, ctx.Err())) {
		p.spoil(err)
	}
	return offset, err
}

// Commit stores the transaction with a position: a number from 0, [NoPosition] or [DeletePosition].
// After [ETXNABORTABLE], call Abort. After [ErrUncertain], call Start.
func (p *Producer) Commit(ctx context.Context, position int64) error {
	var cause error
	err := outcome(p.call(ctx, nil, changes, func(q *C.chronik_queue, opaque unsafe.Pointer) C.int {
		p.mutex.Lock()
		defer p.mutex.Unlock()
		if p.rewinds.Load() > 0 {
			return busy
		}
		// A send without records fails the transaction in the library, which alone knows whether this commit repeats one.
		if cause = p.spoiled; cause != nil && C.chronik_producer_send(p.c, nil, 0, nil, 0, q, nil) == C.CHRONIK_EBUSY {
			return busy
		}
		rc := C.chronik_producer_commit(p.c, C.int64_t(position), q, opaque)
		if rc == 0 {
			p.spoiled = nil
		}
		return rc
	}))
	var first *Error
	if errors.Is(err, ETXNABORTABLE) && errors.As(cause, &first) {
		return newError(ETXNABORTABLE, "nothing is committed, because an earlier call has failed ("+first.Text+"). Abort the transaction")
	}
	return err
}

// Abort discards the transaction, and moves the consumer back to its group's offsets. Drop the records that were taken before.
//
// It does so even if the context has ended, which ends only the wait. Later calls of the producer, and reads of its
// consumer, come after the abort.
func (p *Producer) Abort(ctx context.Context) error {
	_, err := p.rewind(ctx, func(q *C.chronik_queue, opaque unsafe.Pointer) C.int {
		return C.chronik_producer_abort(p.c, q, opaque)
	})
	return err
}
