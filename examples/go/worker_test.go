package chronik

import (
	"io"
	"testing"
	"time"
)

func TestWorker(t *testing.T) {
	n := open(t)
	n.Produce("jobs", AnyPartition, Record{}, Record{}, Record{Value: []byte("c")})
	w, err := n.Worker("g", nil, "jobs")
	expect(t, err, nil)
	a, _ := w.Next(Forever)
	expect(t, []any{a.Renew(), a.Accept()}, []any{nil, nil})
	b, _ := w.Next(Forever)
	expect(t, b.Reject(), nil)
	c, _ := w.Next(Forever)
	expect(t, c.Release(time.Millisecond), nil)
	again, _ := w.Next(Forever)
	expect(t, c.Accept().(*Error).Name, "ERECORDSTATE")
	expect(t, []any{string(again.Value), again.Deliveries, again.PassOn("done", again.Record), w.Commit()}, []any{"c", 2, nil, nil})
	_, err = w.Next(UntilEnd)
	expect(t, err, io.EOF)
}
