//! SQL over topics.
use crate::call::block_on;
use crate::error::output;
use crate::event::RawEvent;
use crate::handle::Handle;
use crate::text::{Text, borrowed, milliseconds, string};
use crate::{Call, Error, ErrorKind, Node, Result, c};
use std::time::{Duration, Instant};
use std::{fmt, future, mem, ptr, task::Poll};

const DEFAULT_TIMEOUT: Duration = Duration::from_secs(30);
const ANSWER_BYTES_MAX: usize = 15 << 20;

/// A parameter, or a value of a row.
#[derive(Debug, Clone, PartialEq)]
pub enum Value {
    /// SQL's NULL.
    Null,
    /// A whole number. True is 1.
    Integer(i64),
    /// A number with a fraction.
    Real(f64),
    /// A text, or an object or a list as JSON. Bytes that are not UTF-8 become U+FFFD; a cast to BLOB keeps them.
    Text(String),
    /// Bytes.
    Blob(Vec<u8>),
}

/// The answer to a statement, or a part of it.
#[derive(Debug)]
pub struct Rows {
    /// The columns' names.
    pub columns: Vec<String>,
    /// The rows, each with a value for each column.
    pub rows: Vec<Vec<Value>>,
    /// Another part of [`Node::sql_parts`] follows. In the other calls, rows beyond 15 MiB are an error.
    pub truncated: bool,
    /// Warnings, such as about a field that no record has.
    pub warnings: Vec<String>,
}

/// The parts of an answer, from [`Node::sql_parts`]. Dropping them ends the statement.
pub struct Parts {
    /// `None` after the last part.
    cursor: Option<Handle<c::chronik_sql_cursor>>,
    /// It is kept here, so that a dropped future loses no rows.
    next: Option<Call<Rows>>,
}

impl Node {
    /// Runs one statement of chronik-sql(7), for up to 30 s. Each parameter is the value of a `?`.
    ///
    /// ```
    /// use chronik::Value;
    /// # let node = chronik::testing::Broker::start()?;
    /// node.produce("orders", -1, &[br#"{"price": 7}"#[..].into()])?;
    /// let answer = node.sql("SELECT sum(price) FROM orders WHERE price > ?", &[Value::Integer(5)])?;
    /// assert_eq!(answer.rows, [[Value::Integer(7)]]);
    /// # Ok::<(), chronik::Error>(())
    /// ```
    pub fn sql(&self, statement: &str, params: &[Value]) -> Result<Rows> {
        self.sql_at_once(statement, params, Duration::ZERO).wait()
    }

    /// Starts [`sql`](Self::sql). Dropping the call ends a SELECT. A statement that changes something goes on.
    pub fn sql_async(&self, statement: &str, params: &[Value]) -> Call<Rows> {
        self.sql_within(statement, params, Duration::ZERO)
    }

    /// As [`sql_async`](Self::sql_async), with another timeout, of up to ten minutes. Zero means 30 s.
    /// A SELECT that has given rows and then stalls may take twice as long.
    pub fn sql_within(&self, statement: &str, params: &[Value], timeout: Duration) -> Call<Rows> {
        if !is_select(statement) {
            return self.sql_at_once(statement, params, timeout);
        }
        let timeout = if timeout.is_zero() { DEFAULT_TIMEOUT } else { timeout };
        let parts = self.cursor(statement, params, timeout);
        Call::of_steps(async move { parts?.gather(timeout).await })
    }

    /// Gives the rows of a SELECT in parts, without a limit. The last part has the warnings, and only it is not `truncated`.
    pub fn sql_parts(&self, statement: &str, params: &[Value]) -> Result<Parts> {
        self.cursor(statement, params, Duration::ZERO)
    }

    /// Nothing can end such a statement early.
    fn sql_at_once(&self, statement: &str, params: &[Value], timeout: Duration) -> Call<Rows> {
        Call::new(rows, |reply| {
            let (params, statement, timeout_ms) = (params_of(statement, params)?, Text::new(statement)?, milliseconds(timeout)?);
            let (first, count) = (params.as_ptr(), params.len());
            self.handle.start(reply, |node, queue, opaque| unsafe { c::chronik_sql(node, statement.ptr(), first, count, timeout_ms, queue, opaque) })
        })
    }

    fn cursor(&self, statement: &str, params: &[Value], timeout: Duration) -> Result<Parts> {
        let (params, statement, timeout_ms) = (params_of(statement, params)?, Text::new(statement)?, milliseconds(timeout)?);
        let (first, count) = (params.as_ptr(), params.len());
        let new = |node, error, new| unsafe { c::chronik_sql_cursor_new(node, statement.ptr(), first, count, timeout_ms, error, new) };
        let cursor = self.handle.with(|node| output(ptr::null_mut(), |error, cursor| new(node, error, cursor)))?;
        Ok(Parts { cursor: Some(unsafe { Handle::new("cursor", cursor, c::chronik_sql_cursor_free) }), next: None })
    }
}

impl Parts {
    /// As `next`. The future may be dropped at any time, and no row is lost.
    pub async fn next_async(&mut self) -> Option<Result<Rows>> {
        let part = self.ask()?.await;
        self.next = None;
        if !part.as_ref().is_ok_and(|rows| rows.truncated) {
            self.cursor = None;
        }
        Some(part)
    }

    fn ask(&mut self) -> Option<&mut Call<Rows>> {
        let cursor = self.cursor.as_ref()?;
        let start = |reply| cursor.start(reply, |cursor, queue, opaque| unsafe { c::chronik_sql_cursor_next(cursor, queue, opaque) });
        Some(self.next.get_or_insert_with(|| Call::new(rows, start)))
    }

