package chronik_test

import (
	"testing"

	chronik "chronik.example/chronik.git/bindings/go"
)

func TestBackup(t *testing.T) {
	ctx, n, path := t.Context(), open(t, nil), t.TempDir()+"/copy"
	must(n.Produce(ctx, "t", chronik.AnyPartition, numbered(3)...))
	is(t, n.Backup(ctx, path))
	must(n.Produce(ctx, "t", chronik.AnyPartition, numbered(1)...))
	is(t, n.Backup(ctx, path), chronik.EEXIST)

	restored := must(chronik.Open(ctx, path, options(nil)))
	defer restored.Close()
	equal(t, values(subscribe(restored, "", "t").UntilEnd(ctx)), "012")
}
