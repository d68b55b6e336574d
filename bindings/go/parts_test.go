package chronik_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"runtime"
	"strings"
	"syscall"
	"testing"

	chronik "chronik.example/chronik.git/bindings/go"
)

func TestWAL(t *testing.T) {
	ctx, dir := t.Context(), t.TempDir()
	w := must(chronik.OpenWAL(ctx, dir, nil))
	is(t, errors.Join(w.CreateStream(7), w.CreateStream(8), w.CreateStream(9), w.DeleteStream(8)))
	entries := [][]byte{[]byte("first"), {}, bytes.Repeat([]byte("large"), 1000)}
	for i, entry := range entries {
		equal(t, must(w.Append(ctx, 7, entry)), uint64(i+1))
	}
	is(t, w.Sync(ctx))
	is(t, w.Trim(7, 2))
	is(t, failure(chronik.OpenWAL(ctx, dir, nil)), chronik.EBUSY)
	must(w.OpenLog(ctx, 10))
	runtime.GC() // the dropped log must not keep the directory
	is(t, w.Close())
	is(t, w.Sync(ctx), chronik.ErrClosed)
	must(chronik.FsckWAL(ctx, dir, false))

	w = must(chronik.OpenWAL(ctx, dir, nil))
	defer w.Close()
	first, last, err := w.Range(7)
	equal(t, []any{first, last, err}, []any{uint64(2), uint64(3), nil})
	equal(t, [][]byte{must(w.Read(ctx, 7, 2)), must(w.Read(ctx, 7, 3))}, entries[1:])
	is(t, failure(w.Read(ctx, 7, 1)), chronik.ENOTFOUND)
	equal(t, collect(w.Streams()), []uint64{7, 9, 10})
}

func TestAFullWAL(t *testing.T) {
	ctx, entry := t.Context(), make([]byte, 20_000)
	for _, waits := range []bool{false, true} {
		w := openWAL(t, &chronik.WALOptions{FileBytes: 200_000, BudgetBytes: 1_000_000, WaitForTrim: waits})
		is(t, w.CreateStream(1))
		var err error
		for i := 0; err == nil && i < 100; i++ {
			limited := ctx
			if waits {
				limited = soon(t)
			}
			_, err = w.Append(limited, 1, entry)
		}
		if waits {
			is(t, err, context.DeadlineExceeded)
		} else {
			is(t, err, chronik.EFULL)
		}
		is(t, w.Sync(ctx))
		_, last, _ := w.Range(1)
		is(t, w.Trim(1, last+1))
		equal(t, must(w.Append(ctx, 1, entry)), last+1)
	}
}

func TestLog(t *testing.T) {
	ctx, w := t.Context(), openWAL(t, nil)
	l := must(w.OpenLog(ctx, 1))
	equal(t, must(l.AppendFrom(ctx, 5, 0, numbered(2)...)), int64(0))
	equal(t, must(l.AppendFrom(ctx, 5, 0, numbered(3)...)), int64(2))
	is(t, failure(l.Wait(soon(t), 0)), context.DeadlineExceeded)
	is(t, w.Sync(ctx))
	is(t, l.Trim(ctx, 1))
	equal(t, must(l.FindOffset(ctx, chronik.OffsetStart)), int64(1))
	equal(t, values(l.UntilEnd(ctx, chronik.OffsetStart)), "12")
	equal(t, values(l.UntilEnd(ctx, chronik.OffsetEnd)), "")
	_, _, err := l.Read(ctx, 9, 100)
	is(t, err, chronik.EOFFSETRANGE)

	offsets := make(chan int64)
	following := background(func() (err error) {
		for r, failed := range l.All(ctx, 3) {
			if err = failed; err == nil {
				offsets <- r.Offset
			}
		}
		return err
	})
	must(l.Append(ctx, chronik.Record{}))
	is(t, w.Sync(ctx))
	equal(t, <-offsets, int64(3))
	is(t, w.Close())
	is(t, <-following, chronik.ErrClosed)
}

