package chronik

// #include <chronik/node.h>
import "C"

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"syscall"
)

var (
	// ErrClosed means that the program has closed the handle, or the node or WAL behind it. The code is [ESHUTDOWN].
	ErrClosed = errors.New("chronik: closed")
	// ErrUncertain means that the operation may have happened, in whole or in part, or may still happen.
	// A repeated Produce may then double its records.
	ErrUncertain = errors.New("chronik: the outcome is open")
)

// Code is the kind of an error, for [errors.Is].
type Code int

// Error returns the code's general meaning.
func (c Code) Error() string { return C.GoString(C.chronik_strerror(C.int(c))) }

// Name returns the code's name, such as "ETOPICEXISTS".
func (c Code) Name() string { return C.GoString(C.chronik_error_name(C.int(c))) }

// Is lets [ENOTFOUND] match [fs.ErrNotExist], [EEXIST] match [fs.ErrExist], and [ENOSPC] match [syscall.ENOSPC].
func (c Code) Is(target error) bool {
	return (c == ENOTFOUND && target == fs.ErrNotExist) || (c == EEXIST && target == fs.ErrExist) || (c == ENOSPC && target == syscall.ENOSPC)
}

// Error is the type of this package's errors, for [errors.As].
type Error struct {
	Code      Code
	Text      string // names the cause, and the remedy if there is one
	Uncertain bool   // see [ErrUncertain]
	Cause     error  // nil, [ErrClosed], the context's error, a [syscall.Errno], or an error of the program
}

// Error returns the text, and says so if the outcome is open.
func (e *Error) Error() string {
	if e.Uncertain {
		return "chronik: " + e.Text + " (the operation may have happened)"
	}
	return "chronik: " + e.Text
}

// Unwrap returns the errors that [errors.Is] matches.
func (e *Error) Unwrap() []error {
	all := []error{e.Code}
	if e.Cause != nil {
		all = append(all, e.Cause)
	}
	if e.Uncertain {
		all = append(all, ErrUncertain)
	}
	return all
}

func newError(code Code, text string) *Error {
	if text == "" {
		text = code.Error()
	}
	return &Error{Code: code, Text: text}
}

func invalid(format string, args ...any) error { return newError(EINVAL, fmt.Sprintf(format, args...)) }

// check turns a function's result into an error. The detail may be nil.
func check(rc C.int, detail *C.chronik_error) error {
	if rc >= 0 {
		return nil
	}
	if detail == nil {
		return newError(Code(rc), "")
	}
	e := newError(Code(rc), C.GoString(&detail.text[0]))
	if detail.sys_errno != 0 {
		e.Cause = syscall.Errno(detail.sys_errno)
	}
	return e
}

// eventError returns nil if the event tells of a success.
func eventError(e *C.chronik_event) *Error {
	if code := Code(C.chronik_event_error(e)); code != 0 {
		return newError(code, eventText(e))
	}
	return nil
}

func eventText(e *C.chronik_event) string { return C.GoString(C.chronik_event_text(e)) }

// interrupted describes a context that has ended.
func interrupted(ctx context.Context, uncertain bool) *Error {
	code := ECANCELED
	if ctx.Err() == context.DeadlineExceeded {
		code = ETIMEDOUT
	}
	return &Error{Code: code, Text: ctx.Err().Error(), Uncertain: uncertain, Cause: ctx.Err()}
}

// leavesOpen tells whether a change that has ended with this code may have been made.
func (c Code) leavesOpen() bool { return C.chronik_may_be_stored(C.int(c), nil, 0) != 0 }
