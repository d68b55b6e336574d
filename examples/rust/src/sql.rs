//! SQL, by chronik/sql.h.
use crate::{bytes, c, check, name, text, Event, Node, Result};
use std::ptr;

/// A parameter, or a value of a row.
#[derive(Clone, Debug, PartialEq)]
pub enum Value {
    Null,
    Integer(i64),
    Real(f64),
    Text(String),
    Blob(Vec<u8>),
}

/// The answer to a statement.
#[derive(Debug)]
pub struct Rows {
    pub columns: Vec<String>,
    pub rows: Vec<Vec<Value>>,
    /// Further rows were left out, because an answer ends at 15 MiB.
    pub truncated: bool,
    pub warnings: Vec<String>,
}

const INTEGER: i32 = 1;
const REAL: i32 = 2;
const TEXT: i32 = 3;
const BLOB: i32 = 4;

impl Node {
    /// Runs one statement of chronik-sql(7), for up to 30 s. Each parameter is the value of a `?`.
    pub fn sql(&self, statement: &str, params: &[Value]) -> Result<Rows> {
        let (statement, mut failure, mut e) = (name(statement)?, c::Error::default(), ptr::null_mut());
        let params: Vec<_> = params.iter().map(param).collect();
        // SAFETY: the texts outlive the call.
        unsafe {
            check(c::chronik_sql_sync(self.0, statement.as_ptr(), params.as_ptr(), params.len(), 0, &mut failure, &mut e), &failure)?;
            Ok(rows_of(Event(e)))
        }
    }

    /// Gives the rows of a SELECT in parts, without a limit. The last part has the warnings, and only it is not `truncated`.
    pub fn sql_parts(&self, statement: &str, params: &[Value]) -> Result<Parts> {
        let (statement, mut failure, mut cursor) = (name(statement)?, c::Error::default(), ptr::null_mut());
        let params: Vec<_> = params.iter().map(param).collect();
        // SAFETY: the call copies the texts.
        let code = unsafe { c::chronik_sql_cursor_new(self.0, statement.as_ptr(), params.as_ptr(), params.len(), 0, &mut failure, &mut cursor) };
        check(code, &failure)?;
        Ok(Parts { cursor, more: true })
    }
}

/// The parts of an answer. Dropping them ends the statement.
pub struct Parts {
    cursor: *mut c::SqlCursor,
    more: bool,
}

impl Iterator for Parts {
    type Item = Result<Rows>;

    fn next(&mut self) -> Option<Result<Rows>> {
        if !self.more {
            return None;
        }
        let (mut failure, mut e) = (c::Error::default(), ptr::null_mut());
        // SAFETY: the cursor lives, also after its node.
        let code = unsafe { c::chronik_sql_cursor_next_sync(self.cursor, &mut failure, &mut e) };
        let part = check(code, &failure).map(|_| rows_of(Event(e)));
        self.more = matches!(&part, Ok(rows) if rows.truncated);
        Some(part)
    }
}

impl Drop for Parts {
    fn drop(&mut self) {
        // SAFETY: nothing uses the cursor afterwards.
        unsafe { c::chronik_sql_cursor_free(self.cursor) }
    }
}

fn rows_of(event: Event) -> Rows {
    // SAFETY: all values are copied before `event` is dropped.
    unsafe {
        let (e, count, mut rows) = (event.0, c::chronik_event_column_count(event.0), Vec::new());
        while c::chronik_event_next_row(e) == 1 {
            rows.push((0..count).map(|i| cell(&event, i)).collect());
        }
        let columns = (0..count).map(|i| text(c::chronik_event_column_name(e, i))).collect();
        let warnings = (0..).map(|n| c::chronik_event_warning(e, n)).take_while(|w| !w.is_null()).map(text).collect();
        Rows { columns, rows, truncated: c::chronik_event_b(e) == 1, warnings }
    }
}

fn param(value: &Value) -> c::SqlParam {
    let null = c::SqlParam { kind: 0, integer: 0, real: 0.0, data: ptr::null(), len: 0 };
    match value {
        Value::Null => null,
        Value::Integer(n) => c::SqlParam { kind: INTEGER, integer: *n, ..null },
        Value::Real(x) => c::SqlParam { kind: REAL, real: *x, ..null },
        Value::Text(s) => c::SqlParam { kind: TEXT, data: s.as_ptr(), len: s.len(), ..null },
        Value::Blob(b) => c::SqlParam { kind: BLOB, data: b.as_ptr(), len: b.len(), ..null },
    }
}

fn cell(event: &Event, column: usize) -> Value {
    let mut len = 0;
    // SAFETY: the event lives, and its getters accept any column.
    unsafe {
        let data = bytes(c::chronik_event_column_text(event.0, column, &mut len).cast(), len).unwrap_or_default();
        match c::chronik_event_column_type(event.0, column) {
            INTEGER => Value::Integer(c::chronik_event_column_integer(event.0, column)),
            REAL => Value::Real(c::chronik_event_column_real(event.0, column)),
            TEXT => Value::Text(String::from_utf8_lossy(data).into_owned()),
            BLOB => Value::Blob(data.to_vec()),
            _ => Value::Null,
        }
    }
}
