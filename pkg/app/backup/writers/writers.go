// Package writers observes who changes the files in a directory of the node while an upgrade is open, so that its rollback
// takes back only what the application has written. It decides nothing. Package savepoint calls it.
//
// The upgrade and its rollback are different processes, so a third one observes (process.go). It has its Log only in memory.
// After a power cut there is none, and each writer is unknown. See docs/adr/0216-savepoints.md.
package writers

import "path/filepath"

// A Set has some kinds of writers.
type Set uint8

// The kinds.
const (
	Application Set = 1 << iota // its containers, and the node's helper that upgrades it
	Others
	Unknown // it had exited before it could be looked at
)

// Writes says who has changed one path, and how.
type Writes struct {
	Content    Set
	Entry      Set // who has created, deleted or renamed it
	Attributes Set
}

// A Log has the changes by absolute path.
type Log map[string]Writes

// Of returns who has made a path what it is, and Unknown if nobody was seen to. isNew says that it exists, and did not before.
//
// Whoever has moved or deleted a directory has done that to all below it. A change of attributes counts only if there is no
// other, because many images run `chown -R` as they start.
func (l Log) Of(path string, isNew bool) Set {
	own := l[path]
	all := own.Content | own.Entry
	if isNew && all != 0 {
		return all
	}
	for dir := filepath.Dir(path); dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		all |= l[dir].Entry
	}
	switch {
	case all != 0:
		return all
	case own.Attributes != 0:
		return own.Attributes
	}
	return Unknown
}
