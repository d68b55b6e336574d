package chronik

import "testing"

func TestProduceAt(t *testing.T) {
	n := open(t)
	expect(t, n.CreateTopic("t", 1, nil), nil)
	end, err := n.ProduceAt("t", 0, 0, Record{}, Record{})
	expect(t, []any{end, err}, []any{int64(2), nil})
	end, err = n.ProduceAt("t", 0, 0, Record{}, Record{})
	expect(t, []any{end, err.(*Error).Name}, []any{int64(2), "ECONFLICT"})
}

// The first copy is aborted, so its input comes again.
func TestTransactions(t *testing.T) {
	n := open(t)
	n.Produce("in", AnyPartition, Record{Value: []byte("a")}, Record{Value: []byte("b")})
	in, _ := n.Consumer("g", nil)
	expect(t, in.Subscribe("in", 0, Start), nil)
	p, err := n.Producer("copier", in, nil)
	expect(t, err, nil)
	position, err := p.Start()
	expect(t, []any{position, err}, []any{int64(NoPosition), nil})
	commit := func() error { return p.Commit(7) }
	for _, end := range []func() error{p.Abort, commit, commit} {
		record, _ := in.Next(Forever)
		_, err = p.Send("out", AnyPartition, record)
		expect(t, []any{err, end()}, []any{nil, nil})
	}
	position, _ = p.Start()
	rows, _, _ := n.Group("g")
	expect(t, []int64{position, rows[0].Offset}, []int64{7, 2})
	out, _ := n.Consumer("", nil)
	expect(t, out.Subscribe("out", 0, Start), nil)
	copied := ""
	for record, err := out.Next(UntilEnd); err == nil; record, err = out.Next(UntilEnd) {
		copied += string(record.Value)
	}
	expect(t, copied, "ab")
	p.Close()
	expect(t, p.Abort().(*Error).Name, "ESHUTDOWN")
}
