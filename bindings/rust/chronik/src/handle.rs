//! A pointer of the library that any thread may use or close.
//!
//! The crate's safety rests on three rules:
//!  - A handle's pointer is used only inside `Handle::with`, so it cannot be freed meanwhile. No use waits for the program.
//!  - C allows its objects to be freed in any order, and copies the arguments of a call. So nothing depends on a destructor.
//!  - A forked child takes no lock, since the thread that held it is gone there.
use crate::{Error, ErrorKind, Result};
use std::cell::Cell;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Mutex, MutexGuard, PoisonError, RwLock};
use std::{mem, process, thread};

/// The process that made an object.
#[derive(Clone, Copy, PartialEq)]
pub(crate) struct Process(u32);

impl Process {
    pub fn current() -> Self {
        Self(process::id())
    }

    pub fn is_forked(self) -> bool {
        self != Self::current()
    }

    pub fn check(self) -> Result<()> {
        if self.is_forked() {
            return Err(Error::new(
                ErrorKind::Forked,
                "this belongs to the parent process. In the child, open another directory, or a shared one again",
            ));
        }
        Ok(())
    }
}

/// The program's code that runs on this thread while the library waits for it.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Callback {
    Store,
    Machine,
    /// An executor may run a task in its waker, and so on a machine's thread.
    MachineWaker,
}

thread_local!(static RUNNING: Cell<Option<Callback>> = const { Cell::new(None) });

impl Callback {
    pub fn run<R>(self, code: impl FnOnce() -> R) -> R {
        struct Restore(Option<Callback>);
        impl Drop for Restore {
            fn drop(&mut self) {
                RUNNING.set(self.0);
            }
        }
        let _restore = Restore(RUNNING.replace(Some(self)));
        code()
    }

    pub fn is_running(self) -> bool {
        RUNNING.get() == Some(self)
    }

    /// Refuses a call that would wait for the callback that makes it.
    pub fn refuse(self) -> Result<()> {
        match self {
            _ if !self.is_running() => Ok(()),
            Self::Store => Err(Error::invalid("an ObjectStore cannot call a node, a log or a WAL, which may be waiting for it")),
            Self::Machine => Err(Error::invalid("code that holds a machine's state cannot call a machine. Make the call afterwards")),
            Self::MachineWaker => Err(Error::invalid("a task that runs on a machine's thread cannot block for a machine. Await the call")),
        }
    }
}

/// Runs the program's code, and turns its panic into an error.
pub(crate) fn catch<R>(name: &str, code: impl FnOnce() -> R) -> Result<R> {
    catch_unwind(AssertUnwindSafe(code)).map_err(|panic| {
        let message = panic.downcast_ref::<&str>().copied().or(panic.downcast_ref::<String>().map(String::as_str));
        let error = Error::new(ErrorKind::Internal, format!("{name} has panicked: {}", message.unwrap_or("no message")));
        // A payload's destructor may panic, too.
        mem::forget(catch_unwind(AssertUnwindSafe(|| drop(panic))));
        error
    })
}

pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Owns a pointer, and frees it when it is dropped.
struct Owned<T>(*mut T, unsafe extern "C" fn(*mut T));

// SAFETY: the headers allow any thread to use these objects, and to free them once nothing else uses them.
unsafe impl<T> Send for Owned<T> {}
unsafe impl<T> Sync for Owned<T> {}

impl<T> Drop for Owned<T> {
    fn drop(&mut self) {
        unsafe { self.1(self.0) }
    }
}

pub(crate) struct Handle<T: 'static> {
    name: &'static str,
    pub process: Process,
    pointer: RwLock<Option<Owned<T>>>,
}

impl<T> Handle<T> {
    /// # Safety
    /// `pointer` is a new object that any thread may use, and `free` frees it.
    pub unsafe fn new(name: &'static str, pointer: *mut T, free: unsafe extern "C" fn(*mut T)) -> Self {
        Self { name, process: Process::current(), pointer: RwLock::new(Some(Owned(pointer, free))) }
    }

    pub fn check(&self) -> Result<()> {
        self.process.check()?;
        Callback::Store.refuse()
    }

    pub fn with<R>(&self, function: impl FnOnce(*mut T) -> Result<R>) -> Result<R> {
        self.check()?;
        match &*self.pointer.read().unwrap_or_else(PoisonError::into_inner) {
            Some(owned) => function(owned.0),
            None => Err(Error::new(ErrorKind::Shutdown, format!("the {} is closed", self.name))),
        }
    }

    /// Waits for the uses under way, and returns when the object is freed, by this thread or another.
    pub fn close(&self) -> Result<()> {
        self.check()?;
        *self.pointer.write().unwrap_or_else(PoisonError::into_inner) = None;
        Ok(())
    }

    /// As `close`, but `close` frees the object, and gives the result.
    pub fn close_with(&self, close: impl FnOnce(*mut T) -> Result<()>) -> Result<()> {
        self.check()?;
        let mut pointer = self.pointer.write().unwrap_or_else(PoisonError::into_inner);
        pointer.take().map_or(Ok(()), |owned| close(mem::ManuallyDrop::new(owned).0))
    }
}

impl<T> Drop for Handle<T> {
    /// A store may drop the last reference to its own node, whose end waits for the store.
    fn drop(&mut self) {
        if Callback::Store.is_running() && !self.process.is_forked() {
            let owned = mem::ManuallyDrop::new(self.pointer.get_mut().unwrap_or_else(PoisonError::into_inner).take());
            let _ = thread::Builder::new().spawn(move || drop(mem::ManuallyDrop::into_inner(owned)));
        }
    }
}
