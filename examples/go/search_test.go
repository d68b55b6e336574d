package chronik

import (
	"strings"
	"testing"
	"time"
)

func TestSearch(t *testing.T) {
	n := open(t)
	expect(t, n.CreateTopic("t", 2, nil), nil)
	hit := Record{[]byte("pin"), []byte("\x00\xff"), []Header{{"h", []byte("\xfe")}, {"h", nil}}, time.UnixMilli(time.Now().UnixMilli()), "t", 1, 1}
	_, err := n.Produce("t", 1, Record{Value: []byte("hay")}, hit)
	expect(t, err, nil)
	found, err := n.Search("*", "pin")
	expect(t, []any{found.Hits, found.Total, found.Exact, err}, []any{[]Record{hit}, int64(1), true, nil})
	expect(t, strings.Contains(found.JSON, `"_id":"1-1"`), true)
	_, err = n.Search("none", "pin")
	expect(t, err.(*Error).Name, "EUNKNOWNTOPIC")
}
