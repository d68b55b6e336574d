package chronik

// #include <chronik/node.h>
import "C"

import (
	"iter"
	"unsafe"
)

// A batch ends with the record that passes so many bytes. Compressed records may need far more than their event.
const batchBytesMax = 16 << 20

// Batch has records of one partition, in their order. The zero value is empty.
//
// A batch uses its memory again: filling it overwrites the keys, values and headers of its earlier records. To keep one,
// copy it, or use a new Batch. Only one goroutine may use a batch while it is being filled.
type Batch struct {
	topic        string
	partition    int
	entries      []entry
	keys, values []byte
	headers      []Header
}

// entry is a record of a batch. It has no pointers, so the garbage collector passes over it.
type entry struct {
	offset, timeMs      int64
	key, value, headers span
}

// span is a part of a slice. A negative length is null.
type span struct{ at, length int32 }

func part[T any](all []T, s span) []T {
	if s.length < 0 {
		return nil
	}
	return all[s.at : s.at+s.length : s.at+s.length]
}

// next returns the span that follows.
func (s span) next(length int64) span {
	if s.length > 0 {
		s.at += s.length
	}
	return span{s.at, int32(length)}
}

// Len returns the number of records.
func (b *Batch) Len() int { return len(b.entries) }

// At returns a record, counted from 0. It panics if there is no such record.
func (b *Batch) At(i int) Record {
	e := &b.entries[i]
	r := Record{b.Key(i), b.Value(i), nil, recordTime(e.timeMs), b.topic, b.partition, e.offset}
	if e.headers.length > 0 {
		r.Headers = part(b.headers, e.headers)
	}
	return r
}

// Offset returns At(i).Offset, in less time.
func (b *Batch) Offset(i int) int64 { return b.entries[i].offset }

// Key returns At(i).Key, in less time.
func (b *Batch) Key(i int) []byte { return part(b.keys, b.entries[i].key) }

// Value returns At(i).Value, in less time.
func (b *Batch) Value(i int) []byte { return part(b.values, b.entries[i].value) }

// All yields the records.
func (b *Batch) All() iter.Seq[Record] {
	return func(yield func(Record) bool) {
		for i := 0; i < b.Len() && yield(b.At(i)); i++ {
		}
	}
}

// fill replaces the batch with the reader's next records, and returns whether the reader may have more.
// With an error, the batch has the records before it.
func (b *Batch) fill(r *recordReader) (more bool, err error) {
	if b.keys == nil {
		b.keys, b.values = []byte{}, []byte{} // an empty key is not null
	}
	*b = Batch{r.topic, r.partition, b.entries[:0], b.keys[:0], b.values[:0], b.headers[:0]}
	var peek *C.chronik_peek
	if r.single || C.chronik_event_peek(r.event, C.int64_t(r.taken), batchBytesMax, &peek) < 0 {
		r.single = true
		return b.fillOneByOne(r)
	}
	defer C.chronik_peek_free(peek)
	var size C.size_t
	if C.chronik_event_data(r.event, 0, &size) == nil { // takes all records, unless the event gives them only one by one, or no more
		return b.fillOneByOne(r)
	}
	b.copyColumns(peek)
	return false, nil
}

func column[T any](peek *C.chronik_peek, which C.int) []T {
	var size C.size_t
	p := (*T)(C.chronik_peek_column(peek, which, &size))
	return unsafe.Slice(p, uintptr(size)/unsafe.Sizeof(*p))
}

func (b *Batch) copyColumns(peek *C.chronik_peek) {
	b.keys = append(b.keys, column[byte](peek, C.CHRONIK_PEEK_KEYS)...)
	b.values = append(b.values, column[byte](peek, C.CHRONIK_PEEK_VALUES)...)

	offsets, times := column[int64](peek, C.CHRONIK_PEEK_OFFSETS), column[int64](peek, C.CHRONIK_PEEK_TIMESTAMPS)
	keyLens, valueLens := column[int64](peek, C.CHRONIK_PEEK_KEY_LENS), column[int64](peek, C.CHRONIK_PEEK_VALUE_LENS)
	headerCounts := column[int64](peek, C.CHRONIK_PEEK_HEADER_COUNTS)
	if cap(b.entries) < len(offsets) {
		b.entries = make([]entry, len(offsets))
	}
	entries := b.entries[:len(offsets)]
	var key, value, headers span
	for i, offset := range offsets {
		key, value, headers = key.next(keyLens[i]), value.next(valueLens[i]), headers.next(headerCounts[i])
		e := &entries[i]
		e.offset, e.timeMs, e.key, e.value, e.headers = offset, times[i], key, value, headers
	}
	b.entries = entries

	lens, data := column[int64](peek, C.CHRONIK_PEEK_HEADER_LENS), append([]byte{}, column[byte](peek, C.CHRONIK_PEEK_HEADERS)...)
	for last := (span{}); len(lens) > 0; lens = lens[2:] {
		name := last.next(lens[0])
		last = name.next(lens[1])
		b.headers = append(b.headers, Header{string(part(data, name)), part(data, last)})
	}
}

// fillOneByOne is for an event that is too large for one batch, or damaged.
func (b *Batch) fillOneByOne(r *recordReader) (more bool, err error) {
	var last entry
	for size := 0; size < batchBytesMax; {
		var record [1]Record
		if more, err := r.next(&record[0]); !more {
			return false, err
		}
		from := &record[0]
		last = entry{from.Offset, from.Time.UnixMilli(), last.key.next(lengthOf(from.Key)), last.value.next(lengthOf(from.Value)),
			last.headers.next(int64(len(from.Headers)))}
		b.entries, b.headers = append(b.entries, last), append(b.headers, from.Headers...)
		b.keys, b.values = append(b.keys, from.Key...), append(b.values, from.Value...)
		size += dataBytes(record[:]) + int(unsafe.Sizeof(last)) + len(from.Headers)*int(unsafe.Sizeof(Header{}))
	}
	return true, nil
}

func lengthOf(b []byte) int64 {
	if b == nil {
		return -1
	}
	return int64(len(b))
}
