package project

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
)

// StateFile, in a group's directory, has the record of package application/internal/state.
const StateFile = "state.json"

// KeptParts returns the parts of failed revisions that services still run with, by service.
func (l Local) KeptParts() (map[string]string, error) {
	var record struct{ KeptParts map[string]string }
	text, err := os.ReadFile(l.Path(StateFile))
	if err == nil {
		err = json.Unmarshal(text, &record)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("cannot read %s: %w", l.Path(StateFile), err)
	}
	return record.KeptParts, nil
}
