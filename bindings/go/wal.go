package chronik

// #include <chronik/wal.h>
import "C"

import (
	"context"
	"errors"
	"iter"
	"math"
	"runtime"
	"time"
	"unsafe"
)

// WALOptions configure a WAL. A zero stands for the default, and nil for all defaults.
type WALOptions struct {
	FileBytes   uint64        // files grow up to this size: 100 KB to 1 GiB; 250 MB
	BudgetBytes uint64        // all files together, at least four; 1 GiB
	Linger      time.Duration // the least time between two syncs under many small writers; 500 µs; negative for none
	WaitForTrim bool          // a full WAL makes appends wait for another goroutine's trim, instead of failing with [EFULL]
}

// WAL is a write-ahead log of many streams. One Sync makes the entries of all streams durable together.
// After a crash, every synced entry is there, in order. After [EFENCED] it takes no entries until it is opened again.
type WAL struct {
	h *handle
	c *C.chronik_wal
}

// OpenWAL opens the WAL in a directory, which it makes if it is missing, and recovers it.
// The error is [EBUSY] if another WAL has the directory. It waits for a cancelled open, as [Open] does.
func OpenWAL(ctx context.Context, dir string, options *WALOptions) (*WAL, error) {
	var o WALOptions
	if options != nil {
		o = *options
	}
	return blocking(ctx, locks, func() (*WAL, error) {
		var m memory
		defer m.free()
		q, err := newQueue(freeEvent)
		if err != nil {
			return nil, err
		}
		var c *C.chronik_wal
		path, settings := m.text(dir), m.wal(o)
		if err := m.try(func(e *C.chronik_error) C.int { return C.chronik_wal_open(path, settings, e, &c) }); err != nil {
			q.close()
			return nil, err
		}
		w := &WAL{newHandle("WAL", q), c}
		closeWhenDropped(w, (*WAL).Close)
		return w, nil
	}, (*WAL).Close)
}

func (m *memory) wal(o WALOptions) *C.chronik_wal_options {
	to := &C.chronik_wal_options{size: C.sizeof_chronik_wal_options, file_bytes: 250_000_000, budget_bytes: 1 << 30,
		linger_us: 500, flags: C.CHRONIK_WAL_NO_WAIT}
	if o.FileBytes != 0 {
		to.file_bytes = C.uint64_t(o.FileBytes)
	}
	if o.BudgetBytes != 0 {
		to.budget_bytes = C.uint64_t(o.BudgetBytes)
	}
	if o.Linger != 0 {
		to.linger_us = C.uint32_t(m.within("the linger in microseconds", atLeastZero(o.Linger).Microseconds(), 0, math.MaxUint32))
	}
	if o.WaitForTrim {
		to.flags |= C.CHRONIK_WAL_WAIT_FOR_TRIM
	} else {
		to.flags |= C.CHRONIK_WAL_SAY_FULL
	}
	return to
}

// Close closes the WAL's logs, and syncs. An error means that entries since the last Sync may be lost.
func (w *WAL) Close() error {
	return w.h.close(func() error {
		err := try(func(e *C.chronik_error) C.int { return C.chronik_wal_close_sync(w.c, e) })
		w.h.queue.close()
		<-w.h.queue.ended
		return err
	})
}

// CreateStream makes an empty stream. The program chooses its id, above 0. The id of a deleted stream cannot be used again.
func (w *WAL) CreateStream(stream uint64) error {
	return w.h.do(nil, func(e *C.chronik_error) C.int { return C.chronik_wal_stream_create(w.c, C.uint64_t(stream), e) })
}

// DeleteStream deletes a stream, or a closed [Log], with all its entries.
func (w *WAL) DeleteStream(stream uint64) error {
	return w.h.do(nil, func(e *C.chronik_error) C.int { return C.chronik_wal_stream_delete(w.c, C.uint64_t(stream), e) })
}

// Range returns the indexes of a stream's first and last entries. In an empty stream, last is first - 1.
func (w *WAL) Range(stream uint64) (first, last uint64, err error) {
	var low, high C.uint64_t
	err = w.h.do(nil, func(e *C.chronik_error) C.int {
		return C.chronik_wal_stream_range(w.c, C.uint64_t(stream), e, &low, &high)
	})
	return uint64(low), uint64(high), err
}

// Streams yields the ids of all streams in ascending order, also those of logs.
func (w *WAL) Streams() iter.Seq2[uint64, error] {
	return func(yield func(uint64, error) bool) {
		var id C.uint64_t
		sequence(func() (uint64, bool, error) {
			err := w.h.do(nil, func(e *C.chronik_error) C.int { return C.chronik_wal_stream_next(w.c, id, e, &id) })
			if errors.Is(err, ENOTFOUND) {
				return 0, false, nil
			}
			return uint64(id), err == nil, err
		})(yield)
	}
}

// room asks for the event that announces room for so many bytes.
func (w *WAL) room(size int) starter {
	return func(q *C.chronik_queue, opaque unsafe.Pointer) C.int {
		return C.chronik_wal_room(w.c, C.size_t(size), q, opaque)
	}
}

// Append adds an entry, and returns its index, which counts from 1. The entry is not durable before Sync.
// It waits while the WAL makes room. The error is [EFULL] if only a trim can make any.
func (w *WAL) Append(ctx context.Context, stream uint64, entry []byte) (uint64, error) {
	var index C.uint64_t
	data := entry
	if len(data) == 0 {
		data = make([]byte, 1)
	}
	err := w.h.whenRoom(ctx, w.room(len(entry)), func() error {
		return w.h.do(nil, func(e *C.chronik_error) C.int {
			return C.chronik_wal_append(w.c, C.uint64_t(stream), unsafe.Pointer(&data[0]), C.size_t(len(entry)), e, &index)
		})
	})
	return uint64(index), err
}

// Sync waits until all earlier appends are durable, also those of logs.
func (w *WAL) Sync(ctx context.Context) error {
	defer runtime.KeepAlive(w)
	return outcome(w.h.call(ctx, nil, changes, func(q *C.chronik_queue, opaque unsafe.Pointer) C.int {
		return C.chronik_wal_flush(w.c, q, opaque)
	}))
}

// Read returns an entry, or fails with [ENOTFOUND].
func (w *WAL) Read(ctx context.Context, stream, index uint64) ([]byte, error) {
	return inside(ctx, w.h, reads, func(*memory) ([]byte, error) {
		for size := C.size_t(512); ; {
			entry := make([]byte, size)
			err := try(func(e *C.chronik_error) C.int {
				return C.chronik_wal_read(w.c, C.uint64_t(stream), C.uint64_t(index), unsafe.Pointer(&entry[0]), size, e, &size)
			})
			if err != nil {
				return nil, err
			}
			if int(size) <= len(entry) {
				return entry[:size], nil
			}
		}
	})
}

// Trim deletes the entries before an index, which is at most one behind the last durable entry.
func (w *WAL) Trim(stream, first uint64) error {
	return w.h.do(nil, func(e *C.chronik_error) C.int {
		return C.chronik_wal_trim(w.c, C.uint64_t(stream), C.uint64_t(first), e)
	})
}

// Truncate deletes the entries after an index, and waits until that is durable. The next entry gets the index last + 1.
func (w *WAL) Truncate(ctx context.Context, stream, last uint64) error {
	err := w.h.do(nil, func(e *C.chronik_error) C.int {
		return C.chronik_wal_truncate(w.c, C.uint64_t(stream), C.uint64_t(last), e)
	})
	if err != nil {
		return err
	}
	return w.Sync(ctx)
}
