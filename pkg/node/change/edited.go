//go:build !client

package change

import "encoding/json"

// A logged change is an entry of the undo log. A stored entry may lack Written.
type logged struct {
	Change
	Written string `json:"written,omitempty"` // the fingerprint of New
}

func encodeLog(changes []Change) ([]byte, error) {
	entries := make([]logged, len(changes))
	for i, c := range changes {
		entries[i] = logged{c, c.New.Fingerprint()}
	}
	return json.Marshal(entries)
}

// Edited returns the changes with which a rollback would replace something other than what the
// open transaction, if any, has written.
func (l Log) Edited() ([]Change, error) {
	if !l.Open() {
		return nil, nil
	}
	entries, err := l.read()
	if err != nil {
		return nil, err
	}
	var edited []Change
	for _, e := range entries {
		now, err := l.Tree.Lookup(e.Path)
		untouched := now.Equal(e.Old) || now.Fingerprint() == e.Written
		if err != nil || !untouched {
			edited = append(edited, Change{Path: e.Path, Old: now, New: e.Old})
		}
	}
	return edited, nil
}
