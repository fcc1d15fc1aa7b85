package entrance

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file connects an upgrade that waits for its new version with its owner. Its files are in memory, because a reboot
// ends that wait.

// A Wait says why an application is still closed. It has the containers' output, so only who may deploy the group may see it.
type Wait struct {
	Reason  string        `json:"reason"` // a sentence
	Elapsed time.Duration `json:"elapsed"`
	Lines   []string      `json:"lines,omitempty"` // the last output, redacted, each line after the name of its service
}

// The files in waitDir.
const (
	waitFile = "wait"
	askFile  = "open"
)

func waitDir(l projectdir.Local) string {
	return filepath.Join(l.Root, project.RunDir, "waits", l.Group)
}

func writeOfWait(l projectdir.Local, name string, content []byte) error {
	if err := os.MkdirAll(waitDir(l), 0o700); err != nil {
		return err
	}
	return atomicfile.Write(filepath.Join(waitDir(l), name), content, 0o600)
}

// SetWait replaces what ReadWait returns.
func SetWait(l projectdir.Local, w Wait) error {
	text, err := json.Marshal(w)
	if err != nil {
		return err
	}
	return writeOfWait(l, waitFile, text)
}

// ReadWait returns the zero value unless an upgrade waits.
func ReadWait(l projectdir.Local) (w Wait, err error) {
	text, err := os.ReadFile(filepath.Join(waitDir(l), waitFile))
	if errors.Is(err, os.ErrNotExist) || !IsClosed(l) || IsHalted(l) {
		return w, nil
	}
	if err != nil {
		return w, err
	}
	err = json.Unmarshal(text, &w)
	return w, err
}

// AskToOpen tells the upgrade that is under way to keep its new version, and to wait no longer.
func AskToOpen(l projectdir.Local) error {
	switch {
	case !IsClosed(l):
		return fmt.Errorf("%s is not closed for an upgrade", l.Group)
	case IsHalted(l):
		return fmt.Errorf("the upgrade of %s has failed, and it opens when its data is back", l.Group)
	}
	return writeOfWait(l, askFile, nil)
}

// IsAskedToOpen reports whether AskToOpen has succeeded since ForgetWait.
func IsAskedToOpen(l projectdir.Local) bool {
	_, err := os.Stat(filepath.Join(waitDir(l), askFile))
	return err == nil
}

// ForgetWait comes BEFORE an upgrade closes the application.
func ForgetWait(l projectdir.Local) error { return os.RemoveAll(waitDir(l)) }
