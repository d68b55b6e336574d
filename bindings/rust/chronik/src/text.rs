//! Texts, settings and times on their way to C and back.
use crate::error::checked;
use crate::{Error, Result, c};
use std::ffi::{CStr, CString, c_char, c_int, c_void};
use std::os::unix::ffi::OsStrExt;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::time::Duration;
use std::{path::Path, ptr, slice};

/// A text for C, or NULL.
pub(crate) struct Text(Option<CString>);

impl Text {
    pub fn new(text: impl AsRef<[u8]>) -> Result<Self> {
        // The message leaves the text out, because it may be a password.
        let refuse =
            |e: std::ffi::NulError| Error::invalid(format!("a text has a NUL at byte {}. Names and options cannot have one", e.nul_position()));
        Ok(Self(Some(CString::new(text.as_ref()).map_err(refuse)?)))
    }

    pub fn optional(text: Option<&str>) -> Result<Self> {
        text.map_or(Ok(Self(None)), Self::new)
    }

    /// A dead letter's reason, in which a NUL is no error.
    pub fn reason(text: &str) -> Self {
        Self(CString::new(text.replace('\0', "\\0")).ok())
    }

    pub fn path(path: &Path) -> Result<Self> {
        Self::new(path.as_os_str().as_bytes())
    }

    pub fn ptr(&self) -> *const c_char {
        self.0.as_ref().map_or(ptr::null(), |text| text.as_ptr())
    }
}

/// Name, value, name, value, …, NULL.
pub(crate) struct Settings {
    pointers: Vec<*const c_char>,
    _texts: Vec<Text>,
}

// SAFETY: the pointers point into `_texts`, which never change.
unsafe impl Send for Settings {}
unsafe impl Sync for Settings {}

impl Settings {
    pub fn new(pairs: &[(&str, &str)]) -> Result<Self> {
        let texts = pairs.iter().flat_map(|(name, value)| [Text::new(name), Text::new(value)]).collect::<Result<Vec<_>>>()?;
        Ok(Self { pointers: texts.iter().map(Text::ptr).chain([ptr::null()]).collect(), _texts: texts })
    }

    pub fn ptr(&self) -> *const *const c_char {
        self.pointers.as_ptr()
    }
}

/// Options of chronik.toml(5).
pub(crate) struct Config(*mut c::chronik_config);

impl Config {
    pub fn new(options: &[(&str, &str)]) -> Result<Self> {
        let mut config = Self(ptr::null_mut());
        checked(|_| unsafe { c::chronik_config_new(&mut config.0) })?;
        options.iter().try_for_each(|(name, value)| config.set(name, Text::new(value)?))?;
        Ok(config)
    }

    pub fn set(&mut self, name: &str, value: Text) -> Result<()> {
        let name = Text::new(name)?;
        checked(|error| unsafe { c::chronik_config_set(self.0, name.ptr(), value.ptr(), error) }).map(drop)
    }

    pub fn ptr(&self) -> *const c::chronik_config {
        self.0
    }
}

impl Drop for Config {
    fn drop(&mut self) {
        unsafe { c::chronik_config_free(self.0) }
    }
}

/// Copies a text. NULL gives an empty one.
///
/// # Safety
/// `text` is NULL, or ends with a NUL.
pub(crate) unsafe fn string(text: *const c_char) -> String {
    if text.is_null() {
        return String::new();
    }
    unsafe { CStr::from_ptr(text) }.to_string_lossy().into_owned()
}

/// # Safety
/// `data` is NULL, or has `len` elements that stay unchanged for `'a`.
#[inline]
pub(crate) unsafe fn borrowed<'a, T>(data: *const T, len: usize) -> Option<&'a [T]> {
    (!data.is_null()).then(|| unsafe { slice::from_raw_parts(data, len) })
}

/// Rounds up, so that a short time does not become 0, which has its own meaning.
pub(crate) fn milliseconds(time: Duration) -> Result<c_int> {
    c_int::try_from(time.as_nanos().div_ceil(1_000_000)).map_err(|_| Error::invalid(format!("{time:?} is too long. A timeout has up to 24 days")))
}

/// `None` is C's -1: no limit.
pub(crate) fn timeout_ms(timeout: Option<Duration>) -> Result<c_int> {
    timeout.map_or(Ok(-1), milliseconds)
}

pub(crate) type LineCallback = Option<unsafe extern "C" fn(*mut c_void, *const c_char)>;

/// Runs a function that reports lines on the calling thread. A panic of `each` goes on when the function has returned.
pub(crate) fn with_lines(mut each: impl FnMut(&str), function: impl FnOnce(LineCallback, *mut c_void, *mut c::chronik_error) -> c_int) -> Result<()> {
    unsafe extern "C" fn on_line(guarded: *mut c_void, line: *const c_char) {
        unsafe { (*guarded.cast::<&mut dyn FnMut(&str)>())(&string(line)) }
    }
    let mut panic = None;
    let mut guarded: &mut dyn FnMut(&str) = &mut |line| {
        if panic.is_none() {
            panic = catch_unwind(AssertUnwindSafe(|| each(line))).err();
        }
    };
    let result = checked(|error| function(Some(on_line), (&raw mut guarded).cast(), error));
    panic.map_or(result.map(drop), |panic| resume_unwind(panic))
}
