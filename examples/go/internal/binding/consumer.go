package chronik

// #include <chronik/node.h>
import "C"

import (
	"context"
	"iter"
	"time"
)

// ConsumerOptions configure a consumer. The zero value, like nil, gives one without a group.
type ConsumerOptions struct {
	// Group shares the topics' partitions among its members, here and on the network, and remembers their offsets.
	Group string
	// Settings have the names of Kafka's consumers, such as max.poll.records. chronik_node.h(3) lists them.
	Settings Settings
	// OnAssigned and OnRevoked may be nil. They run inside a call that takes records, and may call the consumer's
	// other methods. OnAssigned may seek. OnRevoked is the last chance to commit.
	// It does not run at Close, so commit before that.
	OnAssigned, OnRevoked func(Rebalance)
}

// Rebalance names the partitions that a group gives to a member, or takes from it.
type Rebalance struct {
	Partitions []Partition
	Lost       bool // they are another member's already, so a commit comes too late
}

// Consumer reads partitions. Goroutines that share one get different records.
//
// A commit covers exactly the records that the program has taken. So a loop may be left and begun again, and a
// cancelled call loses no record. After an error other than [ErrClosed], the consumer can go on.
type Consumer struct{ p poller }

// NewConsumer makes a consumer. Call [Consumer.Subscribe] next.
func (n *Node) NewConsumer(options *ConsumerOptions) (*Consumer, error) {
	var o ConsumerOptions
	if options != nil {
		o = *options
	}
	c := &Consumer{poller{retire: freeEvent, readsAhead: true, rebalance: func(kind C.int, r *Rebalance) {
		if kind == C.CHRONIK_EVENT_ASSIGNED && o.OnAssigned != nil {
			o.OnAssigned(*r)
		} else if kind == C.CHRONIK_EVENT_REVOKED && o.OnRevoked != nil {
			o.OnRevoked(*r)
		}
	}}}
	err := n.h.use(func() error {
		err := c.p.open(n, "consumer", o.Group, o.Settings)
		if err == nil {
			adopt(c.p.h, c, (*Consumer).Close)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return c, nil
}

// Close leaves the group, without a commit, and without a call of OnRevoked.
func (c *Consumer) Close() error {
	return c.p.h.close(func() error {
		c.p.mutex.Lock()
		defer c.p.mutex.Unlock()
		c.p.stop()
		C.chronik_consumer_free(c.p.c)
		return nil
	})
}

// Subscribe adds a partition. [AnyPartition] adds the whole topic, or in a group the consumer's share of it.
// Reading begins at the offset, unless the group has committed one.
func (c *Consumer) Subscribe(topic string, partition int, offset int64) error {
	return c.p.subscribe(topic, partition, offset)
}

func (c *Consumer) next(ctx context.Context, wait time.Duration) (record Record, ok bool, err error) {
	ok, err = c.p.take(ctx, wait, func(r *recordReader) (bool, bool, error) {
		got, err := r.next(&record)
		return got, got, err
	})
	return record, ok, err
}

// Next waits for the next record.
func (c *Consumer) Next(ctx context.Context) (Record, error) {
	record, _, err := c.next(ctx, forever)
	return record, err
}

// NextWithin is Next, but returns false if no record comes in time. With 0 it only looks.
func (c *Consumer) NextWithin(ctx context.Context, wait time.Duration) (Record, bool, error) {
	return c.next(ctx, atLeastZero(wait))
}

// NextUntilEnd gives the records that there were at its first call, and then returns false. The call after that,
// or after a Seek, looks for the end again.
func (c *Consumer) NextUntilEnd(ctx context.Context) (Record, bool, error) {
	return c.next(ctx, untilEnd)
}

// All yields the results of [Consumer.Next], up to the first error.
func (c *Consumer) All(ctx context.Context) iter.Seq2[Record, error] {
	return sequence(func() (Record, bool, error) { return c.next(ctx, forever) })
}

// UntilEnd yields the results of [Consumer.NextUntilEnd], up to the end or the first error.
// Each loop looks for the end as it begins.
func (c *Consumer) UntilEnd(ctx context.Context) iter.Seq2[Record, error] {
	return func(yield func(Record, error) bool) {
		c.p.forgetEnd()
		defer c.p.forgetEnd()
		sequence(func() (Record, bool, error) { return c.next(ctx, untilEnd) })(yield)
	}
}

// Poll waits for records, and fills the batch with those of one fetch. This is the fastest way to read.
// All of them count as taken, so finish the batch before a commit. After an error the batch is empty.
func (c *Consumer) Poll(ctx context.Context, batch *Batch) error {
	batch.entries = batch.entries[:0]
	_, err := c.p.take(ctx, forever, func(r *recordReader) (bool, bool, error) {
		more, err := batch.fill(r)
		return batch.Len() > 0, more, err
	})
	return err
}

// Commit makes the group go on behind the records that the program has taken. Nothing is committed without it.
func (c *Consumer) Commit(ctx context.Context) error { return c.p.commit(ctx) }

// Seek goes on from another offset. The topic "" and [AnyPartition] stand for all that the consumer has.
func (c *Consumer) Seek(topic string, partition int, offset int64) error {
	return c.move(topic, partition, func(name *C.char, index C.int32_t, e *C.chronik_error) C.int {
		c.p.oldEnd = c.p.hasEnd
		return C.chronik_consumer_seek(c.p.c, name, index, C.int64_t(offset), e)
	})
}

// Pause gives no records of the partitions until Resume. It names them as Seek does.
func (c *Consumer) Pause(topic string, partition int) error {
	return c.move(topic, partition, func(name *C.char, index C.int32_t, e *C.chronik_error) C.int {
		return C.chronik_consumer_pause(c.p.c, name, index, e)
	})
}

// Resume undoes Pause.
func (c *Consumer) Resume(topic string, partition int) error {
	return c.move(topic, partition, func(name *C.char, index C.int32_t, e *C.chronik_error) C.int {
		return C.chronik_consumer_resume(c.p.c, name, index, e)
	})
}

// move runs f with the mutex.
func (c *Consumer) move(topic string, partition int, f func(*C.char, C.int32_t, *C.chronik_error) C.int) error {
	var m memory
	defer m.free()
	name, index := m.optional(topic), m.id("the partition", partition)
	return c.p.h.do(&m, func(e *C.chronik_error) C.int {
		c.p.mutex.Lock()
		defer c.p.mutex.Unlock()
		c.p.reread()
		return f(name, index, e)
	})
}
