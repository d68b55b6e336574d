// Package chronik is the first Go binding. It is frozen: its programs keep working, and it gets no new features.
//
// Use this folder with `replace chronik => PATH`, or copy it. It needs Go 1.24 and the library (pkg-config chronik).
//
// A record has been synced to the disk when Produce returns. Methods may be called from any goroutine. jobs/main.go is
// a whole program. A node's warnings and errors go to the standard logger.
//
// Deprecated: Use the module in bindings/go.
package chronik

import (
	"context"
	"errors"
	"io"
	"log"
	"log/slog"
	"time"

	binding "chronik/internal/binding"
)

const (
	// AnyPartition: to produce by key; to read all of a topic.
	AnyPartition = -1
	// End and Start stand for offsets; so does Since.
	End   = -1
	Start = -2
	// Forever and UntilEnd: how long Next waits.
	Forever  = -1 * time.Millisecond
	UntilEnd = -2 * time.Millisecond
)

var background = context.Background()

// Since is the offset of the first record of that time or later.
func Since(t time.Time) int64 { return binding.Since(t) }

// Error is what the library says. Name is "ETOPICEXISTS", for example.
type Error struct{ Name, Text string }

func (e *Error) Error() string { return e.Text }

func convert(err error) error {
	var e *binding.Error
	if errors.As(err, &e) {
		return &Error{e.Code.Name(), e.Text}
	}
	return err
}

func number(n int64, err error) (int64, error) {
	if err != nil {
		return 0, convert(err)
	}
	return n, nil
}

// Header is a name with a value; nil is null.
type Header struct {
	Name  string
	Value []byte
}

// Record is what was read. To produce one, Key, Value, Headers and Time count; a Time of zero is now, and nil is null.
type Record struct {
	Key, Value []byte
	Headers    []Header
	Time       time.Time
	Topic      string
	Partition  int
	Offset     int64
}

// Partition is what Partitions and Group tell. Offset: what the group has committed, or -1.
type Partition struct {
	Topic              string
	Partition          int
	Offset, Start, End int64
}

func recordOf(r binding.Record) Record {
	record := Record{r.Key, r.Value, nil, r.Time, r.Topic, r.Partition, r.Offset}
	for _, h := range r.Headers {
		record.Headers = append(record.Headers, Header(h))
	}
	return record
}

func batchOf(records []Record) []binding.Record {
	batch := make([]binding.Record, len(records))
	for i, r := range records {
		batch[i] = binding.Record{Key: r.Key, Value: r.Value, Time: r.Time}
		for _, h := range r.Headers {
			batch[i].Headers = append(batch[i].Headers, binding.Header(h))
		}
	}
	return batch
}

// Node is a broker with a data directory of its own.
type Node struct{ node *binding.Node }

// Open makes the directory where it is missing. Options are those of chronik.toml(5): with "kafka.enable": "true" it serves Kafka's clients.
func Open(dir string, options map[string]string) (*Node, error) {
	node, err := binding.Open(background, dir, &binding.Options{Settings: options, Logger: slog.New(warnings{slog.DiscardHandler})})
	if err != nil {
		return nil, convert(err)
	}
	return &Node{node}, nil
}

// warnings prints a node's warnings and errors.
type warnings struct{ slog.Handler }

func (warnings) Enabled(_ context.Context, level slog.Level) bool { return level >= slog.LevelWarn }

func (warnings) Handle(_ context.Context, line slog.Record) error {
	log.Print("chronik: ", line.Message)
	return nil
}

// Close closes its consumers, too. The unanswered jobs of its workers lose no attempt, except during a panic.
// So release a job that has failed first.
func (n *Node) Close() { _ = n.node.Close() }

// Address is where it listens: "kafka", "http"; "" where it does not.
func (n *Node) Address(listener string) string { return n.node.Address(listener) }

// Produce gives the first record's offset. With AnyPartition each record goes to that of its key, and a missing topic is made.
func (n *Node) Produce(topic string, partition int, records ...Record) (int64, error) {
	return number(n.node.Produce(background, topic, partition, batchOf(records)...))
}

