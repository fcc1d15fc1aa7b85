// Package entrance says whether clients may reach an application on a node. An upgrade closes the entrance, so that it can
// undo all that the new version has written. The helper process writes the state, boxd enforces it, and noded reads it.
// See docs/adr/0215-a-closed-entrance.md.
package entrance

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
)

// Route is boxd's path for a POST with the parameter "group". boxd responds AFTER that group's State is in force.
const Route = "/containers/entrance"

// file is in a group's directory. It exists unless the entrance is open.
const file = "entrance"

// A State says who may talk to an application's containers, besides those containers and the node's checks.
type State string

// The states.
const (
	Open     State = ""
	Draining State = "draining" // only the clients that are already connected
	Closed   State = "closed"   // nobody
)

// Read returns Closed for a file that is damaged or unreadable.
func Read(l projectdir.Local) State {
	if l.Group == "" {
		return Open
	}
	text, err := os.ReadFile(l.Path(file))
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ENOTDIR):
		return Open
	case err == nil && State(text) == Draining:
		return Draining
	}
	return Closed
}

// IsClosed reports whether new clients are refused.
func IsClosed(l projectdir.Local) bool { return Read(l) != Open }

// UnderWay names the change of an application that a reboot would cut short, or returns "". It reads only files.
func UnderWay(root string) string {
	for _, l := range projectdir.Locals(root) {
		if IsClosed(l) {
			return "the upgrade of " + l.Group
		}
	}
	if groups := projectdir.GroupsOnTrial(root); len(groups) > 0 {
		return "the deploy of " + groups[0]
	}
	return ""
}

// Write stores a state that survives a power cut. To open needs no free space.
func Write(l projectdir.Local, s State) error {
	if s != Open {
		return atomicfile.Write(l.Path(file), []byte(s), 0o644)
	}
	if err := endHalt(l); err != nil {
		return err
	}
	if err := os.RemoveAll(l.Path(file)); err != nil {
		return err
	}
	return atomicfile.SyncDir(l.Path())
}

// CheckOpen is for a command that could write to an application.
func CheckOpen(l projectdir.Local) error {
	if !IsClosed(l) {
		return nil
	}
	const format = "%s is closed during its upgrade, which would undo your changes if it fails; 'appctl logs -p %[1]s' shows how far it is"
	return fmt.Errorf(format, l.Group)
}

// haltFile exists while a closed application's data goes back. It is empty, so that it needs no free blocks.
const haltFile = "halted"

// IsHalted reports whether none of an application's containers may start, because its data may be only partly back.
func IsHalted(l projectdir.Local) bool {
	_, err := os.Stat(l.Path(haltFile))
	return err == nil
}

// SetHalted survives a power cut.
func SetHalted(l projectdir.Local, isHalted bool) (err error) {
	if isHalted {
		err = os.WriteFile(l.Path(haltFile), nil, 0o644)
	} else {
		err = endHalt(l)
	}
	if err != nil {
		return err
	}
	return atomicfile.SyncDir(l.Path())
}

func endHalt(l projectdir.Local) error {
	return errors.Join(os.RemoveAll(l.Path(haltFile)), SetStuck(l, ""))
}