    /// Joins the parts. The cursor's own timeout only bounds the wait for one of them.
    async fn gather(mut self, timeout: Duration) -> Result<Rows> {
        self.ask();
        first_await().await;
        let (began, mut rows, mut bytes) = (Instant::now(), Vec::new(), 0);
        while let Some(part) = self.next_async().await {
            let mut part = part?;
            bytes += part.rows.iter().flatten().map(answer_bytes).sum::<usize>();
            if bytes > ANSWER_BYTES_MAX {
                return Err(Error::new(
                    ErrorKind::TooLarge,
                    "the rows exceed 15 MiB. Select fewer, or read them in parts, with sql_parts".to_string(),
                ));
            }

            rows.append(&mut part.rows);
            if !part.truncated {
                return Ok(Rows { rows, ..part });
            }
            if began.elapsed() > timeout {
                break;
            }
        }
        Err(Error::new(ErrorKind::TimedOut, format!("the statement has not ended within {timeout:?}. Give it a longer timeout")))
    }
}

/// An error is the last item. The rows before it are not the whole answer.
impl Iterator for Parts {
    type Item = Result<Rows>;

    fn next(&mut self) -> Option<Result<Rows>> {
        block_on(self.next_async())
    }
}

impl fmt::Debug for Parts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Parts").finish_non_exhaustive()
    }
}

/// Lets the poll pass by which `Call::of_steps` begins a call. So the time until the program awaits it does not count.
async fn first_await() {
    let mut is_awaited = false;
    future::poll_fn(|_| if mem::replace(&mut is_awaited, true) { Poll::Ready(()) } else { Poll::Pending }).await
}

fn answer_bytes(value: &Value) -> usize {
    match value {
        Value::Null => 1,
        Value::Integer(_) | Value::Real(_) => 9,
        Value::Text(text) => 6 + text.len(),
        Value::Blob(blob) => 6 + blob.len(),
    }
}

/// A cursor takes only such a statement.
fn is_select(mut statement: &str) -> bool {
    loop {
        statement = statement.trim_start_matches(|c: char| c.is_whitespace() || c == '(' || c == ';');
        let Some((_, end)) = [("--", "\n"), ("/*", "*/")].into_iter().find(|(start, _)| statement.starts_with(start)) else { break };
        statement = statement[2..].split_once(end).map_or("", |(_, rest)| rest);
    }
    let word = statement.split(|c: char| !c.is_ascii_alphabetic()).next().unwrap_or_default();
    ["SELECT", "WITH", "VALUES"].iter().any(|first| first.eq_ignore_ascii_case(word))
}

/// The library ignores extra parameters. The count here includes the marks in quotes and comments, so it refuses no right statement.
fn params_of(statement: &str, params: &[Value]) -> Result<Vec<c::chronik_sql_param>> {
    let number = |rest: &str| rest.split(|c: char| !c.is_ascii_digit()).next()?.parse().ok();
    let places = statement.split(['?', '$', ':', '@']).skip(1).fold(0usize, |places, rest| places.saturating_add(1).max(number(rest).unwrap_or(0)));
    if params.len() > places {
        return Err(Error::invalid(format!("{} parameters are given, and the statement has at most {places}", params.len())));
    }
    Ok(params.iter().map(param).collect())
}

fn rows(event: RawEvent) -> Result<Rows> {
    let event = event.ok()?;
    let (raw, mut rows) = (event.ptr(), Vec::new());
    let count = unsafe { c::chronik_event_column_count(raw) };
    while unsafe { c::chronik_event_next_row(raw) } == 1 {
        rows.push((0..count).map(|column| cell(&event, column)).collect());
    }
    let columns = (0..count).map(|column| unsafe { string(c::chronik_event_column_name(raw, column)) }).collect();
    let warnings = (0..).map(|n| unsafe { c::chronik_event_warning(raw, n) }).take_while(|warning| !warning.is_null());
    Ok(Rows { columns, rows, truncated: event.b() == 1, warnings: warnings.map(|warning| unsafe { string(warning) }).collect() })
}

fn cell(event: &RawEvent, column: usize) -> Value {
    let (raw, mut len) = (event.ptr(), 0);
    let mut bytes = || unsafe { borrowed(c::chronik_event_column_text(raw, column, &mut len).cast::<u8>(), len) }.unwrap_or_default();
    match unsafe { c::chronik_event_column_type(raw, column) } {
        c::CHRONIK_SQL_INTEGER => Value::Integer(unsafe { c::chronik_event_column_integer(raw, column) }),
        c::CHRONIK_SQL_REAL => Value::Real(unsafe { c::chronik_event_column_real(raw, column) }),
        c::CHRONIK_SQL_TEXT => Value::Text(String::from_utf8_lossy(bytes()).into_owned()),
        c::CHRONIK_SQL_BLOB => Value::Blob(bytes().to_vec()),
        _ => Value::Null,
    }
}

fn param(value: &Value) -> c::chronik_sql_param {
    use c::chronik_sql_param as Param;
    let null = Param { r#type: c::CHRONIK_SQL_NULL, integer: 0, real: 0.0, data: ptr::null(), len: 0 };
    match value {
        Value::Null => null,
        Value::Integer(integer) => Param { r#type: c::CHRONIK_SQL_INTEGER, integer: *integer, ..null },
        Value::Real(real) => Param { r#type: c::CHRONIK_SQL_REAL, real: *real, ..null },
        Value::Text(text) => Param { r#type: c::CHRONIK_SQL_TEXT, data: text.as_ptr().cast(), len: text.len(), ..null },
        Value::Blob(blob) => Param { r#type: c::CHRONIK_SQL_BLOB, data: blob.as_ptr().cast(), len: blob.len(), ..null },
    }
}
