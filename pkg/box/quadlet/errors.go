package quadlet

import (
	"errors"
	"fmt"
)

// A FileError says why a file makes no service. Convert joins one for each mistake.
type FileError struct {
	Path string
	Err  error
}

func (e FileError) Error() string {
	return fmt.Sprintf("cannot generate a service from %s: %v", e.Path, e.Err)
}

func (e FileError) Unwrap() error { return e.Err }

// Failures returns those in an error of Convert.
func Failures(joined error) (list []FileError) {
	if all, ok := joined.(interface{ Unwrap() []error }); ok {
		for _, err := range all.Unwrap() {
			if failure, ok := errors.AsType[FileError](err); ok {
				list = append(list, failure)
			}
		}
	}
	return list
}

// A MissingError is about a file that another names, such as lan.network, and that is not among those converted.
type MissingError struct{ Name string }

func (e MissingError) Error() string { return "cannot find " + e.Name }
