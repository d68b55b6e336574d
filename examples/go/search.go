package chronik

// #include <chronik/admin.h>
import "C"

import "unsafe"

// Found is the answer to a search.
type Found struct {
	Hits  []Record
	Total int64
	Exact bool   // false: more than Total records may match
	JSON  string // the answer of _search, with scores and aggregations
}

// Search finds records by words, or by the body of _search. Topics are names and patterns with commas; "*" means all.
// If a partition cannot be searched, it returns the other partitions' hits and an error.
func (n *Node) Search(topics, query string) (Found, error) {
	var m memory
	defer m.free()
	var err C.chronik_error
	var e *C.chronik_event
	if err := check(C.chronik_search_sync(n.node, m.text(topics), m.text(query), &err, &e), &err); err != nil {
		return Found{}, err
	}
	found := Found{Total: int64(C.chronik_event_a(e)), Exact: C.chronik_event_b(e) == 1, JSON: C.GoString(C.chronik_event_text(e))}
	r := C.chronik_record{size: C.size_t(unsafe.Sizeof(C.chronik_record{}))}
	code := C.chronik_event_record(e, &r)
	for ; code == 1; code = C.chronik_event_record(e, &r) {
		found.Hits = append(found.Hits, recordOf(e, &r))
	}
	if _, _, missing := take(e); missing != nil {
		return found, missing
	}
	return found, check(code, &err)
}
