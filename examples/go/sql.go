package chronik

// #include <chronik/sql.h>
import "C"

import (
	"errors"
	"fmt"
	"strings"
	"unsafe"
)

// Rows is the answer to an SQL statement.
type Rows struct {
	Columns   []string
	Rows      [][]any // nil, int64, float64, string or []byte
	Truncated bool    // further rows were left out, because an answer ends at 15 MiB
	Warnings  []string
}

// SQL runs one statement of chronik-sql(7), for up to 30 s. Each parameter is the value of a ?: an int, or a type of Rows.
func (n *Node) SQL(statement string, params ...any) (Rows, error) {
	var m memory
	defer m.free()
	list, wrong := paramsOf(&m, statement, params)
	if wrong != nil {
		return Rows{}, wrong
	}
	var err C.chronik_error
	var e *C.chronik_event
	if err := check(C.chronik_sql_sync(n.node, m.text(statement), &list[0], C.size_t(len(params)), 0, &err, &e), &err); err != nil {
		return Rows{}, err
	}
	defer C.chronik_event_free(e)
	return rowsOf(e), nil
}

// SQLParts gives the rows of a SELECT to take in parts, without a limit, until take returns false.
// The last part has the warnings, and only it is not Truncated.
func (n *Node) SQLParts(take func(Rows) bool, statement string, params ...any) error {
	var m memory
	defer m.free()
	list, wrong := paramsOf(&m, statement, params)
	if wrong != nil {
		return wrong
	}
	var err C.chronik_error
	var cursor *C.chronik_sql_cursor
	if err := check(C.chronik_sql_cursor_new(n.node, m.text(statement), &list[0], C.size_t(len(params)), 0, &err, &cursor), &err); err != nil {
		return err
	}
	defer C.chronik_sql_cursor_free(cursor)
	for {
		var e *C.chronik_event
		if err := check(C.chronik_sql_cursor_next_sync(cursor, &err, &e), &err); err != nil {
			return err
		}
		part := rowsOf(e)
		C.chronik_event_free(e)
		if !take(part) || !part.Truncated {
			return nil
		}
	}
}

func paramsOf(m *memory, statement string, params []any) ([]C.chronik_sql_param, error) {
	if strings.ContainsRune(statement, 0) {
		return nil, errors.New("a statement must not contain NUL")
	}
	list := make([]C.chronik_sql_param, len(params)+1)
	for i, param := range params {
		p := &list[i]
		switch v := param.(type) {
		case nil:
		case int:
			p._type, p.integer = C.CHRONIK_SQL_INTEGER, C.int64_t(v)
		case int64:
			p._type, p.integer = C.CHRONIK_SQL_INTEGER, C.int64_t(v)
		case float64:
			p._type, p.real = C.CHRONIK_SQL_REAL, C.double(v)
		case string:
			p._type = C.CHRONIK_SQL_TEXT
			p.data, p.len = m.bytes([]byte(v))
		case []byte:
			p._type = C.CHRONIK_SQL_BLOB
			p.data, p.len = m.bytes(v)
		default:
			return nil, fmt.Errorf("parameter %d is a %T, which SQL cannot take", i+1, param)
		}
	}
	return list, nil
}

func rowsOf(e *C.chronik_event) Rows {
	r := Rows{Truncated: C.chronik_event_b(e) == 1}
	for i := C.size_t(0); i < C.chronik_event_column_count(e); i++ {
		r.Columns = append(r.Columns, C.GoString(C.chronik_event_column_name(e, i)))
	}
	for i := C.size_t(0); C.chronik_event_warning(e, i) != nil; i++ {
		r.Warnings = append(r.Warnings, C.GoString(C.chronik_event_warning(e, i)))
	}
	for C.chronik_event_next_row(e) == 1 {
		row := make([]any, len(r.Columns))
		for i := range row {
			row[i] = cellOf(e, C.size_t(i))
		}
		r.Rows = append(r.Rows, row)
	}
	return r
}

func cellOf(e *C.chronik_event, column C.size_t) any {
	var size C.size_t
	text := C.chronik_event_column_text(e, column, &size)
	switch C.chronik_event_column_type(e, column) {
	case C.CHRONIK_SQL_INTEGER:
		return int64(C.chronik_event_column_integer(e, column))
	case C.CHRONIK_SQL_REAL:
		return float64(C.chronik_event_column_real(e, column))
	case C.CHRONIK_SQL_TEXT:
		return C.GoStringN(text, C.int(size))
	case C.CHRONIK_SQL_BLOB:
		return C.GoBytes(unsafe.Pointer(text), C.int(size))
	}
	return nil
}
