// Package errcode gives an error a code that crosses a connection, a pipe or the store beside its text.
// Programs decide by the code, and the text is only for people. The package does no I/O.
package errcode

import (
	"cmp"
	"errors"
)

// A Code says what kind of failure an error is. Test for it with errors.Is.
type Code string

// The codes. Other releases read them, so a value never changes. A reader treats an unknown code like Other.
const (
	Other     Code = "other"     // no caller tells it from other failures
	NotFound  Code = "not-found" // the node lacks the route, or what the request names
	Elsewhere Code = "elsewhere" // the service is not on this node
	Revoked   Code = "revoked"   // the caller's certificate
)

// Header has the code of an HTTP response whose body is the text of an error.
const Header = "Corebox-Error"

func (c Code) Error() string { return string(c) }

type marked struct {
	error
	code Code
}

func (m marked) Unwrap() error        { return m.error }
func (m marked) Is(target error) bool { return target == m.code }

// Mark returns an error with the same text and this code, or nil for nil.
func (c Code) Mark(err error) error {
	if err == nil || c == "" {
		return err
	}
	return marked{err, c}
}

// Of returns the code to send with an error: the outermost one that it has, or else Other. It returns "" for nil.
func Of(err error) Code {
	if m, isMarked := errors.AsType[marked](err); isMarked {
		return m.code
	}
	if err != nil {
		return Other
	}
	return ""
}

// Received returns the error that has arrived as a text with this code, or nil if there is no text.
func (c Code) Received(text string) error {
	if text == "" {
		return nil
	}
	return cmp.Or(c, ofPreviousRelease(text)).Mark(errors.New(text))
}
