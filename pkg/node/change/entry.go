// Package change applies a set of changes to a file tree as one transaction, with an undo
// log. After an error or a power cut, Rollback returns the tree to its earlier state.
package change

import (
	"bytes"
	"crypto/sha256"
	"fmt"
)

// A Kind is the type of an Entry.
type Kind string

// The kinds. A HardLink can be written, and reads back as a File.
const (
	Absent    Kind = ""
	File      Kind = "file"
	Directory Kind = "directory"
	Symlink   Kind = "symlink"
	HardLink  Kind = "hard link"
)

// An Entry is what is at a path.
type Entry struct {
	Kind Kind   `json:"kind,omitempty"`
	Mode uint32 `json:"mode,omitempty"` // as for chmod(2); 0 for links
	UID  int    `json:"uid,omitempty"`
	GID  int    `json:"gid,omitempty"`
	Data []byte `json:"data,omitempty"` // a file's content, or a link's target
}

// NewFile returns a file that belongs to root.
func NewFile(mode uint32, text string) Entry {
	return Entry{Kind: File, Mode: mode, Data: []byte(text)}
}

// NewSymlink returns a link that belongs to root.
func NewSymlink(target string) Entry { return Entry{Kind: Symlink, Data: []byte(target)} }

// Equal reports whether two entries are the same in every respect.
func (e Entry) Equal(o Entry) bool { return e.String() == o.String() && bytes.Equal(e.Data, o.Data) }

// String describes an entry without a file's content.
func (e Entry) String() string {
	switch e.Kind {
	case Absent:
		return "absent"
	case Symlink, HardLink:
		return fmt.Sprintf("%s %d:%d to %s", e.Kind, e.UID, e.GID, e.Data)
	}
	return fmt.Sprintf("%s %04o %d:%d", e.Kind, e.Mode, e.UID, e.GID)
}

// Fingerprint is the same for equal entries, and short.
func (e Entry) Fingerprint() string { return fmt.Sprintf("%v %x", e, sha256.Sum256(e.Data)) }

// A Change replaces the entry at an absolute path that has no link among its parents.
type Change struct {
	Path string `json:"path"`
	Old  Entry  `json:"old"`
	New  Entry  `json:"-"` // the undo log has no use for it
	// Readers are the services that have to notice the change. The undo log has none either.
	Readers []Reader `json:"-"`
}

// A Reader is a service that reads a changed file.
type Reader struct {
	Unit string
	Verb Verb
}

// A Verb is what makes a service read a file again.
type Verb string

// The verbs. Only Start also affects a service that does not run.
const (
	Reload  Verb = "reload"
	Restart Verb = "restart"
	Start   Verb = "start"
	Wait    Verb = "wait" // for its next start
)

// String describes a change in one line.
func (c Change) String() string {
	switch {
	case c.Old.Kind == Absent:
		return fmt.Sprintf("create %s (%v)", c.Path, c.New)
	case c.New.Kind == Absent:
		return "delete " + c.Path
	case c.Old.String() != c.New.String():
		return fmt.Sprintf("change %s (%v, was %v)", c.Path, c.New, c.Old)
	}
	return "change " + c.Path
}
