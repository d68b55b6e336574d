package chronik

// #include <chronik/admin.h>
import "C"

import (
	"context"
	"unsafe"
)

// Found is the answer to a search.
type Found struct {
	Hits  []Record
	Total int64
	Exact bool   // false: more than Total records may match
	JSON  string // the answer of _search, with scores and aggregations
}

// Search finds records by words, or by a body of _search that begins with "{". Topics are names and patterns with
// commas, and "*" means all. If a partition cannot be searched, it returns the other partitions' hits and an error.
//
// It waits while too many searches do. The library cannot cancel a search, so one that nobody waits for runs to its end.
func (n *Node) Search(ctx context.Context, topics, query string) (Found, error) {
	var m memory
	defer m.free()
	names, words := m.text(topics), m.text(query)
	e, err := n.h.call(ctx, &m, questions, func(q *C.chronik_queue, opaque unsafe.Pointer) C.int {
		return C.chronik_search(n.c, names, words, q, opaque)
	})
	if err != nil {
		return Found{}, err
	}
	found := Found{Total: int64(C.chronik_event_a(e)), Exact: C.chronik_event_b(e) == 1, JSON: eventText(e)}
	for r, more := readRecords(e), true; more; {
		var hit Record
		if more, err = r.next(&hit); more {
			r.locate()
			hit.Topic, hit.Partition = r.topic, r.partition
			found.Hits = append(found.Hits, hit)
		}
	}
	if _, missing := description(e, nil); missing != nil {
		err = missing
	}
	return found, err
}
