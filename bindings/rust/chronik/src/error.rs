//! Errors, and how the library's codes become errors.
use crate::text::string;
use crate::{ErrorKind, c};
use std::ffi::c_int;
use std::{fmt, io, ptr};

/// The error of every call. Match on its [`kind`](Self::kind), and show its text.
///
/// ```
/// # let node = chronik::testing::Broker::start()?;
/// let error = node.delete_topic("missing").unwrap_err();
/// assert_eq!(error.kind(), chronik::ErrorKind::UnknownTopic);
/// # Ok::<(), chronik::Error>(())
/// ```
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Error {
    /// The code's name in C, such as "ETOPICEXISTS".
    pub name: String,
    /// A sentence with the cause, and the remedy if there is one.
    pub text: String,
}

/// The mark is in the text, because programs build and take apart an `Error` by its two fields.
const UNCERTAIN: &str = " (a part of the call, or all of it, may have taken effect)";

/// The result of a call.
pub type Result<T> = std::result::Result<T, Error>;

impl Error {
    /// Makes an error, for an [`ObjectStore`](crate::ObjectStore) or a [`State`](crate::State) to return.
    pub fn new(kind: ErrorKind, text: impl Into<String>) -> Self {
        Self::of_code(kind.code(), text.into())
    }

    /// Returns the cause.
    pub fn kind(&self) -> ErrorKind {
        ErrorKind::of_name(&self.name)
    }

    /// Returns true if a write that ended with this error may have taken effect, in whole or in part, or may still do so.
    /// A repeat may then double it.
    pub fn may_have_happened(&self) -> bool {
        self.text.ends_with(UNCERTAIN) || unsafe { c::chronik_may_be_stored(self.kind().code(), ptr::null(), 0) } != 0
    }

    /// Marks the error of a call that may have written something, whatever the error's kind.
    pub(crate) fn uncertain(mut self) -> Self {
        if !self.may_have_happened() {
            self.text.push_str(UNCERTAIN);
        }
        self
    }

    /// An empty text stands for the code's own.
    pub(crate) fn of_code(code: c_int, text: String) -> Self {
        let text = if text.is_empty() { unsafe { string(c::chronik_strerror(code)) } } else { text };
        Self { name: unsafe { string(c::chronik_error_name(code)) }, text }
    }

    pub(crate) fn invalid(text: impl Into<String>) -> Self {
        Self::new(ErrorKind::InvalidArgument, text)
    }

    /// Gives the error to C, and returns its code. A long text is cut at a character.
    pub(crate) fn report(&self, to: &mut c::chronik_error) -> c_int {
        let end = (0..to.text.len()).rev().find(|&end| self.text.is_char_boundary(end)).unwrap_or(0);
        to.text.fill(0);
        to.text.iter_mut().zip(&self.text.as_bytes()[..end]).for_each(|(to, &byte)| *to = byte as _);
        to.code = self.kind().code();
        to.code
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl std::error::Error for Error {}

pub(crate) fn of_io(doing: &str, error: io::Error) -> Error {
    Error::new(ErrorKind::Io, format!("cannot {doing}: {error}"))
}

/// Runs a function that returns a count or a code, and fills a `chronik_error` when it fails.
pub(crate) fn checked(function: impl FnOnce(*mut c::chronik_error) -> c_int) -> Result<c_int> {
    let mut error = c::CHRONIK_ERROR_INIT;
    let code = function(&mut error);
    if code >= 0 {
        return Ok(code);
    }
    Err(Error::of_code(code, unsafe { string(error.text.as_ptr()) }))
}

/// As `checked`, for a function with one output, which starts as `initial`.
pub(crate) fn output<T>(mut initial: T, function: impl FnOnce(*mut c::chronik_error, *mut T) -> c_int) -> Result<T> {
    checked(|error| function(error, &mut initial))?;
    Ok(initial)
}
