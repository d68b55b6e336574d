// Package chronik is a broker in a Go program. Copy this folder; besides it takes the library (pkg-config chronik).
//
// A record has been synced to the disk when Produce returns. Methods may be called from any goroutine; Close comes last. jobs/main.go is
// a whole program. A node's warnings and errors go to the standard logger.
package chronik

/*
#cgo pkg-config: chronik
#include <stdlib.h>
#include <chronik/jobs.h>
*/
import "C"

import (
	"fmt"
	"io"
	"log"
	"math"
	"runtime"
	"sync"
	"time"
	"unsafe"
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

// Since is the offset of the first record of that time or later.
func Since(t time.Time) int64 { return math.MinInt64 + t.UnixMilli() }

// Error is what the library says. Name is "ETOPICEXISTS", for example.
type Error struct{ Name, Text string }

func (e *Error) Error() string { return e.Text }

func check(code C.int, err *C.chronik_error) error {
	if code >= 0 {
		return nil
	}
	text := C.GoString(&err.text[0])
	if text == "" {
		text = C.GoString(C.chronik_strerror(code))
	}
	return &Error{C.GoString(C.chronik_error_name(code)), text}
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

// memory is C's, for one call.
type memory []unsafe.Pointer

func (m *memory) room(size uintptr) unsafe.Pointer {
	p := C.calloc(1, C.size_t(size+1))
	*m = append(*m, p)
	return p
}

func (m *memory) bytes(b []byte) (unsafe.Pointer, C.size_t) {
	if b == nil {
		return nil, 0
	}
	p := m.room(uintptr(len(b)))
	copy(unsafe.Slice((*byte)(p), len(b)), b)
	return p, C.size_t(len(b))
}

func (m *memory) text(s string) *C.char {
	p, _ := m.bytes([]byte(s))
	return (*C.char)(p)
}

func (m *memory) options(values map[string]string) **C.char {
	p := (**C.char)(m.room(uintptr(2*len(values)+1) * unsafe.Sizeof(uintptr(0))))
	texts := unsafe.Slice(p, 2*len(values)+1)
	i := 0
	for name, value := range values {
		texts[i], texts[i+1] = m.text(name), m.text(value)
		i += 2
	}
	return p
}

func (m *memory) records(records []Record) *C.chronik_record {
	p := (*C.chronik_record)(m.room(uintptr(len(records)) * unsafe.Sizeof(C.chronik_record{})))
	for i, to := 0, unsafe.Slice(p, len(records)); i < len(records); i++ {
		r := &records[i]
		to[i].size = C.size_t(unsafe.Sizeof(to[i]))
		to[i].timestamp_ms = -1
		if !r.Time.IsZero() {
			to[i].timestamp_ms = C.int64_t(r.Time.UnixMilli())
		}
		to[i].key, to[i].key_len = m.bytes(r.Key)
		to[i].value, to[i].value_len = m.bytes(r.Value)
		if len(r.Headers) == 0 {
			continue
		}
		to[i].headers = (*C.chronik_header)(m.room(uintptr(len(r.Headers)) * unsafe.Sizeof(C.chronik_header{})))
		to[i].header_count = C.size_t(len(r.Headers))
		for j, h := range unsafe.Slice(to[i].headers, len(r.Headers)) {
			h.name, h.name_len = m.text(r.Headers[j].Name), C.size_t(len(r.Headers[j].Name))
			h.value, h.value_len = m.bytes(r.Headers[j].Value)
			unsafe.Slice(to[i].headers, len(r.Headers))[j] = h
		}
	}
	return p
}

func (m *memory) free() {
	for _, p := range *m {
		C.free(p)
	}
}

// Node is a broker with a data directory of its own.
type Node struct {
	node      *C.chronik_node
	mutex     sync.Mutex
	consumers map[*Consumer]bool
	logged    chan struct{} // is closed after the node's last event
}

// Open makes the directory where it is missing. Options are those of chronik.toml(5): with "kafka.enable": "true" it serves Kafka's clients.
func Open(dir string, options map[string]string) (*Node, error) {
	var m memory
	defer m.free()
	var err C.chronik_error
	var queue *C.chronik_queue
	if err := check(C.chronik_queue_new(&err, &queue), &err); err != nil {
		return nil, err
	}
	n := &Node{consumers: map[*Consumer]bool{}, logged: make(chan struct{})}
	if err := check(C.chronik_node_open(m.text(dir), m.options(options), queue, &err, &n.node), &err); err != nil {
		C.chronik_queue_free(queue)
		return nil, err
	}
	go forwardLog(queue, n.logged)
	return n, nil
}

// forwardLog prints the node's warnings and errors until it has stopped.
func forwardLog(queue *C.chronik_queue, done chan<- struct{}) {
	defer close(done)
	defer C.chronik_queue_free(queue)
	var e *C.chronik_event
	for kind := C.int(0); kind != C.CHRONIK_EVENT_STOPPED && C.chronik_queue_poll(queue, -1, &e) == 1; {
		kind = C.chronik_event_type(e)
		if kind == C.CHRONIK_EVENT_LOG && C.chronik_event_level(e) <= C.CHRONIK_LOG_WARN {
			log.Print("chronik: ", C.GoString(C.chronik_event_text(e)))
		}
		C.chronik_event_free(e)
	}
}

// panicking tells whether the caller runs because of a panic. Unlike recover, it lets the panic go on.
func panicking() bool {
	callers := make([]uintptr, 64)
	frames := runtime.CallersFrames(callers[:runtime.Callers(0, callers)])
	for {
		if frame, more := frames.Next(); frame.Function == "runtime.gopanic" || !more {
			return frame.Function == "runtime.gopanic"
		}
	}
}

// Close closes its consumers, too. The unanswered jobs of its workers lose no attempt, except during a panic.
// So release a job that has failed first.
func (n *Node) Close() {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	hadJobs := false
	for c := range n.consumers {
		hadJobs = c.close(true) || hadJobs
	}
	if hadJobs { // they need time to reach their leaders
		C.chronik_node_stop(n.node, -1)
		C.chronik_node_wait_stopped(n.node, -1)
	}
	C.chronik_node_free(n.node)
	n.node = nil
	<-n.logged
}

// Address is where it listens: "kafka", "http"; "" where it does not.
func (n *Node) Address(listener string) string {
	var m memory
	defer m.free()
	return C.GoString(C.chronik_node_address(n.node, m.text(listener)))
}

// Produce gives the first record's offset. With AnyPartition each record goes to that of its key, and a missing topic is made.
func (n *Node) Produce(topic string, partition int, records ...Record) (int64, error) {
	var m memory
	defer m.free()
	var err C.chronik_error
	var offset C.int64_t
	code := C.chronik_produce_sync(n.node, m.text(topic), C.int32_t(partition), m.records(records), C.size_t(len(records)), &err, &offset)
	return int64(offset), check(code, &err)
}

// Offset is which number Start, End or Since is now.
func (n *Node) Offset(topic string, partition int, offset int64) (int64, error) {
	var m memory
	defer m.free()
	var err C.chronik_error
	var found C.int64_t
	code := C.chronik_offset_find_sync(n.node, m.text(topic), C.int32_t(partition), C.int64_t(offset), &err, &found)
	return int64(found), check(code, &err)
}

func (m *memory) topic(partitions int, settings map[string]string) *C.chronik_topic_options {
	o := (*C.chronik_topic_options)(m.room(unsafe.Sizeof(C.chronik_topic_options{})))
	*o = C.chronik_topic_options{size: C.size_t(unsafe.Sizeof(*o)), partitions: C.int32_t(partitions), replication: -1,
		timeout_ms: 30000, settings: m.options(settings)}
	return o
}

// CreateTopic takes Kafka's settings, and -1 partitions for the node's num.partitions.
func (n *Node) CreateTopic(topic string, partitions int, settings map[string]string) error {
	var m memory
	defer m.free()
	var err C.chronik_error
	return check(C.chronik_topic_create_sync(n.node, m.text(topic), m.topic(partitions, settings), &err), &err)
}

// AlterTopic changes what is named; -1: as many partitions as before; "default" takes a setting back.
func (n *Node) AlterTopic(topic string, partitions int, settings map[string]string) error {
	var m memory
	defer m.free()
	var err C.chronik_error
	return check(C.chronik_topic_alter_sync(n.node, m.text(topic), m.topic(partitions, settings), &err), &err)
}

// DeleteTopic deletes all its records.
func (n *Node) DeleteTopic(topic string) error {
	var m memory
	defer m.free()
	var err C.chronik_error
	return check(C.chronik_topic_delete_sync(n.node, m.text(topic), &err), &err)
}

// take reads the event's partitions and values, and frees it. The error names the first missing partition.
func take(e *C.chronik_event) (rows []Partition, values map[string]string, missing error) {
	defer C.chronik_event_free(e)
	for C.chronik_event_next_partition(e) == 1 {
		rows = append(rows, Partition{C.GoString(C.chronik_event_topic(e)), int(C.chronik_event_partition(e)),
			int64(C.chronik_event_offset(e)), int64(C.chronik_event_start_offset(e)), int64(C.chronik_event_end_offset(e))})
		if code := C.chronik_event_error(e); code != 0 && missing == nil && C.chronik_event_missing(e) > 0 {
			row := rows[len(rows)-1]
			missing = &Error{C.GoString(C.chronik_error_name(code)),
				fmt.Sprintf("%s/%d is missing: %s", row.Topic, row.Partition, C.GoString(C.chronik_event_text(e)))}
		}
	}
	values = map[string]string{}
	var name, value *C.char
	for C.chronik_event_next_value(e, &name, &value) == 1 {
		values[C.GoString(name)] = C.GoString(value)
	}
	return rows, values, missing
}

// Topic tells a topic's partitions and settings; "": the partitions of all topics.
// If a leader does not answer, it returns the known figures and an error. So does Group.
func (n *Node) Topic(topic string) ([]Partition, map[string]string, error) {
	var m memory
	defer m.free()
	var err C.chronik_error
	var e *C.chronik_event
	var name *C.char
	if topic != "" {
		name = m.text(topic)
	}
	if err := check(C.chronik_topic_describe_sync(n.node, name, &err, &e), &err); err != nil {
		return nil, nil, err
	}
	return take(e)
}

// Group tells how far a group is, and its name and state; "": the names and states of all groups.
func (n *Node) Group(group string) ([]Partition, map[string]string, error) {
	var m memory
	defer m.free()
	var err C.chronik_error
	var e *C.chronik_event
	var name *C.char
	if group != "" {
		name = m.text(group)
	}
	if err := check(C.chronik_group_describe_sync(n.node, name, &err, &e), &err); err != nil {
		return nil, nil, err
	}
	return take(e)
}

// Stats are the node's figures, those of /metrics.
func (n *Node) Stats() (map[string]string, error) {
	var err C.chronik_error
	var e *C.chronik_event
	if err := check(C.chronik_stats_sync(n.node, &err, &e), &err); err != nil {
		return nil, err
	}
	_, values, missing := take(e)
	return values, missing
}

// Consumer reads partitions, alone or with the other members of its group, in this process or on the network.
type Consumer struct {
	node     *Node
	consumer *C.chronik_consumer
	event    *C.chronik_event // the one that Next reads
	last     C.int64_t        // the offset of the record that Next gave last
	mutex    sync.Mutex
}

// Consumer makes one; group "": none. Options have the names of Kafka's consumers.
func (n *Node) Consumer(group string, options map[string]string) (*Consumer, error) {
	var m memory
	defer m.free()
	var err C.chronik_error
	var name *C.char
	if group != "" {
		name = m.text(group)
	}
	c := &Consumer{node: n}
	if err := check(C.chronik_consumer_new(n.node, name, m.options(options), &err, &c.consumer), &err); err != nil {
		return nil, err
	}
	n.mutex.Lock()
	n.consumers[c] = true
	n.mutex.Unlock()
	return c, nil
}

// close tells whether it has returned a worker's job, which it does only if returnJob is set. A panic releases the job.
func (c *Consumer) close(returnJob bool) bool {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if panicking() {
		C.chronik_consumer_ack(c.consumer, c.event, c.last, C.CHRONIK_ACK_RELEASE, -1, nil)
	}
	returned := returnJob && C.chronik_consumer_ack(c.consumer, c.event, c.last, C.CHRONIK_ACK_RETURN, -1, nil) == 0
	C.chronik_event_free(c.event)
	C.chronik_consumer_free(c.consumer)
	c.event, c.consumer = nil, nil
	return returned
}

// Close leaves the group, without a commit. A Next under way gives io.EOF.
func (c *Consumer) Close() {
	c.close(false)
	c.node.mutex.Lock()
	defer c.node.mutex.Unlock()
	delete(c.node.consumers, c)
}

// Subscribe adds a topic: with AnyPartition all of it, or in a group its share. Offset: where reading begins, unless the group knows better.
func (c *Consumer) Subscribe(topic string, partition int, offset int64) error {
	var m memory
	defer m.free()
	var err C.chronik_error
	return check(C.chronik_consumer_subscribe(c.consumer, m.text(topic), C.int32_t(partition), C.int64_t(offset), &err), &err)
}

// Seek goes on from another offset. Topic "" or AnyPartition: all that it has.
func (c *Consumer) Seek(topic string, partition int, offset int64) error {
	var m memory
	defer m.free()
	var err C.chronik_error
	var name *C.char
	if topic != "" {
		name = m.text(topic)
	}
	c.mutex.Lock()
	defer c.mutex.Unlock()
	C.chronik_event_free(c.event)
	c.event = nil
	return check(C.chronik_consumer_seek(c.consumer, name, C.int32_t(partition), C.int64_t(offset), &err), &err)
}

// Commit makes the group go on behind the last record that Next has given.
func (c *Consumer) Commit() error {
	var err C.chronik_error
	return check(C.chronik_consumer_commit_sync(c.consumer, &err), &err)
}

// Next gives the next record. io.EOF: none came in time; or, with UntilEnd, it has given all that there were at its first call.
func (c *Consumer) Next(wait time.Duration) (Record, error) {
	for begin := time.Now(); ; {
		record, found, err := c.step(wait)
		if found || err != nil || wait == UntilEnd || (wait >= 0 && time.Since(begin) >= wait) {
			if !found && err == nil {
				err = io.EOF
			}
			return record, err
		}
	}
}

// step waits for a tenth of a second at most, so that Close has its turn.
func (c *Consumer) step(wait time.Duration) (record Record, found bool, err error) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if c.consumer == nil {
		return record, false, io.EOF
	}
	ms := C.int(100)
	if wait == UntilEnd || (wait >= 0 && wait < 100*time.Millisecond) {
		ms = C.int(wait.Milliseconds())
	}
	for {
		if c.event != nil {
			r := C.chronik_record{size: C.size_t(unsafe.Sizeof(C.chronik_record{}))}
			code := C.chronik_event_record(c.event, &r)
			if code == 1 {
				c.last = r.offset
				return recordOf(c.event, &r), true, nil
			}
			C.chronik_event_free(c.event)
			c.event = nil
			if code < 0 {
				return record, false, check(code, &C.chronik_error{})
			}
		}
		var failure C.chronik_error
		code := C.chronik_consumer_poll_sync(c.consumer, ms, &failure, &c.event)
		if code != 1 {
			return record, false, check(code, &failure)
		}
	}
}

func slice(p unsafe.Pointer, n C.size_t) []byte {
	if p == nil {
		return nil
	}
	return append([]byte{}, unsafe.Slice((*byte)(p), n)...)
}

func recordOf(e *C.chronik_event, r *C.chronik_record) Record {
	record := Record{slice(r.key, r.key_len), slice(r.value, r.value_len), nil, time.UnixMilli(int64(r.timestamp_ms)),
		C.GoString(C.chronik_event_topic(e)), int(C.chronik_event_partition(e)), int64(r.offset)}
	for _, h := range unsafe.Slice(r.headers, r.header_count) {
		record.Headers = append(record.Headers, Header{string(slice(unsafe.Pointer(h.name), h.name_len)), slice(h.value, h.value_len)})
	}
	return record
}
