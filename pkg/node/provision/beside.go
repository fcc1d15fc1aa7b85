//go:build !client

package provision

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/drainer"
	"github.com/corebox-os/corebox/pkg/base/jsonfile"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/node/change"
)

// Trials of different Compose projects run beside each other. They share the one undo log, in which each entry names its
// project. So a boot of any release undoes them all, and whatever waits for an open log waits for them.
//
// The only file that they have in common is groupsFile. Every project's entry for it has the same Old: the confirmed groups.

// Project returns the node whose methods for groups concern only the trial of one Compose project, or with "" all.
func (n *Node) Project(group string) *Node {
	limited := *n
	limited.project = group
	return &limited
}

// ofTrial returns the name that a file or a unit has for the node's trial.
func (n *Node) ofTrial(name string) string {
	if n.project == "" {
		return name
	}
	return name + "-" + n.project
}

// trialLocked is locked for a step of a trial. A project's revert may take minutes, and holds up no other.
func (n *Node) trialLocked(work func() error) error {
	if n.project == "" {
		return n.locked(work)
	}
	var lock *os.File
	err := n.locked(func() (err error) { // which makes the directory
		lock, err = os.OpenFile(n.path(n.ofTrial(stateDir+"/lock")), os.O_CREATE|os.O_RDONLY, 0o600)
		return err
	})
	if err != nil {
		return err
	}
	defer func() { _ = lock.Close() }() // it was not written
	if err := unix.Flock(int(lock.Fd()), unix.LOCK_EX); err != nil {
		return err
	}
	return work()
}

// withoutOtherProjects clears the problems of other projects for a project's trial. The proxy for HTTPS serves
// this project too, so it counts unless it has been changed meanwhile.
func (n *Node) withoutOtherProjects(g serviceGate, results []drainer.Result) []drainer.Result {
	onTrial := projectdir.GroupsOnTrial(n.Root)
	for i, r := range results {
		old, _ := find(g.Before, r)
		isOthers := n.project != "" && r.Group != "" && r.Group != n.project
		hasChanged := old.Version != r.Version || slices.Contains(onTrial, r.Group)
		isUnchangedProxy := r.Group == project.ProxyGroup && !hasChanged
		if isOthers && !isUnchangedProxy {
			results[i].Problem = ""
		}
	}
	return results
}

// A transaction is a change.Log, or one project's part of it.
type transaction interface {
	Open() bool
	Touches(path string) bool
	Whole() bool
	Apply([]change.Change) error
	Reversal() ([]change.Change, error)
	Undo() ([]change.Change, error)
	Commit() error
}

func (n *Node) trialLog() transaction {
	if n.project == "" {
		return n.undoLog()
	}
	return projectLog{n}
}

type projectLog struct{ *Node }

// A logEntry has the format of package change, and the project.
type logEntry struct {
	change.Change
	Written string `json:"written"`
	Project string `json:"project"`
}

func (l projectLog) read() (own, others []logEntry, err error) {
	var all []logEntry
	err = jsonfile.Read(l.path(undoFile), &all)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, nil, fmt.Errorf("cannot read the undo log: %w", err)
	}
	for _, e := range all {
		if e.Project == l.project {
			own = append(own, e)
		} else {
			others = append(others, e)
		}
	}
	return own, others, nil
}

// update calls edit while no other process changes the log or groupsFile, whose present content it gets.
func (l projectLog) update(edit func(own, others []logEntry, groups change.Entry) error) error {
	return l.locked(func() error {
		own, others, err := l.read()
		if err != nil {
			return err
		}
		groups, err := l.tree().Lookup(groupsFile)
		if err != nil {
			return err
		}
		return edit(own, others, groups)
	})
}

func (l projectLog) store(entries []logEntry) error {
	if len(entries) == 0 {
		return l.undoLog().Commit()
	}
	return jsonfile.Write(l.path(undoFile), entries, 0o600)
}

