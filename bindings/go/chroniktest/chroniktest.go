// Package chroniktest gives a test a real Kafka broker inside its process.
//
//	func TestOrders(t *testing.T) {
//		broker := chroniktest.NewBroker(t)
//		client, err := kgo.NewClient(kgo.SeedBrokers(broker.BootstrapServers))
package chroniktest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	chronik "chronik.example/chronik.git/bindings/go"
)

// Broker is a node that serves Kafka's clients on 127.0.0.1, at a free port. It has the controls of chronik-controls(7).
// With the setting "listeners", [chronik.Node.Address] gives the address for each name.
type Broker struct {
	*chronik.Node
	BootstrapServers  string // host and port, for a Kafka client
	SchemaRegistryURL string // empty if the library has no registry

	dir       string                  // set if Close deletes it
	again     func() (*Broker, error) // starts another broker with the same data
	log       *buffer
	hasFaults *atomic.Bool
	seed      *atomic.Pointer[int64]
	user      *atomic.Pointer[string] // the name of the test that has called Use
}

// NewBroker starts a broker in a new directory, and removes both when the test ends. Each of the settings overrides the
// ones before. Groups form without the initial delay. Kafka's options that Chronik lacks are only logged.
//
// A fault that has never fired fails the test. If the test fails, its output has the broker's log and the seed of chaos.
func NewBroker(t testing.TB, settings ...chronik.Settings) *Broker {
	t.Helper()
	b, err := start(t.TempDir(), settings)
	if err != nil {
		t.Fatal(err)
	}

	t.Cleanup(func() {
		b.verifyFor(t)
		if err := b.Close(); err != nil {
			t.Errorf("the broker's end: %v", err)
		}
		b.explain(t)
	})
	return b
}

// Start starts one broker for a whole run, as in TestMain. Each test calls [Broker.Use], and the run ends with [Broker.Close].
func Start(settings ...chronik.Settings) (*Broker, error) {
	dir, err := os.MkdirTemp("", "chronik-")
	if err != nil {
		return nil, err
	}

	b, err := start(dir, settings)
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	b.dir = dir
	return b, nil
}

// Use resets the broker for this test, and ends the test as [NewBroker] does. It fails the test while a parallel one uses the broker.
func (b *Broker) Use(t testing.TB) {
	t.Helper()
	name, earlier := t.Name(), b.user.Load()
	isFree := earlier == nil || strings.HasPrefix(name+"/", *earlier+"/") // a test may lend it to its subtests
	if !isFree || !b.user.CompareAndSwap(earlier, &name) {
		t.Fatal("another test is using this broker, and a reset would delete its records. Drop t.Parallel, or use NewBroker")
		return
	}
	t.Cleanup(func() { b.user.Store(earlier) })

	b.hasFaults.Store(false)
	b.seed.Store(nil)
	var reset struct{ Warning string }
	if err := b.Control(t.Context(), "reset", Members{"between_tests": true}, &reset); err != nil {
		t.Fatal(err)
	}
	if reset.Warning != "" {
		fmt.Fprintf(os.Stderr, "chronik: WARNING: %s: %s\n", name, reset.Warning)
	}

	t.Cleanup(func() {
		b.verifyFor(t)
		// A test that has failed or was skipped may leave a fault that never fired.
		if err := b.Clear(context.Background()); err != nil && !t.Failed() && !t.Skipped() {
			t.Error(err)
		}
		b.explain(t)
	})
}

// Close stops the broker. After [Start], it also deletes the data.
func (b *Broker) Close() error {
	err := b.Node.Close()
	if b.dir != "" {
		err = errors.Join(err, os.RemoveAll(b.dir))
	}
	return err
}

// Log returns the broker's log so far.
func (b *Broker) Log() string { return b.log.String() }

func defaults() chronik.Settings {
	all := chronik.Settings{"kafka.enable": "true", "kafka.port": "0", "group.initial.rebalance.delay.ms": "0"}

	// Settings apply in sorted order, and this spelling comes first. So the library knows that the others are a test's,
	// and stays on loopback if the test turns the controls off. A test overrides these defaults in any spelling.
	all["--TEST-CONTROLS"] = "auto"

	// The option would lower these to 3. Tests that read the internal topics rely on the usual number.
	all["--offsets-topic-num-partitions"] = "50"
	all["--transaction-state-log-num-partitions"] = "50"
	all["--share-coordinator-state-topic-num-partitions"] = "50"
	return all
}

func start(dir string, settings []chronik.Settings) (*Broker, error) {
	b := &Broker{log: new(buffer), hasFaults: new(atomic.Bool), seed: new(atomic.Pointer[int64]), user: new(atomic.Pointer[string])}
	b.again = func() (*Broker, error) { return start(dir, settings) }
	logger := slog.New(slog.NewTextHandler(b.log, &slog.HandlerOptions{Level: slog.LevelDebug - 4}))
	open := func(registry chronik.Settings) (*chronik.Node, error) {
		all := defaults()
		maps.Copy(all, registry)
		for _, more := range settings {
			maps.Copy(all, more)
		}
		return chronik.Open(context.Background(), dir, &chronik.Options{Settings: all, Logger: logger})
	}

	node, err := open(chronik.Settings{"--schema-registry-port": "0"})
	if errors.Is(err, chronik.EUNSUPPORTED) { // the library may be built without a registry
		node, err = open(nil)
	}
	if err != nil {
		return nil, fmt.Errorf("the broker does not start: %w\n%s", err, b.log)
	}

	b.Node, b.BootstrapServers = node, node.Address("kafka")
	if address := node.Address("registry"); address != "" {
		b.SchemaRegistryURL = "http://" + address
	}
	return b, nil
}

func (b *Broker) verifyFor(t testing.TB) {
	if !b.hasFaults.Load() || t.Failed() || t.Skipped() {
		return
	}

	err := b.Control(context.Background(), "verify", nil, nil)
	if errors.Is(err, chronik.ErrClosed) && b.dir == "" {
		err = b.verifyClosed()
	}
	if err != nil {
		t.Error(err)
	}
}

// verifyClosed starts the node again. Its data has the rules and their counts.
func (b *Broker) verifyClosed() error {
	again, err := b.again()
	if err != nil {
		return err
	}
	return errors.Join(again.Control(context.Background(), "verify", nil, nil), again.Close())
}

func (b *Broker) explain(t testing.TB) {
	if !t.Failed() {
		return
	}

	t.Logf("the broker's log:\n%s", b.log)
	if seed := b.seed.Load(); seed != nil {
		t.Logf("the seed of chaos: %d", *seed)
	}
}

type buffer struct {
	mutex sync.Mutex
	text  strings.Builder
}

func (b *buffer) Write(p []byte) (int, error) {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	return b.text.Write(p)
}

func (b *buffer) String() string {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	return b.text.String()
}
