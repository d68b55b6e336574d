package chronik

// #include <chronik/node.h>
import "C"

import (
	"context"
	"fmt"
	"iter"
	"log/slog"
	"os"
	"slices"
	"sync"
	"time"
)

// EventKind says what has happened to a node.
type EventKind string

// The kinds of events.
const (
	EventProgress EventKind = "progress" // the recovery takes long
	EventReady    EventKind = "ready"    // the node serves
	EventFailed   EventKind = "failed"   // the node could not start
	EventFenced   EventKind = "fenced"   // a write or a sync has failed, so the node takes no writes until it is opened again
	EventStopped  EventKind = "stopped"  // the last event
)

// Event is a change of a node's state.
type Event struct {
	Kind        EventKind
	Text        string
	Err         error // the cause of a failure, or nil
	Done, Total int64 // the bytes of an [EventProgress]
}

// Events yields the node's events since its start, and waits for more. It ends after [EventStopped], or with the
// context. Any number of loops may run. A slow one misses only reports of progress.
func (n *Node) Events(ctx context.Context) iter.Seq[Event] {
	return func(yield func(Event) bool) {
		for seen := 0; n.events != nil; {
			event, ok := n.events.after(ctx, &seen)
			if !ok || !yield(event) || event.Kind == EventStopped {
				return
			}
		}
	}
}

// history keeps a node's events, and passes its log on. Its queue is apart from that of the calls, so that a slow
// logger delays no answer.
type history struct {
	queue   *queue
	logger  *slog.Logger
	started bool

	mutex   sync.Mutex
	events  []numberedEvent
	count   int
	changed chan struct{}
}

type numberedEvent struct {
	Event
	number int
}

func newHistory(logger *slog.Logger) (*history, error) {
	h := &history{logger: logger, changed: make(chan struct{})}
	q, err := newQueue(h.take)
	h.queue = q
	return h, err
}

func (h *history) take(e *C.chronik_event) {
	defer freeEvent(e)
	if C.chronik_event_type(e) == C.CHRONIK_EVENT_LOG {
		if failure := guard("the logger", func() { h.log(e) }); failure != nil {
			fmt.Fprintf(os.Stderr, "%v. It has lost this line: %s\n", failure, eventText(e))
		}
		return
	}
	event := Event{Kind: EventKind(C.GoString(C.chronik_event_name(e))), Text: eventText(e)}
	if err := eventError(e); err != nil {
		event.Err = err
	}
	if event.Kind == EventProgress {
		event.Done, event.Total = int64(C.chronik_event_a(e)), int64(C.chronik_event_b(e))
	}
	h.mutex.Lock()
	defer h.mutex.Unlock()
	h.count++
	h.events = slices.DeleteFunc(h.events, func(old numberedEvent) bool { return old.Kind == event.Kind })
	h.events = append(h.events, numberedEvent{event, h.count})
	close(h.changed)
	h.changed = make(chan struct{})
}

func (h *history) log(e *C.chronik_event) {
	// The library's levels are 0 for errors to 4 for traces, and those of slog are 4 apart.
	logger, level := h.logger, slog.LevelError-4*slog.Level(C.chronik_event_level(e))
	if logger == nil {
		if level < slog.LevelWarn {
			return
		}
		logger = slog.Default().With("source", "chronik")
	}
	if ctx := context.Background(); logger.Enabled(ctx, level) {
		_ = logger.Handler().Handle(ctx, slog.NewRecord(time.UnixMilli(int64(C.chronik_event_time_ms(e))), level, eventText(e), 0))
	}
}

// after waits for the first event behind the number `seen`, and advances that. It returns false if the context ends first.
func (h *history) after(ctx context.Context, seen *int) (Event, bool) {
	for {
		h.mutex.Lock()
		events, changed := slices.Clone(h.events), h.changed
		h.mutex.Unlock()
		for _, e := range events {
			if e.number > *seen {
				*seen = e.number
				return e.Event, true
			}
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return Event{}, false
		}
	}
}

// await returns the first event of one of the kinds.
func (h *history) await(ctx context.Context, kinds ...EventKind) (Event, error) {
	for seen := 0; ; {
		event, ok := h.after(ctx, &seen)
		if !ok {
			return event, interrupted(ctx, false)
		}
		if slices.Contains(kinds, event.Kind) {
			return event, nil
		}
	}
}
