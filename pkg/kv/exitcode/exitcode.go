// Package exitcode holds the exit codes of kvctl, which are etcdctl's: scripts branch on them.
// They differ from those of the other applets.
package exitcode

import (
	"errors"
	"fmt"
)

// What the process ends with.
const (
	Failure       = 1   // the store refused, or could not be asked
	BadConnection = 2   // no connection could be set up
	InvalidInput  = 3   // what was read from standard input makes no sense
	BadFeature    = 4   // an option has a value that does not exist
	Interrupted   = 5   // a stream broke off
	BadArgs       = 128 // wrong operands
)

// An Error is an error with the code it ends the process with.
type Error struct {
	Code int
	Err  error
}

func (e *Error) Error() string { return e.Err.Error() }
func (e *Error) Unwrap() error { return e.Err }

// Silent ends the process with Failure, after all that there was to say.
var Silent error = &Error{Code: Failure, Err: errors.New("the command failed")}

// Errorf returns an Error.
func Errorf(code int, format string, args ...any) error {
	return &Error{code, fmt.Errorf(format, args...)}
}

// With gives err a code, unless it has one. It returns nil for nil.
func With(code int, err error) error {
	var coded *Error
	if err == nil || errors.As(err, &coded) {
		return err
	}
	return &Error{code, err}
}

// Code returns the code of err, Failure when it has none.
func Code(err error) int {
	if coded, ok := errors.AsType[*Error](err); ok {
		return coded.Code
	}
	return Failure
}
