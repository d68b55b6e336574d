//! Copies of a running node.
use crate::event::RawEvent;
use crate::text::Text;
use crate::{Call, Node, Result, c};
use std::path::Path;

impl Node {
    /// Copies the data into a new directory, while the node goes on. A node that opens it has all that was acknowledged before the call.
    ///
    /// The directory is whole or missing. `Exists`: the path is taken. `Unsupported`: the node is in a cluster, or has an object store.
    /// chronik_admin.h(3) has the other errors.
    pub fn backup(&self, path: impl AsRef<Path>) -> Result<()> {
        self.backup_async(path).wait()
    }

    /// Starts [`backup`](Self::backup). A dropped call goes on until the node is closed.
    pub fn backup_async(&self, path: impl AsRef<Path>) -> Call<()> {
        self.call(RawEvent::done, Text::path(path.as_ref()), |path, node, queue, opaque| unsafe {
            c::chronik_node_backup(node, path.ptr(), queue, opaque)
        })
    }
}
