// Package savepoint brings back the data of an application as it was when an upgrade stopped its services, without a
// second copy of that data. The upgrade calls it in a node's helper process, with project.TurnLock. It stops and starts nothing.
// See docs/adr/0216-savepoints.md.
//
// The backup before a deploy leaves a baseline for each place, which says what the snapshot has. A savepoint is a
// manifest of all files, and those of their blocks that differ from the baseline. So each block is either on the node or
// in the snapshot. A rollback builds the files that differ from the manifest beside their place, and then renames them.
//
// All state is on the disk. Each step may run in another process, and may be repeated after a power cut.
package savepoint

import (
	"bytes"
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/backup/operation"
	"github.com/corebox-os/corebox/pkg/app/backup/writers"
	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
)

// The files of a savepoint, in the group's directory.
const (
	savepointDir = "savepoint"
	manifestFile = "manifest"
	blocksFile   = "blocks"
	journalFile  = "rollback"
)

// A Savepoint belongs to one group, which has at most one.
type Savepoint struct {
	local     projectdir.Local
	snapshots snapshots
	observer  observer
	notef     func(format string, args ...any)
	// untilRestore does some work, and ends it when a restore of the group begins.
	untilRestore func(context.Context, func(context.Context) error) error
	// boot is the ID of the kernel's present boot.
	boot string
	// failpoint is called before each change that a rollback makes. Tests interrupt it there.
	failpoint func() error
}

// snapshots reads the place of a source from its snapshot. Names are relative to the place.
type snapshots interface {
	// download writes some names to the same names below a path. It may find a part of a file's content there, and need not
	// replace a newer file.
	download(ctx context.Context, from source, names []string, to string) error
	// dump passes on a file, or a directory as a tar archive with the snapshot's paths.
	dump(ctx context.Context, from source, name string, read func(io.Reader) error) error
}

// An observer is a writers.Observer.
type observer interface {
	Start(ctx context.Context, paths []string) error
	Reset() error
	Log() (writers.Log, error)
	Stop() error
}

// Of returns the savepoint of a group, whether it exists or not.
func Of(n operation.Node, l projectdir.Local, notef func(format string, args ...any)) *Savepoint {
	boot, _ := os.ReadFile("/proc/sys/kernel/random/boot_id") // without it, each boot counts as another
	op := &operation.Operation{Node: n, Local: l, Notef: notef}
	return &Savepoint{
		local: l, snapshots: resticClient{op}, observer: writers.Observer{Local: l}, notef: notef, untilRestore: op.UntilRestore,
		boot: strings.TrimSpace(string(boot)), failpoint: func() error { return nil },
	}
}

// A manifest is all that a savepoint knows.
type manifest struct {
	Places   []place
	Blocks   map[sum]extent // in blocksFile
	Boot     string
	IsSealed bool
}

// A place is a directory or a single file.
type place struct {
	Path   string
	Key    key
	Source source // the zero value if it has no baseline
	Files  []file // none if it did not exist
	// IsShared says that it is a path of the node, to which others than the application may write.
	IsShared bool
}

func (s *Savepoint) path(name string) string { return s.local.Path(savepointDir, name) }

// Discard deletes the savepoint, and no leftover. It refuses if a rollback has replaced only a part of the data.
func (s *Savepoint) Discard() error {
	if err := s.clear(); err != nil {
		return err
	}
	return os.RemoveAll(sourcesDir(s.local))
}

func (s *Savepoint) clear() error {
	var j journal
	err := load(s.path(journalFile), &j)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if j.isHalfway() {
		return errors.New("an earlier upgrade has not finished putting the data back")
	}
	if err := errors.Join(j.removeStaging(), s.FreeReserves(), s.observer.Stop()); err != nil {
		return err
	}
	// Without its journal, a manifest could be rolled back to for a second time.
	err = os.Remove(s.path(manifestFile))
	if err == nil {
		err = atomicfile.SyncDir(s.path(""))
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return os.RemoveAll(s.path(""))
}

// A record is stored as a gob, because file names need not be UTF-8, and there may be millions.
type record interface {
	manifest | journal | baseline | reserves
}

func load[T record](name string, into *T) error {
	content, err := os.ReadFile(name)
	if err != nil {
		return err
	}
	if err := gob.NewDecoder(bytes.NewReader(content)).Decode(into); err != nil {
		return fmt.Errorf("cannot read %s: %w", name, err)
	}
	return nil
}

func store[T record](name string, value *T) error {
	var content bytes.Buffer
	if err := gob.NewEncoder(&content).Encode(value); err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
		return err
	}
	return atomicfile.Write(name, content.Bytes(), 0o600)
}
