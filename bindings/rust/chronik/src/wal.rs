//! The write-ahead log alone.
//!
//! The library never waits for room here, since a close could not end that wait. The crate waits for the library's event instead.
use crate::call::{block_on, with_room};
use crate::error::{checked, output};
use crate::event::RawEvent;
use crate::handle::{Handle, lock};
use crate::log::OpenLog;
use crate::text::{Text, with_lines};
use crate::{Call, Error, ErrorKind, Result, c};
use std::sync::{Arc, Mutex, Weak};
use std::{fmt, ops::Range, path::Path, ptr, time::Duration};

/// A durable log of many streams, without a broker. One sync makes the entries of all streams durable.
///
/// Dropping it syncs and closes it, once its [`Log`](crate::Log)s are closed or dropped too. Reads block for the disk.
///
/// ```
/// # let dir = chronik::testing::TempDir::new()?;
/// let wal = chronik::Wal::open(&dir, &Default::default())?;
/// wal.create_stream(7)?;
/// let index = wal.append(7, b"hello")?;
/// wal.sync()?;
/// assert_eq!(wal.read(7, index)?, b"hello");
/// # Ok::<(), chronik::Error>(())
/// ```
pub struct Wal {
    pub(crate) handle: Arc<Handle<c::chronik_wal>>,
    pub(crate) logs: Mutex<Vec<Weak<OpenLog>>>,
}

/// The options of a [`Wal`]. Change the fields of `WalOptions::default()`.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct WalOptions {
    /// The size at which a file is sealed, from 100 KB to 1 GiB. The default is 250 MB.
    pub file_bytes: u64,
    /// The size of all files together, at least that of four. The default is 1 GiB.
    pub budget_bytes: u64,
    /// The least time between two syncs under many small writers. The default is 500 µs.
    pub linger: Duration,
    /// When the budget is spent, an append waits for another thread's trim. By default it fails with `Full`.
    pub wait_for_trim: bool,
}

impl Default for WalOptions {
    fn default() -> Self {
        let c::chronik_wal_options { file_bytes, budget_bytes, linger_us, .. } = c::CHRONIK_WAL_OPTIONS_INIT;
        Self { file_bytes, budget_bytes, linger: Duration::from_micros(linger_us.into()), wait_for_trim: false }
    }
}

impl Wal {
    /// Opens a directory, which is made if it is missing, and recovers its entries. `Busy`: it is open. `Corrupt`: see [`fsck`](Self::fsck).
    pub fn open(dir: impl AsRef<Path>, options: &WalOptions) -> Result<Self> {
        let &WalOptions { file_bytes, budget_bytes, linger, wait_for_trim } = options;
        let linger_us = linger.as_micros().try_into().map_err(|_| Error::invalid(format!("a linger of {linger:?} is too long")))?;
        let flags = c::CHRONIK_WAL_NO_WAIT | if wait_for_trim { c::CHRONIK_WAL_WAIT_FOR_TRIM } else { c::CHRONIK_WAL_SAY_FULL };
        let options = c::chronik_wal_options { file_bytes, budget_bytes, linger_us, flags, ..c::CHRONIK_WAL_OPTIONS_INIT };
        let dir = Text::path(dir.as_ref())?;
        let wal = output(ptr::null_mut(), |error, wal| unsafe { c::chronik_wal_open(dir.ptr(), &options, error, wal) })?;
        Ok(Self { handle: Arc::new(unsafe { Handle::new("WAL", wal, c::chronik_wal_close) }), logs: Mutex::default() })
    }

    /// Makes an empty stream. Its id is the program's choice, above 0. `Exists`: the id is in use, or has been.
    pub fn create_stream(&self, stream: u64) -> Result<()> {
        self.handle.with(|wal| checked(|error| unsafe { c::chronik_wal_stream_create(wal, stream, error) })).map(drop)
    }

    /// Deletes a stream with all its entries, or a closed log.
    pub fn delete_stream(&self, stream: u64) -> Result<()> {
        self.handle.with(|wal| checked(|error| unsafe { c::chronik_wal_stream_delete(wal, stream, error) })).map(drop)
    }

    /// Returns the ids of all streams, those of logs included, in their order.
    pub fn streams(&self) -> Result<Vec<u64>> {
        let mut streams = Vec::new();
        loop {
            let after = streams.last().copied().unwrap_or(0);
            match self.handle.with(|wal| output(0, |error, next| unsafe { c::chronik_wal_stream_next(wal, after, error, next) })) {
                Err(error) if error.kind() == ErrorKind::NotFound => return Ok(streams),
                next => streams.push(next?),
            }
        }
    }