// Open reports whether the project has a transaction, or a config has the log to itself.
func (l projectLog) Open() bool {
	own, others, err := l.read()
	return err != nil || len(own) > 0 || slices.ContainsFunc(others, func(e logEntry) bool { return e.Project == "" })
}

func (l projectLog) Touches(path string) bool {
	own, _, _ := l.read() // Open keeps a trial from beginning then
	return slices.ContainsFunc(own, func(e logEntry) bool { return e.Path == path })
}

// Whole compares the project's files with what Apply was to write.
func (l projectLog) Whole() bool {
	own, _, err := l.read()
	return err == nil && !slices.ContainsFunc(own, func(e logEntry) bool {
		now, err := l.tree().Lookup(e.Path)
		isShared := e.Path == groupsFile || now.Kind == change.Directory
		return err != nil || !isShared && now.Fingerprint() != e.Written
	})
}

// Apply takes what planGroups has returned. After an error the transaction may be open.
func (l projectLog) Apply(changes []change.Change) error {
	return l.update(func(_, entries []logEntry, groups change.Entry) (err error) {
		if l.Open() {
			return errOnTrial
		}
		changes = slices.Clone(changes)
		last := &changes[len(changes)-1]
		last.Old = groups
		if len(entries) > 0 {
			last.Old = confirmedIn(entries)
		}
		last.New, err = l.withRecord(groups, last.New)
		if err != nil {
			return err
		}
		for _, c := range changes {
			entries = append(entries, logEntry{c, c.New.Fingerprint(), l.project})
		}
		if err := l.store(entries); err != nil {
			return err
		}
		return l.write(changes)
	})
}

// write leaves the directories, into which another project may have planned a file.
func (l projectLog) write(changes []change.Change) error {
	return l.tree().Write(slices.DeleteFunc(slices.Clone(changes), func(c change.Change) bool {
		return c.Old.Kind == change.Directory && c.New.Kind == change.Absent
	}))
}

// Reversal returns what Undo would write of the project's own files.
func (l projectLog) Reversal() (changes []change.Change, err error) {
	own, _, err := l.read()
	for _, e := range slices.Backward(own) {
		if e.Path != groupsFile {
			changes = append(changes, change.Change{Path: e.Path, New: e.Old})
		}
	}
	return changes, err
}

func (l projectLog) Undo() (undone []change.Change, err error) {
	err = l.update(func(own, _ []logEntry, groups change.Entry) error {
		for _, e := range slices.Backward(own) {
			now, err := l.tree().Lookup(e.Path)
			if now.Equal(e.Old) { // as change.Log does, so that systemd is told again
				now = change.Entry{}
			}
			if e.Path == groupsFile {
				e.Old, err = l.withRecord(groups, e.Old)
			}
			if err != nil {
				return err
			}
			undone = append(undone, change.Change{Path: e.Path, Old: now, New: e.Old})
		}
		return l.write(undone)
	})
	return undone, err
}

// Commit makes the project's present record the one that an undo of the other projects leaves.
func (l projectLog) Commit() error {
	return l.update(func(own, others []logEntry, groups change.Entry) error {
		if len(own) == 0 {
			return errNoTrial
		}
		confirmed, err := l.withRecord(confirmedIn(own), groups)
		if err != nil {
			return err
		}
		for i := range others {
			if others[i].Path == groupsFile {
				others[i].Old = confirmed
			}
		}
		return l.store(others)
	})
}

// confirmedIn takes the entries of whole projects, each of which ends with groupsFile.
func confirmedIn(entries []logEntry) change.Entry { return entries[len(entries)-1].Old }

// withRecord returns a groupsFile that has the project as another version of the file has it.
func (l projectLog) withRecord(file, other change.Entry) (change.Entry, error) {
	groups, err := parseGroups(file)
	if err != nil {
		return file, err
	}
	theirs, err := parseGroups(other)
	if err != nil {
		return file, err
	}
	delete(groups, l.project)
	if record, exists := theirs[l.project]; exists {
		groups[l.project] = record
	}
	text, err := json.Marshal(groups)
	return change.NewFile(0o600, string(text)), err
}
