// Package jsonfile reads and writes files that hold one JSON value.
package jsonfile

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
)

// Read decodes the file at path into the value that into points to.
// It returns the error of os.ReadFile or json.Unmarshal as it is.
func Read[T any](path string, into *T) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	return json.Unmarshal(text, into)
}

// ReadOptional returns the value in the file at path, or the zero value if there is no such file.
// Its error names the file, and comes with the zero value.
func ReadOptional[T any](path string) (T, error) {
	var value, zero T
	err := Read(path, &value)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return zero, fmt.Errorf("cannot read %s: %w", path, err)
	}
	return value, nil
}

// Write replaces the file at path atomically, with no indentation and no final newline.
func Write[T any](path string, value T, mode os.FileMode) error {
	text, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return atomicfile.Write(path, text, mode)
}
