package chronik

// #include <chronik/admin.h>
import "C"

import (
	"context"
	"unsafe"
)

// Backup copies the data into a new directory, while the node goes on. A node that opens it has all that was acknowledged
// before the call. The directory is whole or missing.
//
// An existing path is [EEXIST]; a cluster or an object store is [EUNSUPPORTED]. chronik_admin.h(3) has the other errors.
// A backup whose context has ended goes on until the node is closed.
func (n *Node) Backup(ctx context.Context, path string) error {
	var m memory
	defer m.free()
	name := m.text(path)
	return outcome(n.h.call(ctx, &m, changes, func(q *C.chronik_queue, opaque unsafe.Pointer) C.int {
		return C.chronik_node_backup(n.c, name, q, opaque)
	}))
}
