package chronik

// #include <chronik/admin.h>
import "C"

import (
	"context"
	"encoding/json"
	"time"
	"unsafe"
)

// PreviewDeletion returns a report in JSON: how much a deletion of the topic would remove, and whether it could be undone.
// chronik-undo(7) explains this report and those of the other methods for deleted topics.
func (n *Node) PreviewDeletion(ctx context.Context, topic string) (string, error) {
	var m memory
	defer m.free()
	return n.preview(ctx, &m, m.text(topic), nil)
}

// PreviewExpiry returns a report in JSON: about how much retention would delete now with these values of retention.ms,
// retention.bytes and cleanup.policy.
func (n *Node) PreviewExpiry(ctx context.Context, topic string, settings Settings) (string, error) {
	var m memory
	defer m.free()
	return n.preview(ctx, &m, m.text(topic), m.settings(settings))
}

func (n *Node) preview(ctx context.Context, m *memory, topic *C.char, settings **C.char) (string, error) {
	return textOf(n.h.call(ctx, m, questions, func(q *C.chronik_queue, opaque unsafe.Pointer) C.int {
		return C.chronik_topic_preview(n.c, topic, settings, q, opaque)
	}))
}

// DeletedTopic is a topic that [Node.RestoreTopic] can bring back.
type DeletedTopic struct {
	Topic, ID       string
	User            string // who has deleted it
	Deleted, Until  time.Time
	Partitions      int
	Messages, Bytes int64 // -1 if a partition's leader has not responded
}

// ListDeletedTopics returns the topics that can be restored, the newest deletion first. The node needs the setting undo.ms.
func (n *Node) ListDeletedTopics(ctx context.Context) ([]DeletedTopic, error) {
	text, err := n.DeletedTopics(ctx)
	if err != nil {
		return nil, err
	}

	var report struct{ Topics []json.RawMessage }
	if err := json.Unmarshal([]byte(text), &report); err != nil {
		return nil, err
	}

	topics := make([]DeletedTopic, len(report.Topics))
	for i, raw := range report.Topics {
		row := struct {
			DeletedTopic
			DeletedMs int64 `json:"deleted_ms"`
			UntilMs   int64 `json:"until_ms"`
		}{DeletedTopic: DeletedTopic{Messages: -1, Bytes: -1}}
		if err := json.Unmarshal(raw, &row); err != nil {
			return nil, err
		}
		row.Deleted, row.Until = time.UnixMilli(row.DeletedMs), time.UnixMilli(row.UntilMs)
		topics[i] = row.DeletedTopic
	}
	return topics, nil
}

// DeletedTopics is [Node.ListDeletedTopics] in JSON.
func (n *Node) DeletedTopics(ctx context.Context) (string, error) {
	return textOf(n.h.call(ctx, nil, questions, func(q *C.chronik_queue, opaque unsafe.Pointer) C.int {
		return C.chronik_topic_list_deleted(n.c, q, opaque)
	}))
}

// RestoreOptions are the choices for [Node.RestoreTopic].
type RestoreOptions struct {
	ID       string   // from [Node.ListDeletedTopics]; "" for the newest deletion of the name
	Replace  bool     // delete the topic that has the name now
	DryRun   bool     // change nothing, and only report
	Settings Settings // changed in the same commit

	// AcceptSkips restores though running consumers may hold positions of another topic of the name, and skip records.
	// Without it, such consumers cause [ESUBSCRIBED].
	AcceptSkips bool
}

// RestoreTopic undoes a deletion, and returns a report in JSON. The topic's retention applies at once, and deletes the
// report's "expiring_messages"; a dry run shows that figure first.
func (n *Node) RestoreTopic(ctx context.Context, topic string, options RestoreOptions) (string, error) {
	var m memory
	defer m.free()
	name, id, settings := m.text(topic), m.optional(options.ID), m.settings(options.Settings)
	flags, op := C.unsigned(0), questions
	if options.Replace {
		flags |= C.CHRONIK_RESTORE_REPLACE
	}
	if options.AcceptSkips {
		flags |= C.CHRONIK_RESTORE_ACCEPT_SKIPS
	}
	if options.DryRun {
		flags |= C.CHRONIK_RESTORE_DRY_RUN
	} else {
		op |= changes
	}
	return textOf(n.h.call(ctx, &m, op, func(q *C.chronik_queue, opaque unsafe.Pointer) C.int {
		return C.chronik_topic_restore(n.c, name, id, settings, flags, q, opaque)
	}))
}

// PurgeTopic removes a deleted topic for good. With an empty id, it removes all deleted topics of that name.
func (n *Node) PurgeTopic(ctx context.Context, topic, id string) error {
	var m memory
	defer m.free()
	name, which := m.text(topic), m.optional(id)
	return outcome(n.h.call(ctx, &m, questions|changes, func(q *C.chronik_queue, opaque unsafe.Pointer) C.int {
		return C.chronik_topic_purge(n.c, name, which, q, opaque)
	}))
}

func textOf(e *C.chronik_event, err error) (string, error) {
	defer freeEvent(e)
	return eventText(e), err
}
