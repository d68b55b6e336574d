package chronik

// #include <chronik/sql.h>
import "C"

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"iter"
	"math"
	"reflect"
	"regexp"
	"strings"
	"sync/atomic"
	"time"
	"unsafe"
)

// Rows is the answer to an SQL statement, or a part of it.
type Rows struct {
	Columns   []string
	Rows      [][]any // each value is nil, int64, float64, string or []byte
	Truncated bool    // another part of SQLParts follows
	Warnings  []string
}

// SQL runs one statement of chronik-sql(7). Rows beyond about 15 MiB give ETOOLARGE, and need SQLParts. It may run until
// the context's deadline, but for 10 minutes at most; without a deadline, for 30 s. It waits while too many statements do.
//
// The end of the context ends a query. To that end, a query whose context can end runs as a stream: see STREAMS in
// chronik-sql(7).
//
// Each parameter is the value of a "?": nil, a bool, an integer, a float, a string, a []byte, a [time.Time], a
// [driver.Valuer], or a pointer to one of these. A nil pointer or slice is NULL. A time is ISO 8601, with microseconds.
func (n *Node) SQL(ctx context.Context, statement string, params ...any) (Rows, error) {
	op := questions
	if verb := strings.ToUpper(firstWord.FindStringSubmatch(statement)[1]); verb == "CREATE" || verb == "ALTER" || verb == "DROP" {
		op |= changes
	} else if verb != "SHOW" && ctx.Done() != nil { // a cursor cannot show views
		return n.query(ctx, statement, params)
	}
	var m memory
	defer m.free()
	text, list := m.text(statement), m.params(statement, params)
	return rows(n.h.call(ctx, &m, op, func(q *C.chronik_queue, opaque unsafe.Pointer) C.int {
		return C.chronik_sql(n.c, text, list, C.size_t(len(params)), statementTimeout(ctx), q, opaque)
	}))
}

const statementTimeMax = 10 * time.Minute

var firstWord = regexp.MustCompile(`^(?:[\s;]|--.*|/\*(?s:.*?)\*/)*(\w*)`)

// query joins the parts of a cursor, because the library can cancel only those.
func (n *Node) query(ctx context.Context, statement string, params []any) (all Rows, err error) {
	limit, room := 30*time.Second, 15<<20
	if _, ok := ctx.Deadline(); ok {
		limit = statementTimeMax
	}
	limited, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	n.SQLParts(limited, statement, params...)(func(part Rows, failure error) bool {
		all.Columns, all.Warnings, err = part.Columns, part.Warnings, failure
		for _, row := range part.Rows {
			if room -= rowBytes(row); room < 0 {
				err = newError(ETOOLARGE, "the rows exceed 15 MiB. Select fewer, or read them in parts, with SQLParts")
				return false
			}
			all.Rows = append(all.Rows, row)
		}
		return true
	})
	if err == nil {
		return all, nil
	}
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		err = newError(ETIMEDOUT, fmt.Sprintf("the statement has not ended within %v. A deadline allows up to 10 minutes, and SQLParts more", limit))
	}
	return Rows{}, err
}

func rowBytes(row []any) (size int) {
	for _, value := range row {
		switch v := value.(type) {
		case nil:
			size++
		case string:
			size += 6 + len(v)
		case []byte:
			size += 6 + len(v)
		default:
			size += 9
		}
	}
	return size
}

// statementTimeout ends a little after the context, so that the caller gets the context's error.
func statementTimeout(ctx context.Context) C.int {
	const margin, longest = 100 * time.Millisecond, statementTimeMax
	deadline, ok := ctx.Deadline()
	if !ok {
		return 0
	}
	if left := time.Until(deadline); left < longest-margin {
		return C.int(milliseconds(atLeastZero(left) + margin))
	}
	return C.int(milliseconds(longest))
}

// SQLParts yields the rows of a SELECT in parts, without a limit. The last part has the warnings, and only it is not
// Truncated. The rows before an error are not the whole answer. Leaving the loop ends the statement.
func (n *Node) SQLParts(ctx context.Context, statement string, params ...any) iter.Seq2[Rows, error] {
	return func(yield func(Rows, error) bool) {
		cursor, err := n.newCursor(ctx, statement, params)
		if err != nil {
			yield(Rows{}, err)
			return
		}
		defer C.chronik_sql_cursor_free(cursor)
		for {
			part, err := rows(n.h.call(ctx, nil, questions, func(q *C.chronik_queue, opaque unsafe.Pointer) C.int {
				return C.chronik_sql_cursor_next(cursor, q, opaque)
			}))
			if !yield(part, err) || !part.Truncated {
				return
			}
		}
	}
}

