package chronik

// #include <chronik/node.h>
import "C"

import (
	"bytes"
	"math"
	"time"
	"unsafe"
)

// AnyPartition lets a record's key choose its partition, and lets a consumer read all of a topic.
const AnyPartition = -1

// These stand for an offset, as [Since] does.
const (
	OffsetEnd   = -1 // after the newest record; a consumer or worker finds it at its first read
	OffsetStart = -2 // the oldest record
)

// Since stands for the offset of the first record of that time or later, or for the end if there is none.
func Since(t time.Time) int64 {
	const latest = math.MaxInt64 / 2
	switch {
	case t.Unix() < 0:
		return math.MinInt64
	case t.Unix() >= latest/1000:
		return math.MinInt64 + latest
	}
	return math.MinInt64 + t.UnixMilli()
}

// Header is a named value of a record. A nil value is null.
type Header struct {
	Name  string
	Value []byte
}

// Record is a record to write, or one that was read. A nil key or value is null, which differs from an empty one.
type Record struct {
	Key, Value []byte
	Headers    []Header
	Time       time.Time // in milliseconds, from 1970 on; the zero value writes the present time

	// The record's place. Writing ignores it.
	Topic     string
	Partition int
	Offset    int64
}

// recordTime gives the zero value for a record without a time, so that such a record can be written again.
func recordTime(ms int64) time.Time {
	if ms == -1 {
		return time.Time{}
	}
	return time.UnixMilli(ms)
}

// recordReader takes the records of an event one by one.
type recordReader struct {
	event     *C.chronik_event
	topic     string
	partition int
	record    *C.chronik_record
	taken     int64 // the offset behind the last record that next has given
	single    bool  // the records cannot be copied at once
}

func readRecords(e *C.chronik_event) *recordReader {
	r := &recordReader{event: e, record: &C.chronik_record{size: C.sizeof_chronik_record}}
	r.locate()
	return r
}

func (r *recordReader) locate() {
	r.topic, r.partition = C.GoString(C.chronik_event_topic(r.event)), int(C.chronik_event_partition(r.event))
}

// next copies the next record into `to`, and returns false at the end.
func (r *recordReader) next(to *Record) (bool, error) {
	if rc := C.chronik_event_record(r.event, r.record); rc != 1 {
		return false, check(rc, nil)
	}
	r.taken = int64(r.record.offset) + 1
	to.copyFrom(r.record, r.topic, r.partition)
	return true, nil
}

func (to *Record) copyFrom(from *C.chronik_record, topic string, partition int) {
	*to = Record{
		Key:   bytes.Clone(borrowed(from.key, from.key_len)),
		Value: bytes.Clone(borrowed(from.value, from.value_len)),
		Time:  recordTime(int64(from.timestamp_ms)),
		Topic: topic, Partition: partition, Offset: int64(from.offset),
	}
	for _, h := range unsafe.Slice(from.headers, from.header_count) {
		to.Headers = append(to.Headers, Header{C.GoStringN(h.name, C.int(h.name_len)), bytes.Clone(borrowed(h.value, h.value_len))})
	}
}