func TestALogsEndIsFixed(t *testing.T) {
	ctx, w := t.Context(), openWAL(t, nil)
	l, count := must(w.OpenLog(ctx, 1)), 0
	for range 3 { // more than one read's bytes
		must(l.Append(ctx, chronik.Record{Value: make([]byte, 700_000)}))
	}
	is(t, w.Sync(ctx))
	for _, err := range l.UntilEnd(ctx, chronik.OffsetStart) {
		is(t, errors.Join(err, failure(l.Append(ctx, chronik.Record{})), w.Sync(ctx)))
		count++
		equal(t, count <= 3, true)
	}
	records, next, err := l.Read(ctx, 0, math.MaxInt)
	equal(t, []any{count, len(records), next, err}, []any{3, 6, int64(6), nil})
	is(t, lastError(l.UntilEnd(ctx, 7), func() {}), chronik.EOFFSETRANGE)
	is(t, lastError(l.UntilEnd(ctx, 0), func() { l.Close() }), chronik.ErrClosed)
	is(t, lastError(l.UntilEnd(ctx, 0), func() {}), chronik.ErrClosed)
}

func TestErrorsMatchThoseOfTheSystem(t *testing.T) {
	ctx, s := t.Context(), must(chronik.NewStore(newShelf()))
	is(t, failure(s.Size(ctx, "k")), fs.ErrNotExist)
	is(t, s.Put(ctx, "k", nil, true))
	is(t, s.Put(ctx, "k", nil, true), fs.ErrExist)
	is(t, &chronik.Error{Code: chronik.ENOSPC}, syscall.ENOSPC)
	equal(t, errors.Is(chronik.EIO, fs.ErrNotExist), false)
}

func TestStores(t *testing.T) {
	ctx := t.Context()
	for _, s := range []*chronik.Store{must(chronik.OpenStore(ctx, t.TempDir(), nil)), must(chronik.NewStore(newShelf()))} {
		for _, key := range []string{"a/1", "a/2", "a/3", "b"} {
			is(t, s.Put(ctx, key, []byte("value of "+key), true))
		}
		is(t, s.Put(ctx, "b", nil, true), chronik.EEXIST)
		is(t, s.Put(ctx, "b", nil, false))
		is(t, s.Put(ctx, "../b", nil, false), chronik.EINVAL)
		equal(t, must(s.Size(ctx, "b")), int64(0))
		equal(t, string(must(s.Get(ctx, "a/2", 6, 1<<60))), "of a/2")
		equal(t, string(must(s.Get(ctx, "a/2", 0, 5))), "value")
		listed := collect(s.List(ctx, "a/"))
		equal(t, []any{len(listed), listed[2].Key, listed[2].Size}, []any{3, "a/3", int64(12)})
		is(t, s.Remove(ctx, "b"))
		is(t, failure(s.Get(ctx, "b", 0, 1)), chronik.ENOTFOUND)

		w := openWAL(t, nil)
		l := must(w.OpenLog(ctx, 1))
		is(t, l.SetStore(ctx, s, "logs"))
		must(l.Append(ctx, numbered(3)...))
		is(t, w.Sync(ctx))
		is(t, l.Archive(ctx, chronik.OffsetEnd))
		equal(t, len(collect(s.List(ctx, "logs/1/"))) > 0, true)
		is(t, s.Close())
		equal(t, values(l.UntilEnd(ctx, 0)), "012")
		is(t, s.Remove(ctx, "b"), chronik.ErrClosed)
	}
	equal(t, len(must(chronik.CheckStore(ctx, t.TempDir(), nil))) > 0, true)
	is(t, failure(chronik.Backups(ctx, t.TempDir(), nil, true)), chronik.ENOTFOUND)
}

func TestALongListing(t *testing.T) {
	backend := &pages{newShelf()}
	equal(t, len(collect(must(chronik.NewStore(backend)).List(t.Context(), ""))), 2500)
}

// pages lists 2,500 objects.
type pages struct{ *shelf }

func (pages) List(_, after string) (page []chronik.Object, err error) {
	for i := range 2500 {
		if key := fmt.Sprintf("%04d", i); key > after {
			page = append(page, chronik.Object{Key: key})
		}
	}
	return page, nil
}

func TestANodeUsesABackend(t *testing.T) {
	skipIfShared(t, "chronik_node_store_set")
	backend, o := newShelf(), options(nil)
	o.Store = must(chronik.NewStore(backend))
	n := must(chronik.Open(t.Context(), t.TempDir(), o))
	defer n.Close()
	is(t, o.Store.Close())
	must(n.Produce(t.Context(), "t", chronik.AnyPartition, numbered(1)...))
	is(t, n.Shutdown(t.Context()))
	equal(t, len(must(backend.List("", ""))) > 0, true)
}

// broken is a backend with a fault in each method.
type broken struct{ before func() }

func (b broken) Put(string, []byte, bool) error { b.before(); panic(strings.Repeat("ä", 300)) }
func (broken) Remove(string) error              { runtime.Goexit(); return nil }

