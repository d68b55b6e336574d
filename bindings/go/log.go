package chronik

// #include <chronik/log.h>
import "C"

import (
	"context"
	"errors"
	"iter"
	"math"
	"runtime"
	"slices"
	"unsafe"
)

// Log is a partition's log without a broker: records with offsets and times, on a stream of a [WAL].
// It has no retention. Its methods take [OffsetStart], [OffsetEnd] and [Since] as offsets.
type Log struct {
	h   *handle
	c   *C.chronik_log
	wal *WAL
}

// OpenLog opens the log on a stream, which it makes if it is missing. The error is [EBUSY] if the log is open.
func (w *WAL) OpenLog(ctx context.Context, stream uint64) (*Log, error) {
	return blocking(ctx, locks, func() (l *Log, err error) {
		err = w.h.do(nil, func(e *C.chronik_error) C.int {
			var c *C.chronik_log
			rc := C.chronik_log_open(w.c, C.uint64_t(stream), e, &c)
			if rc == 0 {
				// Unlike adopt, this also reaches a log that waits for its finalizer, and would keep the directory locked.
				h := w.h.child("log")
				w.h.addChild(h, func() { _ = closeLog(h, c) })
				l = &Log{h, c, w}
				closeWhenDropped(l, (*Log).Close)
			}
			return rc
		})
		return l, err
	}, (*Log).Close)
}

// Close does not sync. It waits for the calls of the log's store that are under way.
func (l *Log) Close() error { return closeLog(l.h, l.c) }

func closeLog(h *handle, c *C.chronik_log) error {
	return h.close(func() error {
		C.chronik_log_close(c)
		return nil
	})
}

// Append adds all of the records or none, and returns the first one's offset. They are neither durable nor readable
// before [WAL.Sync]. It waits for room as [WAL.Append] does.
func (l *Log) Append(ctx context.Context, records ...Record) (int64, error) {
	return l.append(ctx, nil, records)
}

// AppendFrom is Append for a source that may send records again. The program names the source, and numbers its records
// from 0; sequence is the first one's number. Records that the log has already are left out.
func (l *Log) AppendFrom(ctx context.Context, source, sequence int64, records ...Record) (int64, error) {
	return l.append(ctx, &C.chronik_log_source{id: C.int64_t(source), sequence: C.int64_t(sequence)}, records)
}

func (l *Log) append(ctx context.Context, source *C.chronik_log_source, records []Record) (int64, error) {
	const recordOverheadBytes = 32
	var m memory
	defer m.free()
	list, count := m.records(records)
	offset := C.int64_t(-1)
	err := l.h.whenRoom(ctx, l.wal.room(dataBytes(records)+recordOverheadBytes*len(records)), func() error {
		return l.h.do(&m, func(e *C.chronik_error) C.int { return C.chronik_log_append(l.c, list, count, source, e, &offset) })
	})
	return int64(offset), err
}

// Read returns durable records from the offset on: whole batches up to maxBytes, but at least one. It also returns the
// offset for the next Read. At the end it returns no records. With an error, it returns the records before it.
// The records share their memory, so copy a value that you keep for long.
func (l *Log) Read(ctx context.Context, offset int64, maxBytes int) (records []Record, next int64, err error) {
	type result struct {
		records []Record
		next    int64
	}
	got, err := inside(ctx, l.h, reads, func(m *memory) (got result, err error) {
		var event *C.chronik_event
		limit := C.uint32_t(m.within("the number of bytes", min(int64(maxBytes), math.MaxUint32), 0, math.MaxUint32))
		if err = m.try(func(e *C.chronik_error) C.int { return C.chronik_log_read(l.c, C.int64_t(offset), limit, e, &event) }); err != nil {
			return got, err
		}
		defer freeEvent(event)
		got.next = int64(C.chronik_event_next_offset(event))
		for r, more := readRecords(event), true; more; {
			var batch Batch
			more, err = batch.fill(r)
			got.records = slices.AppendSeq(slices.Grow(got.records, batch.Len()), batch.All())
		}
		return got, err
	})
	if count := len(got.records); err != nil && count > 0 {
		got.next = got.records[count-1].Offset + 1
	} else if err != nil {
		got.next = offset
	}
	return got.records, got.next, err
}