// Offset is which number Start, End or Since is now.
func (n *Node) Offset(topic string, partition int, offset int64) (int64, error) {
	return number(n.node.FindOffset(background, topic, partition, offset))
}

func topicOptions(partitions int, settings map[string]string) *binding.TopicOptions {
	if partitions == 0 {
		partitions = -2 // the library refuses it as it refuses 0, which the module takes for the default
	}
	return &binding.TopicOptions{Partitions: partitions, Settings: settings}
}

// CreateTopic takes Kafka's settings, and -1 partitions for the node's num.partitions.
func (n *Node) CreateTopic(topic string, partitions int, settings map[string]string) error {
	return convert(n.node.CreateTopic(background, topic, topicOptions(partitions, settings)))
}

// AlterTopic changes what is named; -1: as many partitions as before; "default" takes a setting back.
func (n *Node) AlterTopic(topic string, partitions int, settings map[string]string) error {
	return convert(n.node.AlterTopic(background, topic, topicOptions(partitions, settings)))
}

// DeleteTopic deletes all its records.
func (n *Node) DeleteTopic(topic string) error { return convert(n.node.DeleteTopic(background, topic)) }

func described(d binding.Description, err error) (rows []Partition, values map[string]string, missing error) {
	for _, p := range d.Partitions {
		rows = append(rows, Partition(p))
	}
	return rows, d.Values, convert(err)
}

// Topic tells a topic's partitions and settings; "": the partitions of all topics.
// If a leader does not answer, it returns the known figures and an error. So does Group.
func (n *Node) Topic(topic string) ([]Partition, map[string]string, error) {
	return described(n.node.DescribeTopic(background, topic))
}

// Group tells how far a group is, and its name and state; "": the names and states of all groups.
func (n *Node) Group(group string) ([]Partition, map[string]string, error) {
	return described(n.node.DescribeGroup(background, group))
}

// Stats are the node's figures, those of /metrics.
func (n *Node) Stats() (map[string]string, error) {
	values, err := n.node.Stats(background)
	return values, convert(err)
}

// Consumer reads partitions, alone or with the other members of its group, in this process or on the network.
type Consumer struct{ consumer *binding.Consumer }

// Consumer makes one; group "": none. Options have the names of Kafka's consumers.
func (n *Node) Consumer(group string, options map[string]string) (*Consumer, error) {
	consumer, err := n.node.NewConsumer(&binding.ConsumerOptions{Group: group, Settings: options})
	if err != nil {
		return nil, convert(err)
	}
	return &Consumer{consumer}, nil
}

// Close leaves the group, without a commit. A Next under way gives io.EOF.
func (c *Consumer) Close() { _ = c.consumer.Close() }

// Subscribe adds a topic: with AnyPartition all of it, or in a group its share. Offset: where reading begins, unless the group knows better.
func (c *Consumer) Subscribe(topic string, partition int, offset int64) error {
	return convert(c.consumer.Subscribe(topic, partition, offset))
}

// Seek goes on from another offset. Topic "" or AnyPartition: all that it has.
func (c *Consumer) Seek(topic string, partition int, offset int64) error {
	return convert(c.consumer.Seek(topic, partition, offset))
}

// Commit makes the group go on behind the last record that Next has given.
func (c *Consumer) Commit() error { return convert(c.consumer.Commit(background)) }

// Next gives the next record. io.EOF: none came in time; or, with UntilEnd, it has given all that there were at its first call.
func (c *Consumer) Next(wait time.Duration) (Record, error) {
	record, err := next[binding.Record](c.consumer, wait)
	return recordOf(record), err
}

type source[T any] interface {
	Next(context.Context) (T, error)
	NextWithin(context.Context, time.Duration) (T, bool, error)
	NextUntilEnd(context.Context) (T, bool, error)
}

func next[T any](from source[T], wait time.Duration) (value T, err error) {
	found := true
	switch {
	case wait == UntilEnd:
		value, found, err = from.NextUntilEnd(background)
	case wait < 0:
		value, err = from.Next(background)
	default:
		value, found, err = from.NextWithin(background, wait)
	}
	if errors.Is(err, binding.ErrClosed) || (err == nil && !found) {
		return value, io.EOF
	}
	return value, convert(err)
}