    /// Returns the indexes of a stream's entries.
    pub fn range(&self, stream: u64) -> Result<Range<u64>> {
        let (mut first, mut last) = (0, 0);
        self.handle.with(|wal| checked(|error| unsafe { c::chronik_wal_stream_range(wal, stream, error, &mut first, &mut last) }))?;
        Ok(first..last + 1)
    }

    /// Appends an entry, and returns its index. Indexes count from 1. The entry is durable after the next [`sync`](Self::sync).
    ///
    /// The call waits while the disk is behind. `Full`: only a [`trim`](Self::trim) can make room.
    pub fn append(&self, stream: u64, entry: &[u8]) -> Result<u64> {
        block_on(self.append_async(stream, entry))
    }

    /// As [`append`](Self::append). A future that is dropped before its end has appended nothing.
    pub async fn append_async(&self, stream: u64, entry: &[u8]) -> Result<u64> {
        let append = |wal| output(0, |error, index| unsafe { c::chronik_wal_append(wal, stream, entry.as_ptr().cast(), entry.len(), error, index) });
        with_room(|| self.handle.with(append), || room(&self.handle, entry.len())).await
    }

    /// Returns when all earlier appends are durable. `Fenced`: a write has failed, and the WAL takes nothing until it is opened again.
    pub fn sync(&self) -> Result<()> {
        self.handle.with(|wal| checked(|error| unsafe { c::chronik_wal_sync(wal, error) })).map(drop)
    }

    /// Starts [`sync`](Self::sync).
    pub fn sync_async(&self) -> Call<()> {
        Call::new(RawEvent::done, |reply| self.handle.start(reply, |wal, queue, opaque| unsafe { c::chronik_wal_flush(wal, queue, opaque) }))
    }

    /// Reads an entry.
    pub fn read(&self, stream: u64, index: u64) -> Result<Vec<u8>> {
        let mut entry = vec![0u8; 512];
        loop {
            let (buffer, size) = (entry.as_mut_ptr().cast(), entry.len());
            let len = self.handle.with(|wal| output(0, |error, len| unsafe { c::chronik_wal_read(wal, stream, index, buffer, size, error, len) }))?;
            entry.resize(len, 0);
            if len <= size {
                return Ok(entry);
            }
        }
    }

    /// Gives up a stream's durable entries before `first_index`, and frees their space.
    pub fn trim(&self, stream: u64, first_index: u64) -> Result<()> {
        self.handle.with(|wal| checked(|error| unsafe { c::chronik_wal_trim(wal, stream, first_index, error) })).map(drop)
    }

    /// Drops a stream's entries after `last_index`, and returns when that is durable. The next entry gets `last_index + 1`.
    pub fn truncate(&self, stream: u64, last_index: u64) -> Result<()> {
        self.handle.with(|wal| checked(|error| unsafe { c::chronik_wal_truncate(wal, stream, last_index, error) }))?;
        self.sync()
    }

    /// Syncs, closes the WAL with its logs, and gives up the directory. Calls that wait end with an error. Any thread may call it, also twice.
    ///
    /// An error says why the last entries may not be durable.
    pub fn close(&self) -> Result<()> {
        self.handle.check()?;
        let synced = self.sync().or_else(|error| if error.kind() == ErrorKind::Shutdown { Ok(()) } else { Err(error) });
        self.handle.close()?;
        let logs = lock(&self.logs).clone();
        logs.iter().filter_map(Weak::upgrade).try_for_each(|log| log.close())?;
        synced
    }

    /// Checks every checksum of a WAL that is not open, and reports each finding.
    ///
    /// With `repair`, damaged files go to `damaged/`, and their whole entries are written anew. The others are lost.
    pub fn fsck(dir: impl AsRef<Path>, repair: bool, finding: impl FnMut(&str)) -> Result<()> {
        let (dir, flags) = (Text::path(dir.as_ref())?, if repair { c::CHRONIK_WAL_FSCK_CUT } else { 0 });
        with_lines(finding, |line, arg, error| unsafe { c::chronik_wal_fsck(dir.ptr(), flags, line, arg, error) })
    }
}

pub(crate) fn room(wal: &Handle<c::chronik_wal>, len: usize) -> Call<()> {
    Call::new(RawEvent::done, |reply| wal.start(reply, |wal, queue, opaque| unsafe { c::chronik_wal_room(wal, len, queue, opaque) }))
}

impl fmt::Debug for Wal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Wal").finish_non_exhaustive()
    }
}