// UntilEnd yields the durable records from the offset on, up to the first error, or the end that the log has at the loop's start.
func (l *Log) UntilEnd(ctx context.Context, offset int64) iter.Seq2[Record, error] {
	return l.records(ctx, offset, false)
}

// All is UntilEnd, but waits for new records at the end.
func (l *Log) All(ctx context.Context, offset int64) iter.Seq2[Record, error] {
	return l.records(ctx, offset, true)
}

func (l *Log) records(ctx context.Context, offset int64, follow bool) iter.Seq2[Record, error] {
	return func(yield func(Record, error) bool) {
		end := int64(math.MaxInt64)
		if !follow {
			var err error
			if end, err = l.FindOffset(ctx, OffsetEnd); err != nil {
				yield(Record{}, err)
				return
			}
		}
		for at := offset; ; {
			records, next, err := l.Read(ctx, at, 1<<20)
			for _, record := range records {
				if record.Offset >= end || !yield(record, nil) {
					return
				}
			}
			if next >= end && (err == nil || len(records) > 0) {
				return
			}
			if err == nil && next == at {
				if !follow {
					return
				}
				_, err = l.Wait(ctx, at)
			}
			if at = next; err != nil {
				yield(Record{}, err)
				return
			}
		}
	}
}

// FindOffset returns the number that an offset stands for now.
func (l *Log) FindOffset(ctx context.Context, offset int64) (int64, error) {
	return inside(ctx, l.h, reads, func(*memory) (int64, error) {
		var found C.int64_t
		err := try(func(e *C.chronik_error) C.int { return C.chronik_log_find(l.c, C.int64_t(offset), e, &found) })
		return int64(found), err
	})
}

// Wait waits until a Read at the offset finds a record, and returns the durable end. It starts no sync.
func (l *Log) Wait(ctx context.Context, offset int64) (end int64, err error) {
	defer runtime.KeepAlive(l)
	if offset < 0 {
		if offset, err = l.FindOffset(ctx, offset); err != nil {
			return -1, err
		}
	}
	for { // the library cannot cancel a wait, so each is short
		end, err = number(l.h.call(ctx, nil, reads, func(q *C.chronik_queue, opaque unsafe.Pointer) C.int {
			return C.chronik_log_wait(l.c, C.int64_t(offset), 1000, q, opaque)
		}))
		if !errors.Is(err, ETIMEDOUT) || errors.Is(err, context.DeadlineExceeded) {
			return end, err
		}
	}
}

// Trim makes the log start at the offset. That is durable after the next [WAL.Sync].
func (l *Log) Trim(ctx context.Context, offset int64) error {
	return l.h.block(ctx, changes, func(*memory) error {
		return try(func(e *C.chronik_error) C.int { return C.chronik_log_trim(l.c, C.int64_t(offset), e) })
	})
}

// SetStore gives the log its store, after each [WAL.OpenLog]. Its keys begin with PREFIX/STREAM/.
// The log holds the store by itself, so that may be closed afterwards.
func (l *Log) SetStore(ctx context.Context, store *Store, prefix string) error {
	if store == nil {
		return invalid("the store must not be nil")
	}
	return l.h.block(ctx, changes, func(m *memory) error {
		name := m.optional(prefix)
		return store.h.do(m, func(e *C.chronik_error) C.int { return C.chronik_log_store_set(l.c, store.c, name, e) })
	})
}

// Archive moves the whole batches before the offset to the store, and gives their space back to the WAL. They stay
// readable. A failure or a crash loses nothing. An archive is no backup, because the list of its segments is in the WAL.
func (l *Log) Archive(ctx context.Context, offset int64) error {
	return l.h.block(ctx, changes, func(*memory) error {
		return try(func(e *C.chronik_error) C.int { return C.chronik_log_archive(l.c, C.int64_t(offset), e) })
	})
}
