package slots

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/base/jsonfile"
	"github.com/corebox-os/corebox/pkg/disk/kargs"
	"github.com/corebox-os/corebox/pkg/update/bootdisk"
)

const (
	argumentsFile  = "/run/corebox/kernel-arguments.json" // for users who cannot read the ESP
	argumentsIssue = "/run/issue.d/50-kernel-arguments.issue"
	stateLost      = "/run/corebox/state-lost"
)

// ApplyArguments is SyncArguments for the node that this process runs on.
func ApplyArguments(retry bool) (_ bootdisk.Arguments, err error) {
	d, err := bootdisk.Open()
	if err != nil {
		return bootdisk.Arguments{}, fmt.Errorf("cannot change the kernel arguments: %w", err)
	}
	defer func() { err = errors.Join(err, d.Close()) }()
	return SyncArguments(d, "/", retry)
}

// SyncArguments makes the next boot try the kernel arguments that the configs below root ask
// for, unless the node has them already. Those that have failed get another try only with
// retry. It leaves the result for ReadArguments, and a failure on the console.
func SyncArguments(d *bootdisk.Disk, root string, retry bool) (bootdisk.Arguments, error) {
	a, err := d.Arguments()
	if err != nil {
		return a, err
	}
	wanted, err := kargs.Load(os.DirFS(root))
	if err != nil {
		return a, errors.Join(err, publishArguments(root, a))
	}
	// Without STATE, /etc has none of the configs' files. That is no wish for the defaults.
	_, err = os.Stat(filepath.Join(root, stateLost))
	hasState := errors.Is(err, fs.ErrNotExist)
	settled := a.Status == bootdisk.Good && wanted.Equal(a.Kept)
	if hasState && !settled {
		if err := d.ProposeArguments(wanted, retry); err != nil {
			return a, errors.Join(err, publishArguments(root, a))
		}
		a, err = d.Arguments()
		if err != nil {
			return a, err
		}
	}
	return a, publishArguments(root, a)
}

func publishArguments(root string, a bootdisk.Arguments) (err error) {
	file := filepath.Join(root, argumentsFile)
	if a.Status == bootdisk.Good && a.Kept.Empty() {
		err = os.RemoveAll(file)
	} else {
		err = jsonfile.Write(file, a, 0o644)
	}
	if err != nil {
		return err
	}
	issue := filepath.Join(root, argumentsIssue)
	if a.Status != bootdisk.Failed {
		return os.RemoveAll(issue)
	}
	if err := os.MkdirAll(filepath.Dir(issue), 0o755); err != nil {
		return fmt.Errorf("cannot write the console message: %w", err)
	}
	text := strings.ReplaceAll(ArgumentsNote(a), `\`, `\\`) // getty expands escapes
	return atomicfile.Write(issue, []byte(text+"\n\n"), 0o644)
}

// ArgumentsNote says what is happening to new kernel arguments, or nothing if there are none.
func ArgumentsNote(a bootdisk.Arguments) string {
	switch a.Status {
	case bootdisk.Staged:
		return fmt.Sprintf("The next boot tries new kernel arguments (%v).", a.Proposed)
	case bootdisk.Trial:
		return fmt.Sprintf("New kernel arguments (%v) are on trial until the node is healthy.", a.Proposed)
	case bootdisk.Failed:
		return fmt.Sprintf("New kernel arguments (%v) were reverted: %s.\nChange the config, or run 'sudo nodectl kernel-arguments --retry' and reboot.", a.Proposed, a.Reason)
	}
	return ""
}

// ReadArguments returns what SyncArguments last found in this boot, or nil for the image's
// own arguments.
func ReadArguments() (*bootdisk.Arguments, error) {
	return jsonfile.ReadOptional[*bootdisk.Arguments](argumentsFile)
}
