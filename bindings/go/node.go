package chronik

// #include <chronik/kafka.h>
// #include <chronik/store.h>
import "C"

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"syscall"
	"time"
	"unsafe"
)

// Settings are options by name, with their values as text. Each function says which names it takes.
type Settings map[string]string

// Options configure a node. The zero value, like nil, gives the defaults.
type Options struct {
	// Settings are the options of chronik.toml(5). A node opens no socket unless they say so: with "kafka.enable"
	// set to "true", it serves Kafka's clients on this machine. To admit other machines, see chronik-security(7).
	// With "shared" set to "true", any number of processes open the directory. That needs chronikd: see chronik-shared(7).
	Settings Settings
	// Logger gets the node's log, down to the setting log.level. Without one, warnings and errors go to [slog.Default].
	// If its handler panics, that line and the panic go to the standard error.
	Logger *slog.Logger
	// Store takes the node's old records. The node holds it by itself, so it may be closed after Open.
	Store *Store
}

// Node is a broker with a data directory of its own.
type Node struct {
	h      *handle
	c      *C.chronik_node
	events *history
}

// Version returns the version of the linked library, such as "0.1.3".
func Version() string { return C.GoString(C.chronik_version()) }

// Open starts a node in a directory, which it makes if it is missing, and waits until the node is ready.
// The error is [EBUSY] if another node has the directory, unless both are shared.
//
// If the context ends first, the node may need a while to give the directory up. This process's next Open waits for that.
func Open(ctx context.Context, dir string, options *Options) (*Node, error) {
	n, err := Start(ctx, dir, options)
	if err != nil {
		return nil, err
	}
	if err := n.WaitReady(ctx); err != nil {
		_ = n.Close()
		return nil, err
	}
	return n, nil
}

// Start is [Open] without the wait. A node of a cluster is not ready until a majority runs.
func Start(ctx context.Context, dir string, options *Options) (*Node, error) {
	var o Options
	if options != nil {
		o = *options
		o.Settings = maps.Clone(o.Settings)
	}
	return blocking(ctx, locks, func() (*Node, error) {
		events, err := newHistory(o.Logger)
		if err != nil {
			return nil, err
		}
		calls, err := newQueue(freeEvent)
		if err != nil {
			events.queue.close()
			return nil, err
		}
		n := &Node{h: newHandle("node", calls), events: events}
		n.h.room = n.room
		if err := n.start(dir, o); err != nil {
			_ = n.Close()
			return nil, err
		}
		return n, nil
	}, (*Node).Close)
}

func (n *Node) start(dir string, o Options) error {
	config, err := newConfig(Settings{"data.dir": dir}, o.Settings)
	if err != nil {
		return err
	}
	defer C.chronik_config_free(config)
	if err := turnListenersOff(config); err != nil {
		return err
	}
	if err := try(func(e *C.chronik_error) C.int { return C.chronik_node_new(config, n.events.queue.c, e, &n.c) }); err != nil {
		return err
	}
	if o.Store != nil {
		if err := o.Store.h.do(nil, func(e *C.chronik_error) C.int { return C.chronik_node_store_set(n.c, o.Store.c, e) }); err != nil {
			return err
		}
	}
	if err := try(func(e *C.chronik_error) C.int { return C.chronik_node_start(n.c, e) }); err != nil {
		return err
	}
	n.events.started = true
	return nil
}

// turnListenersOff spares those that the program has named. A shared directory's server has this default itself, and
// keeps a listener that another program has named.
func turnListenersOff(config *C.chronik_config) error {
	var m memory
	defer m.free()
	shared := strings.ToLower(strings.TrimSpace(C.GoString(C.chronik_config_get(config, m.text("shared")))))
	if shared == "true" || shared == "attach" {
		return nil
	}

	for _, name := range []*C.char{m.text("kafka.enable"), m.text("http.enable")} {
		if C.GoString(C.chronik_config_origin(config, name)) == "default" {
			m.fail(check(C.chronik_config_set(config, name, m.text("false"), nil), nil))
		}
	}
	return m.err
}

