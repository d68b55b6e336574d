package chronik

// #include <stdlib.h>
// #include <string.h>
// #include <chronik/node.h>
import "C"

import (
	"maps"
	"math"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"
	"unsafe"
)

// memory holds the arguments of one call in C's memory, and remembers the first invalid one.
type memory struct {
	blocks []unsafe.Pointer
	staged *stage // nil without records
	err    error
}

func (m *memory) free() {
	for _, p := range m.blocks {
		C.free(p)
	}
	if m.staged != nil && m.staged.size > stageBytesMax {
		m.staged.resize(0)
	}
	if m.staged != nil {
		stages.Put(m.staged)
	}
}

// stage is C's memory for the records of one call. Later calls use it again, because fresh pages cost more than the copy.
type stage struct {
	p    unsafe.Pointer
	size int
}

const stageBytesMax = 4 << 20 // of one that is kept

var stages = sync.Pool{New: func() any {
	s := new(stage)
	runtime.SetFinalizer(s, func(s *stage) { s.resize(0) })
	return s
}}

// resize leaves the size 0 if there is no memory.
func (s *stage) resize(size int) {
	C.free(s.p)
	if *s = (stage{}); size == 0 {
		return
	}
	if s.p = C.calloc(1, C.size_t(size)); s.p != nil {
		s.size = size
	}
}

// stage returns zeroed records and headers, and room for their bytes. It returns no records if there is no memory.
func (m *memory) stage(recordCount, headerCount, size int) ([]C.chronik_record, []C.chronik_header, arena) {
	headersAt := recordCount * C.sizeof_chronik_record
	dataAt := headersAt + headerCount*C.sizeof_chronik_header
	size += dataAt + 1 // the spare byte keeps an empty last value inside the block
	s := stages.Get().(*stage)
	if m.staged = s; s.size < size {
		s.resize(size)
	}
	if s.p == nil {
		m.fail(newError(ENOMEM, ""))
		return nil, nil, nil
	}
	C.memset(s.p, 0, C.size_t(dataAt)) // Go's write barrier reads the old pointers
	return unsafe.Slice((*C.chronik_record)(s.p), recordCount), unsafe.Slice((*C.chronik_header)(unsafe.Add(s.p, headersAt)), headerCount),
		borrowed(s.p, C.size_t(size))[dataAt:]
}

func (m *memory) fail(err error) {
	if m.err == nil {
		m.err = err
	}
}

// room returns n zeroed elements. Another one follows them, so the address is never NULL, and a list or text has its end.
// Without memory it returns elements in Go's memory, which the error keeps from reaching C.
func room[T any](m *memory, n int) []T {
	var element T
	p := C.calloc(C.size_t(n+1), C.size_t(unsafe.Sizeof(element)))
	if p == nil {
		m.fail(newError(ENOMEM, ""))
		return make([]T, n, n+1)
	}
	m.blocks = append(m.blocks, p)
	return unsafe.Slice((*T)(p), n+1)[:n]
}

func (m *memory) bytes(b []byte) unsafe.Pointer {
	to := room[byte](m, len(b))
	copy(to, b)
	return unsafe.Pointer(unsafe.SliceData(to))
}

func (m *memory) text(s string) *C.char {
	if strings.IndexByte(s, 0) >= 0 {
		m.fail(invalid("a name, a setting or a statement must not contain NUL"))
	}
	return (*C.char)(m.bytes([]byte(s)))
}

// reason is text for a dead letter's reason, in which a NUL is no error.
func (m *memory) reason(s string) *C.char { return m.text(strings.ReplaceAll(s, "\x00", `\0`)) }

// optional turns "" into NULL.
func (m *memory) optional(s string) *C.char {
	if s == "" {
		return nil
	}
	return m.text(s)
}

func (m *memory) settings(values Settings) **C.char {
	list := room[*C.char](m, 2*len(values))
	for i, name := range slices.Sorted(maps.Keys(values)) {
		list[2*i], list[2*i+1] = m.text(name), m.text(values[name])
	}
	return unsafe.SliceData(list)
}

func (m *memory) within(what string, n, low, high int64) int64 {
	if n < low || n > high {
		m.fail(invalid("%s must be between %d and %d, and is %d", what, low, high, n))
	}
	return n
}

// id checks a partition, a node's id or a count, for all of which -1 has a meaning.
func (m *memory) id(what string, n int) C.int32_t {
	return C.int32_t(m.within(what, int64(n), -1, math.MaxInt32))
}

// milliseconds rounds up, so that a short time does not become none.
func milliseconds(d time.Duration) int64 {
	if d%time.Millisecond > 0 {
		return d.Milliseconds() + 1
	}
	return d.Milliseconds()
}

// arena is the unused rest of a block.
type arena []byte

func (a *arena) add(b []byte) (unsafe.Pointer, C.size_t) {
	if b == nil {
		return nil, 0
	}
	p := unsafe.Pointer(unsafe.SliceData(*a))
	copy((*a)[:len(b)], b)
	*a = (*a)[len(b):]
	return p, C.size_t(len(b))
}

func dataBytes(records []Record) (size int) {
	for i := range records {
		r := &records[i]
		size += len(r.Key) + len(r.Value)
		for _, h := range r.Headers {
			size += len(h.Name) + len(h.Value)
		}
	}
	return size
}

func (m *memory) records(records []Record) (*C.chronik_record, C.size_t) {
	if len(records) == 0 {
		m.fail(invalid("a batch needs at least one record"))
	}
	headerCount := 0
	for i := range records {
		headerCount += len(records[i].Headers)
	}
	list, headers, data := m.stage(len(records), headerCount, dataBytes(records))
	for i := range list {
		r, to := &records[i], &list[i]
		to.size, to.timestamp_ms = C.sizeof_chronik_record, -1
		if !r.Time.IsZero() {
			to.timestamp_ms = C.int64_t(m.timestamp(r.Time))
		}
		to.key, to.key_len = data.add(r.Key)
		to.value, to.value_len = data.add(r.Value)
		if len(r.Headers) > 0 {
			to.headers, to.header_count = &headers[0], C.size_t(len(r.Headers))
		}
		for j, h := range r.Headers {
			name, length := data.add([]byte(h.Name))
			headers[j].name, headers[j].name_len = (*C.char)(name), length
			headers[j].value, headers[j].value_len = data.add(h.Value)
		}
		headers = headers[len(r.Headers):]
	}
	return unsafe.SliceData(list), C.size_t(len(list))
}

func (m *memory) timestamp(t time.Time) int64 {
	if t.Unix() < 0 {
		m.fail(invalid("the time %v is before 1970, which a record's time cannot be. Put it into the value or a header", t))
	} else if t.Unix() >= math.MaxInt64/1000 {
		m.fail(invalid("the time %v does not fit 64 bits of milliseconds", t))
	}
	return t.UnixMilli()
}

// borrowed is a view of C's memory; NULL becomes nil.
func borrowed(p unsafe.Pointer, n C.size_t) []byte { return unsafe.Slice((*byte)(p), n) }
