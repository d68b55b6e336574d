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
        // SAFETY: the texts outlive the call, and all values are copied before `event` is dropped.
        unsafe {
            check(c::chronik_sql_sync(self.0, statement.as_ptr(), params.as_ptr(), params.len(), 0, &mut failure, &mut e), &failure)?;
            let (event, count, mut rows) = (Event(e), c::chronik_event_column_count(e), Vec::new());
            while c::chronik_event_next_row(e) == 1 {
                rows.push((0..count).map(|i| cell(&event, i)).collect());
            }
            let columns = (0..count).map(|i| text(c::chronik_event_column_name(e, i))).collect();
            let warnings = (0..).map(|n| c::chronik_event_warning(e, n)).take_while(|w| !w.is_null()).map(text).collect();
            Ok(Rows { columns, rows, truncated: c::chronik_event_b(e) == 1, warnings })
        }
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
