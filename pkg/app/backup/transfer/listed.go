package transfer

import (
	"slices"
	"strconv"
	"strings"
)

// CountTag begins the tag that says how many regular files a snapshot must have. Only snapshots of views have it.
const CountTag = "count="

// A ListedSnapshot has what restic 0.17 and later have counted.
type ListedSnapshot struct {
	Snapshot
	Summary *struct {
		Bytes int64 `json:"total_bytes_processed"`
		Files int   `json:"total_files_processed"`
	} `json:"summary"`
}

// Checked marks a snapshot as incomplete if it lacks files. The helper may have died before it could store that
// mark.
func (l ListedSnapshot) Checked() Snapshot {
	s := l.Snapshot
	if l.Summary == nil {
		return s
	}
	s.Summary.Bytes = l.Summary.Bytes
	if count, _ := strconv.Atoi(s.Tag(CountTag)); l.Summary.Files < count { // it may have no such tag
		s.Tags = AsIncomplete(s.Tags)
	}
	return s
}

// AsIncomplete takes a snapshot's tags out of its series.
func AsIncomplete(tags []string) []string {
	isSeries := func(tag string) bool { return strings.HasPrefix(tag, ByTag) || strings.HasPrefix(tag, StateTag) }
	return append(slices.DeleteFunc(slices.Clone(tags), isSeries), StateTag+Incomplete)
}
