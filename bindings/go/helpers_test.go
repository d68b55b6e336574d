package chronik_test

import (
	"context"
	"errors"
	"io/fs"
	"iter"
	"log/slog"
	"maps"
	"os"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	chronik "chronik.example/chronik.git/bindings/go"
)

// must is for steps that prepare a test.
func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func equal(t *testing.T, found, wanted any) {
	t.Helper()
	if !reflect.DeepEqual(found, wanted) {
		t.Fatalf("found %#v, wanted %#v", found, wanted)
	}
}

// is wants the error to match all targets, and ErrUncertain only if that is among them. Without any, it wants none.
func is(t *testing.T, err error, targets ...error) {
	t.Helper()
	var typed *chronik.Error
	matches := errors.As(err, &typed) && errors.Is(err, chronik.ErrUncertain) == slices.Contains(targets, chronik.ErrUncertain)
	for _, target := range targets {
		matches = matches && errors.Is(err, target)
	}
	if (len(targets) == 0 && err != nil) || (len(targets) > 0 && !matches) {
		t.Fatalf("found %v, wanted %v", err, targets)
	}
}

func failure[T any](_ T, err error) error { return err }

// shared makes every node a shared one, unless it names that option itself.
var shared = os.Getenv("CNK_TEST_SHARED") != ""

// plain is for the steps of a test that a shared node lacks, such as machines.
var plain = chronik.Settings{"shared": "false"}

func skipIfShared(t *testing.T, refused string) {
	if shared {
		t.Skip("plain only:", refused, "is refused")
	}
}

func options(settings chronik.Settings) *chronik.Options {
	all := chronik.Settings{"group.initial.rebalance.delay.ms": "0", "shared": strconv.FormatBool(shared)}
	maps.Copy(all, settings)
	return &chronik.Options{Settings: all, Logger: slog.New(slog.DiscardHandler)}
}

func open(t *testing.T, settings chronik.Settings) *chronik.Node {
	n := must(chronik.Open(t.Context(), t.TempDir(), options(settings)))
	t.Cleanup(func() { is(t, n.Close()) })
	return n
}

func openWAL(t *testing.T, options *chronik.WALOptions) *chronik.WAL {
	w := must(chronik.OpenWAL(t.Context(), t.TempDir(), options))
	t.Cleanup(func() { is(t, w.Close()) })
	return w
}

// numbered returns records whose values count from 0.
func numbered(count int) []chronik.Record {
	records := make([]chronik.Record, count)
	for i := range records {
		records[i].Value = strconv.AppendInt(nil, int64(i), 10)
	}
	return records
}

func subscribe(n *chronik.Node, group, topic string) *chronik.Consumer {
	c := must(n.NewConsumer(&chronik.ConsumerOptions{Group: group}))
	return must(c, c.Subscribe(topic, chronik.AnyPartition, chronik.OffsetStart))
}

func collect[T any](all iter.Seq2[T, error]) (list []T) {
	for value, err := range all {
		list = append(list, must(value, err))
	}
	return list
}

// lastError runs a loop with a body, and returns its error.
func lastError[T any](all iter.Seq2[T, error], body func()) (err error) {
	for _, err = range all {
		body()
	}
	return err
}

func values(all iter.Seq2[chronik.Record, error]) (text string) {
	for _, r := range collect(all) {
		text += string(r.Value)
	}
	return text
}

func soon(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Millisecond)
	t.Cleanup(cancel)
	return ctx
}

func ended(t *testing.T) context.Context {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	return ctx
}

func eventually(t *testing.T, holds func() bool) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); !holds(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("the condition has not come true in a minute")
		}
	}
}

func background(f func() error) <-chan error {
	result := make(chan error, 1)
	go func() { result <- f() }()
	return result
}

// text is a state that joins its commands. It is also a writer that goroutines may share.
type text struct {
	mutex  sync.Mutex
	joined string
	before func(command string) error
}

func (s *text) Apply(_ int64, command []byte) error {
	if s.before != nil {
		if err := s.before(string(command)); err != nil {
			return err
		}
	}
	return failure(s.Write(command))
}

func (s *text) Restore(_ int64, snapshot []byte) error {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	s.joined = string(snapshot)
	return nil
}

func (s *text) Write(p []byte) (int, error) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	s.joined += string(p)
	return len(p), nil
}

func (s *text) String() string {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	return s.joined
}

// shelf is a backend in memory. It lists two objects at a time.
type shelf struct {
	mutex   sync.Mutex
	objects map[string][]byte
}

func newShelf() *shelf { return &shelf{objects: map[string][]byte{}} }

func (s *shelf) Put(key string, data []byte, onlyNew bool) error {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if _, found := s.objects[key]; found && onlyNew {
		return fs.ErrExist
	}
	s.objects[key] = data
	return nil
}

func (s *shelf) Get(key string, pos, length int64) ([]byte, int64, error) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	data, found := s.objects[key]
	if !found {
		return nil, 0, chronik.ENOTFOUND
	}
	size := int64(len(data))
	return data[min(pos, size):min(pos+length, size)], size, nil
}

func (s *shelf) List(prefix, after string) (page []chronik.Object, err error) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	for _, key := range slices.Sorted(maps.Keys(s.objects)) {
		if strings.HasPrefix(key, prefix) && key > after && len(page) < 2 {
			page = append(page, chronik.Object{Key: key, Size: int64(len(s.objects[key])), Time: time.Now()})
		}
	}
	return page, nil
}

func (s *shelf) Remove(key string) error {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	delete(s.objects, key)
	return nil
}
