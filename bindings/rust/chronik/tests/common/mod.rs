//! What the tests share: executors made by hand, a store in memory, a state, and fork.
use chronik::{Body, Error, ErrorKind, Object, ObjectStore, Result, State};
use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::{Pin, pin};
use std::sync::{Arc, Mutex, mpsc};
use std::task::{Context, Poll, Wake, Waker};
use std::thread::{self, Thread};

/// With `CNK_TEST_SHARED`, every node is a shared one.
pub fn is_shared() -> bool {
    std::env::var_os("CNK_TEST_SHARED").is_some_and(|value| !value.is_empty())
}

pub fn builder(dir: impl AsRef<std::path::Path>) -> chronik::Builder {
    chronik::Node::builder(dir).option("shared", is_shared())
}

struct Unpark(Thread);

impl Wake for Unpark {
    fn wake(self: Arc<Self>) {
        self.0.unpark();
    }
}

pub fn block_on<F: Future>(future: F) -> F::Output {
    let (mut future, waker) = (pin!(future), Waker::from(Arc::new(Unpark(thread::current()))));
    loop {
        match future.as_mut().poll(&mut Context::from_waker(&waker)) {
            Poll::Ready(output) => return output,
            Poll::Pending => thread::park(),
        }
    }
}

pub fn poll_once<F: Future + ?Sized>(future: Pin<&mut F>) -> Poll<F::Output> {
    future.poll(&mut Context::from_waker(Waker::noop()))
}

struct InPlace(Mutex<Option<Pin<Box<dyn Future<Output = ()> + Send>>>>);

impl Wake for InPlace {
    fn wake(self: Arc<Self>) {
        let mut task = self.0.lock().unwrap();
        let waker = Waker::from(self.clone());
        task.take_if(|future| future.as_mut().poll(&mut Context::from_waker(&waker)).is_ready());
    }
}

/// Runs the future on whichever thread wakes it.
pub fn run_in_wakers<T: Send + 'static>(future: impl Future<Output = T> + Send + 'static) -> T {
    let (sender, receiver) = mpsc::channel();
    Arc::new(InPlace(Mutex::new(Some(Box::pin(async move { sender.send(future.await).unwrap() }))))).wake();
    receiver.recv().unwrap()
}

pub fn kind<T>(result: Result<T>) -> Option<ErrorKind> {
    result.err().map(|error| error.kind())
}

/// Runs the code in a forked child, and fails if it panics or crashes there.
pub fn in_child(code: impl FnOnce()) {
    unsafe extern "C" {
        fn fork() -> i32;
        fn waitpid(pid: i32, status: *mut i32, options: i32) -> i32;
        safe fn alarm(seconds: u32) -> u32;
        safe fn _exit(code: i32) -> !;
    }
    let (pid, mut status) = (unsafe { fork() }, -1);
    if pid == 0 {
        alarm(100);
        _exit(catch_unwind(AssertUnwindSafe(code)).is_err().into());
    }
    assert!(pid > 0 && unsafe { waitpid(pid, &mut status, 0) } == pid);
    assert_eq!(status, 0, "the child has failed");
}

/// It panics at each key that has the word "panic".
#[derive(Clone, Default)]
pub struct Memory(pub Arc<Mutex<BTreeMap<String, Vec<u8>>>>);

impl ObjectStore for Memory {
    fn put(&self, key: &str, body: &Body<'_>, only_new: bool) -> Result<()> {
        refuse_panic(key);
        let mut objects = self.0.lock().unwrap();
        if only_new && objects.contains_key(key) {
            return Err(Error::new(ErrorKind::Exists, "ä".repeat(200)));
        }
        objects.insert(key.into(), body.to_vec()?);
        Ok(())
    }

    fn get(&self, key: &str, position: u64, buffer: &mut [u8]) -> Result<(usize, u64)> {
        refuse_panic(key);
        let objects = self.0.lock().unwrap();
        let object = objects.get(key).ok_or_else(|| Error::new(ErrorKind::NotFound, key))?;
        let rest = object.get(position as usize..).unwrap_or_default();
        let count = rest.len().min(buffer.len());
        buffer[..count].copy_from_slice(&rest[..count]);
        Ok((count, object.len() as u64))
    }

    fn list(&self, prefix: &str, after: Option<&str>, each: &mut dyn FnMut(Object) -> ControlFlow<()>) -> Result<()> {
        refuse_panic(prefix);
        let objects: Vec<_> =
            self.0.lock().unwrap().iter().map(|(key, data)| Object { key: key.clone(), length: data.len() as u64, time_ms: 1 }).collect();
        let _ = objects.into_iter().filter(|object| object.key.starts_with(prefix) && Some(&*object.key) > after).try_for_each(each);
        Ok(())
    }

    fn remove(&self, key: &str) -> Result<()> {
        refuse_panic(key);
        self.0.lock().unwrap().remove(key);
        Ok(())
    }
}

/// The commands in a row. It panics at the command "panic".
#[derive(Default)]
pub struct Joined(pub Vec<u8>);

impl State for Joined {
    fn apply(&mut self, _: i64, command: &[u8]) {
        refuse_panic(&String::from_utf8_lossy(command));
        self.0.extend(command);
    }

    fn snapshot(&self) -> Vec<u8> {
        self.0.clone()
    }

    fn restore(&mut self, _: i64, snapshot: &[u8]) -> Result<()> {
        self.0 = snapshot.into();
        Ok(())
    }
}

/// It unwinds without the panic hook's output.
fn refuse_panic(text: &str) {
    if text.contains("panic") {
        std::panic::resume_unwind(Box::new("as asked"));
    }
}
