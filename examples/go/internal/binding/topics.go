package chronik

// #include <chronik/producer.h>
import "C"

import (
	"context"
	"errors"
	"fmt"
	"math"
	"unsafe"
)

// Produce appends records, and returns the first one's offset when they are durable. Each partition gets all of its
// records or none. With [AnyPartition], each record goes to the partition of its key, and a missing topic is made.
//
// It waits while the node's queues are full. After an error that is not [ErrUncertain], no record is stored.
func (n *Node) Produce(ctx context.Context, topic string, partition int, records ...Record) (int64, error) {
	var m memory
	defer m.free()
	name, index := m.text(topic), m.id("the partition", partition)
	list, count := m.records(records)
	return number(n.h.call(ctx, &m, produces|repeats, func(q *C.chronik_queue, opaque unsafe.Pointer) C.int {
		return C.chronik_produce(n.c, name, index, list, count, q, opaque)
	}))
}

// ProduceAt appends only if the first record gets the expected offset, so it may be repeated after any error.
// It returns the partition's end, also with the error [ECONFLICT].
func (n *Node) ProduceAt(ctx context.Context, topic string, partition int, expected int64, records ...Record) (int64, error) {
	var m memory
	defer m.free()
	name, index := m.text(topic), m.id("the partition", partition)
	list, count := m.records(records)
	end := int64(-1)
	err := n.h.whenTurn(ctx, func() error {
		e, err := n.h.ask(ctx, &m, produces, func(q *C.chronik_queue, opaque unsafe.Pointer) C.int {
			return C.chronik_produce_at(n.c, name, index, C.int64_t(expected), list, count, q, opaque)
		})
		if err != nil {
			return err
		}
		defer freeEvent(e)
		if err = n.h.failure(e, changes); err == nil || errors.Is(err, ECONFLICT) {
			end = int64(C.chronik_event_end_offset(e))
		}
		return err
	})
	return end, err
}

// FindOffset returns the number that [OffsetStart], [OffsetEnd] or [Since] stands for now.
func (n *Node) FindOffset(ctx context.Context, topic string, partition int, offset int64) (int64, error) {
	var m memory
	defer m.free()
	name, index := m.text(topic), m.id("the partition", partition)
	return number(n.h.call(ctx, &m, reads, func(q *C.chronik_queue, opaque unsafe.Pointer) C.int {
		return C.chronik_offset_find(n.c, name, index, C.int64_t(offset), q, opaque)
	}))
}

// TopicOptions describe a topic. A zero stands for the node's default in a new topic, and for no change in an old one.
type TopicOptions struct {
	Partitions  int
	Replication int
	Settings    Settings // Kafka's topic configuration, such as retention.ms; the value "default" takes one back
}

func (m *memory) topic(options *TopicOptions) *C.chronik_topic_options {
	to := &C.chronik_topic_options{size: C.sizeof_chronik_topic_options, partitions: -1, replication: -1, timeout_ms: 30000}
	if options == nil {
		return to
	}
	if options.Partitions != 0 {
		to.partitions = C.int32_t(m.within("the number of partitions", int64(options.Partitions), math.MinInt32, math.MaxInt32))
	}
	if options.Replication != 0 {
		to.replication = C.int16_t(m.within("the replication", int64(options.Replication), math.MinInt16, math.MaxInt16))
	}
	to.settings = m.settings(options.Settings)
	return to
}

// CreateTopic makes a topic, or fails with [ETOPICEXISTS]. The options may be nil.
func (n *Node) CreateTopic(ctx context.Context, topic string, options *TopicOptions) error {
	var m memory
	defer m.free()
	name, o := m.text(topic), m.topic(options)
	return outcome(n.h.call(ctx, &m, changes, func(q *C.chronik_queue, opaque unsafe.Pointer) C.int {
		return C.chronik_topic_create(n.c, name, o, q, opaque)
	}))
}

// AlterTopic makes all of the changes that the options name, or none. A topic cannot lose partitions.
func (n *Node) AlterTopic(ctx context.Context, topic string, options *TopicOptions) error {
	var m memory
	defer m.free()
	name, o := m.text(topic), m.topic(options)
	return outcome(n.h.call(ctx, &m, changes, func(q *C.chronik_queue, opaque unsafe.Pointer) C.int {
		return C.chronik_topic_alter(n.c, name, o, q, opaque)
	}))
}

// DeleteTopic deletes a topic with all its records.
func (n *Node) DeleteTopic(ctx context.Context, topic string) error {
	var m memory
	defer m.free()
	name := m.text(topic)
	return outcome(n.h.call(ctx, &m, changes, func(q *C.chronik_queue, opaque unsafe.Pointer) C.int {
		return C.chronik_topic_delete(n.c, name, q, opaque)
	}))
}

// Partition describes a partition. An offset that is not known is -1.
type Partition struct {
	Topic      string
	Partition  int
	Offset     int64 // a group's committed offset, or a consumer's position
	Start, End int64 // the offset of the oldest record, and the one after the newest
}

// Description describes topics or groups.
type Description struct {
	Partitions []Partition
	Values     map[string]string // a topic's settings, or the state of each group
}

// DescribeTopic returns a topic's partitions and settings. For "" it returns the partitions of all topics.
// If a leader does not answer, it returns the known figures and an error.
func (n *Node) DescribeTopic(ctx context.Context, topic string) (Description, error) {
	var m memory
	defer m.free()
	name := m.optional(topic)
	return description(n.h.call(ctx, &m, reads, func(q *C.chronik_queue, opaque unsafe.Pointer) C.int {
		return C.chronik_topic_describe(n.c, name, q, opaque)
	}))
}

// DescribeGroup returns a group's committed offsets and its state. For "" it returns the states of all groups.
// If a leader does not answer, it returns the known figures and an error.
func (n *Node) DescribeGroup(ctx context.Context, group string) (Description, error) {
	var m memory
	defer m.free()
	name := m.optional(group)
	return description(n.h.call(ctx, &m, reads, func(q *C.chronik_queue, opaque unsafe.Pointer) C.int {
		return C.chronik_group_describe(n.c, name, q, opaque)
	}))
}

// Stats returns the node's metrics by name, as /metrics has them.
func (n *Node) Stats(ctx context.Context) (map[string]string, error) {
	d, err := description(n.h.call(ctx, nil, reads, func(q *C.chronik_queue, opaque unsafe.Pointer) C.int {
		return C.chronik_stats(n.c, q, opaque)
	}))
	return d.Values, err
}

// description frees the answer. Its error names the first missing partition.
func description(e *C.chronik_event, err error) (Description, error) {
	if err != nil {
		return Description{}, err
	}
	defer freeEvent(e)
	d := Description{Values: map[string]string{}}
	for C.chronik_event_next_partition(e) == 1 {
		p := Partition{C.GoString(C.chronik_event_topic(e)), int(C.chronik_event_partition(e)),
			int64(C.chronik_event_offset(e)), int64(C.chronik_event_start_offset(e)), int64(C.chronik_event_end_offset(e))}
		d.Partitions = append(d.Partitions, p)
		if missing := eventError(e); missing != nil && err == nil && C.chronik_event_missing(e) > 0 {
			err = newError(missing.Code, fmt.Sprintf("%s/%d is missing: %s", p.Topic, p.Partition, missing.Text))
		}
	}
	var name, value *C.char
	for C.chronik_event_next_value(e, &name, &value) == 1 {
		d.Values[C.GoString(name)] = C.GoString(value)
	}
	return d, err
}