func (broken) Get(string, int64, int64) ([]byte, int64, error) { return make([]byte, 9), 9, nil }
func (broken) List(string, string) ([]chronik.Object, error) {
	return []chronik.Object{{Key: "always"}}, nil
}

func TestABrokenBackend(t *testing.T) {
	ctx, release := t.Context(), make(chan struct{})
	cancelled, cancel := context.WithCancel(ctx)
	s := must(chronik.NewStore(broken{func() { cancel(); <-release }}))
	defer s.Close()
	err := s.Put(cancelled, "k", nil, false)
	close(release)
	is(t, err, context.Canceled, chronik.ErrUncertain)
	err = s.Put(ctx, "k", nil, false)
	is(t, err, chronik.EIO)
	equal(t, strings.Contains(err.Error(), "panicked") && strings.HasSuffix(err.Error(), "ä"), true)
	is(t, s.Remove(ctx, "k"), chronik.EIO)
	is(t, failure(s.Get(ctx, "k", 0, 1)), chronik.EIO)
	for _, err := range s.List(ctx, "") {
		is(t, err, chronik.EIO)
	}
}

func TestMachine(t *testing.T) {
	skipIfShared(t, "chronik_machine_new")
	ctx, n := t.Context(), open(t, nil)
	var state, later text
	m := must(n.NewMachine("m", &state, nil))
	equal(t, []int64{must(m.Propose(ctx, []byte("a"))), must(m.ProposeAt(ctx, 1, []byte("b")))}, []int64{0, 1})
	end, err := m.ProposeAt(ctx, 1, []byte("x"))
	is(t, err, chronik.ECONFLICT)
	equal(t, []any{end, state.String()}, []any{int64(2), "ab"})
	is(t, m.Snapshot(ctx, 2, []byte("AB")))
	is(t, m.Snapshot(ctx, 2, []byte("AB")), chronik.EEXIST)
	must(m.Propose(ctx, []byte("c")))
	is(t, m.SetMembers(ctx, 99), chronik.EINVALIDASSIGNMENT)
	eventually(t, func() bool { leader, _ := m.Leader(); return leader >= 0 })
	is(t, m.Close())
	<-m.Done()
	is(t, m.Err(), chronik.ErrClosed)

	m = must(n.NewMachine("m", &later, nil))
	equal(t, []any{must(m.Read(ctx)), later.String()}, []any{int64(3), "ABc"})
	is(t, n.DeleteTopic(ctx, "__raft.m"))
	<-m.Done()
	is(t, failure(m.Read(ctx)), chronik.EUNKNOWNTOPIC)
}

func TestASlowOrFailingState(t *testing.T) {
	skipIfShared(t, "chronik_machine_new")
	ctx, n := t.Context(), open(t, nil)
	entered, fault := make(chan struct{}), make(chan error)
	m := must(n.NewMachine("m", &text{before: func(string) error { entered <- struct{}{}; return <-fault }}, nil))
	cancelled, cancel := context.WithCancel(ctx)
	proposal := background(func() error { return failure(m.Propose(cancelled, []byte("a"))) })
	<-entered
	cancel()
	is(t, <-proposal, context.Canceled, chronik.ErrUncertain)
	is(t, failure(m.Propose(cancelled, []byte("b"))), context.Canceled)
	must(n.Stats(ctx)) // a slow state delays no other call
	read := background(func() error { return failure(m.Read(ctx)) })
	cause := errors.New("the disk is gone")
	fault <- cause
	is(t, <-read, cause)
	<-m.Done()
	is(t, m.Err(), cause)
}

func TestAPanicOrGoexitEndsTheMachine(t *testing.T) {
	skipIfShared(t, "chronik_machine_new")
	n := open(t, nil)
	for word, fail := range map[string]func(){"goroutine": runtime.Goexit, "broken": func() { panic("broken") }} {
		m := must(n.NewMachine(word, &text{before: func(string) error { fail(); return nil }}, nil))
		is(t, failure(m.Propose(t.Context(), nil)), chronik.ECANCELED, chronik.ErrUncertain)
		<-m.Done()
		equal(t, strings.HasSuffix(m.Err().Error(), word), true)
	}
}

func TestAStateClosesItsNode(t *testing.T) {
	skipIfShared(t, "chronik_machine_new")
	n := open(t, nil)
	m := must(n.NewMachine("m", &text{before: func(string) error { return n.Close() }}, nil))
	is(t, failure(m.Propose(t.Context(), nil)), chronik.ErrClosed, chronik.ErrUncertain)
	<-m.Done()
}
