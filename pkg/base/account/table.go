package account

import (
	"slices"
	"strconv"
	"strings"
)

// The IDs of login accounts, as in login.defs(5).
const (
	FirstID = 1000
	LastID  = 60000
)

// IsSystem reports whether a user or group ID is outside the range of login accounts.
func IsSystem(id int) bool { return id < FirstID || id > LastID }

// A Table is passwd, group or shadow split into lines and fields, for editing. Unlike a
// Database it preserves comments and malformed lines.
type Table [][]string

// ParseTable splits the text of an account file.
func ParseTable(text string) Table {
	var t Table
	for line := range strings.Lines(text) {
		t = append(t, strings.Split(strings.TrimSuffix(line, "\n"), ":"))
	}
	return t
}

// Find returns the fields of the named entry, which the caller may modify, or nil.
func (t Table) Find(name string) []string { return t.find(0, name) }

// FindID is Find by user or group ID.
func (t Table) FindID(id int) []string { return t.find(2, strconv.Itoa(id)) }

func (t Table) find(field int, value string) []string {
	for _, entry := range t {
		if len(entry) >= 4 && entry[field] == value && !strings.HasPrefix(entry[0], "#") {
			return entry
		}
	}
	return nil
}

// Delete removes the named entry.
func (t *Table) Delete(name string) {
	*t = slices.DeleteFunc(*t, func(entry []string) bool { return entry[0] == name })
}

// String returns the text of the file.
func (t Table) String() string {
	var text strings.Builder
	for _, entry := range t {
		text.WriteString(strings.Join(entry, ":") + "\n")
	}
	return text.String()
}