func (n *Node) room(op operation) starter {
	bound := C.int(C.CHRONIK_ROOM_CALLS)
	if op.is(produces) {
		bound = C.CHRONIK_ROOM_RECORDS
	} else if op.is(questions) {
		bound = C.CHRONIK_ROOM_ANSWERS
	}
	return func(q *C.chronik_queue, opaque unsafe.Pointer) C.int {
		return C.chronik_node_room(n.c, bound, q, opaque)
	}
}

// newConfig applies each layer over the ones before it. The caller frees the result.
func newConfig(layers ...Settings) (*C.chronik_config, error) {
	var m memory
	defer m.free()
	var config *C.chronik_config
	if err := check(C.chronik_config_new(&config), nil); err != nil {
		return nil, err
	}
	for _, layer := range layers {
		for _, name := range slices.Sorted(maps.Keys(layer)) {
			if option, value := m.text(name), m.text(layer[name]); m.err == nil {
				m.fail(try(func(e *C.chronik_error) C.int { return C.chronik_config_set(config, option, value, e) }))
			}
		}
	}
	if m.err != nil {
		C.chronik_config_free(config)
		return nil, m.err
	}
	return config, nil
}

// WaitReady waits until the node serves, or returns why it never will.
func (n *Node) WaitReady(ctx context.Context) error {
	if err := n.h.use(func() error { return nil }); err != nil {
		return err
	}
	event, err := n.events.await(ctx, EventReady, EventFailed, EventStopped)
	switch {
	case err != nil:
		return err
	case event.Kind == EventReady || event.Err != nil:
		return event.Err
	}
	return n.h.closedError(false)
}

// Shutdown lets the requests under way end, for up to shutdown.timeout.ms or until the context ends. Then it calls Close.
func (n *Node) Shutdown(ctx context.Context) error {
	var err error
	if n.h.use(func() error { C.chronik_node_stop(n.c, -1); return nil }) == nil {
		_, err = n.events.await(ctx, EventStopped)
	}
	if err != nil {
		_ = n.h.use(func() error { C.chronik_node_stop(n.c, 0); return nil })
	}
	if failed := n.Close(); failed != nil {
		return failed
	}
	return err
}

// Close ends all calls at once, and gives up the node's directory. Acknowledged records are never lost. With an object
// store it makes a last backup, within shutdown.timeout.ms. The error is [ESTORAGE] if the store lacks that backup.
// Any other error means that unacknowledged records may not have been synced.
//
// It closes the node's consumers, workers, producers and machines first. Unanswered jobs lose no attempt, except
// during a panic. It waits for the disk, for calls of the node's store, and up to 5 s for the logger.
func (n *Node) Close() error {
	return n.h.close(func() error {
		err := try(func(e *C.chronik_error) C.int { return C.chronik_node_close(n.c, e) })
		n.h.queue.close()
		<-n.h.queue.ended
		n.events.queue.close()
		select {
		case <-n.events.queue.ended:
		case <-time.After(5 * time.Second): // the logger may be the caller
		}
		return err
	})
}

// Address returns the host and port of the listener "kafka", "http" or "metrics", or "" if the node does not listen there.
func (n *Node) Address(listener string) (address string) {
	var m memory
	defer m.free()
	name := m.text(listener)
	_ = n.h.do(&m, func(*C.chronik_error) C.int {
		address = C.GoString(C.chronik_node_address(n.c, name))
		return 0
	})
	return address
}

// Serve answers the Kafka client at a connected socket, such as a [*net.UnixConn], and returns at once.
// The node has a copy of the descriptor, so close conn afterwards. chronik_kafka.h(3) has the settings.
func (n *Node) Serve(conn syscall.Conn, settings Settings) error {
	var m memory
	defer m.free()
	list := m.settings(settings)
	raw, err := conn.SyscallConn()
	if err == nil {
		err = raw.Control(func(fd uintptr) {
			m.fail(n.h.do(&m, func(e *C.chronik_error) C.int {
				own, err := duplicate(int(fd))
				if m.fail(err); err != nil {
					return 0
				}
				return C.chronik_node_serve(n.c, C.int(own), list, e)
			}))
		})
	}
	if err != nil {
		return &Error{Code: EINVAL, Text: "cannot serve the socket: " + err.Error(), Cause: err}
	}
	return m.err
}