// newCursor heeds the context, since a shared node waits for its server here. The call may outlast that wait, so the
// first to claim the arguments frees them.
func (n *Node) newCursor(ctx context.Context, statement string, params []any) (*C.chronik_sql_cursor, error) {
	var m memory
	var claimed atomic.Bool
	defer func() {
		if !claimed.Swap(true) {
			m.free()
		}
	}()
	text, list := m.text(statement), m.params(statement, params)
	if m.err != nil {
		return nil, m.err
	}

	return blocking(ctx, reads, func() (cursor *C.chronik_sql_cursor, err error) {
		if claimed.Swap(true) {
			return nil, ctx.Err()
		}
		defer m.free()
		err = n.h.do(nil, func(e *C.chronik_error) C.int {
			return C.chronik_sql_cursor_new(n.c, text, list, C.size_t(len(params)), 0, e, &cursor)
		})
		return cursor, err
	}, func(cursor *C.chronik_sql_cursor) error {
		C.chronik_sql_cursor_free(cursor)
		return nil
	})
}

// plain follows pointers and valuers, and turns a time into text.
func (m *memory) plain(number int, param any) any {
	const depthMax = 16
	for depth := 0; depth < depthMax; depth++ {
		v := reflect.ValueOf(param)
		if v.Kind() == reflect.Pointer && v.IsNil() {
			return nil
		}
		switch p := param.(type) {
		case time.Time:
			return p.UTC().Format("2006-01-02T15:04:05.999999Z")
		case driver.Valuer:
			var err error
			if param, err = p.Value(); err != nil {
				m.fail(&Error{Code: EINVAL, Text: fmt.Sprintf("parameter %d has no value: %v", number, err), Cause: err})
				return nil
			}
		default:
			if v.Kind() != reflect.Pointer {
				return param
			}
			param = v.Elem().Interface()
		}
	}
	return param
}

func (m *memory) params(statement string, params []any) *C.chronik_sql_param {
	if len(params) > 0 && len(params) > countPlaces(statement) {
		m.fail(invalid("the statement has no place for parameter %d", len(params)))
	}
	list := room[C.chronik_sql_param](m, len(params))
	for i, given := range params {
		p, param := &list[i], m.plain(i+1, given)
		switch v := reflect.ValueOf(param); {
		case param == nil:
		case v.Kind() == reflect.Bool:
			if p._type = C.CHRONIK_SQL_INTEGER; v.Bool() {
				p.integer = 1
			}
		case v.CanInt():
			p._type, p.integer = C.CHRONIK_SQL_INTEGER, C.int64_t(v.Int())
		case v.CanUint() && v.Uint() <= math.MaxInt64:
			p._type, p.integer = C.CHRONIK_SQL_INTEGER, C.int64_t(v.Uint())
		case v.CanUint():
			m.fail(invalid("parameter %d is %d, and SQL's integers end at %d. Pass it as a string or a float", i+1, v.Uint(), int64(math.MaxInt64)))
		case v.CanFloat():
			p._type, p.real = C.CHRONIK_SQL_REAL, C.double(v.Float())
		case v.Kind() == reflect.String:
			p._type, p.data, p.len = C.CHRONIK_SQL_TEXT, m.bytes([]byte(v.String())), C.size_t(v.Len())
		case v.Kind() == reflect.Slice && v.Type().Elem().Kind() == reflect.Uint8:
			if !v.IsNil() {
				p._type, p.data, p.len = C.CHRONIK_SQL_BLOB, m.bytes(v.Bytes()), C.size_t(v.Len())
			}
		default:
			m.fail(invalid("parameter %d is a %T, which SQL cannot take", i+1, given))
		}
	}
	return unsafe.SliceData(list)
}

// rows frees the answer.
func rows(e *C.chronik_event, err error) (Rows, error) {
	if err != nil {
		return Rows{}, err
	}
	defer freeEvent(e)
	r := Rows{Truncated: C.chronik_event_b(e) == 1}
	for i := C.size_t(0); i < C.chronik_event_column_count(e); i++ {
		r.Columns = append(r.Columns, C.GoString(C.chronik_event_column_name(e, i)))
	}
	for i := C.size_t(0); C.chronik_event_warning(e, i) != nil; i++ {
		r.Warnings = append(r.Warnings, C.GoString(C.chronik_event_warning(e, i)))
	}
	var size C.size_t
	for C.chronik_event_next_row(e) == 1 {
		row := make([]any, len(r.Columns))
		for i := range row {
			row[i] = cell(e, C.size_t(i), &size)
		}
		r.Rows = append(r.Rows, row)
	}
	return r, nil
}

// cell takes its variable for a size from the caller, because each one that C sees costs an allocation.
func cell(e *C.chronik_event, column C.size_t, size *C.size_t) any {
	switch C.chronik_event_column_type(e, column) {
	case C.CHRONIK_SQL_INTEGER:
		return int64(C.chronik_event_column_integer(e, column))
	case C.CHRONIK_SQL_REAL:
		return float64(C.chronik_event_column_real(e, column))
	case C.CHRONIK_SQL_TEXT:
		text := C.chronik_event_column_text(e, column, size)
		return C.GoStringN(text, C.int(*size))
	case C.CHRONIK_SQL_BLOB:
		data := C.chronik_event_column_text(e, column, size)
		return C.GoBytes(unsafe.Pointer(data), C.int(*size))
	}
	return nil
}
