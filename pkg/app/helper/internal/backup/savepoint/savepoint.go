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
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/helper/internal/backup/operation"
	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/model/project"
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
	local project.Local
	// download writes some names of a source's place to the same names below a path, where it may find a part of their content.
	download func(ctx context.Context, from source, names []string, to string) error
	// boot is the ID of the kernel's present boot.
	boot string
	// failpoint is called before each change that a rollback makes. Tests interrupt it there.
	failpoint func() error
}

// Of returns the savepoint of a group, whether it exists or not.
func Of(n operation.Node, l project.Local, notef func(format string, args ...any)) *Savepoint {
	boot, _ := os.ReadFile("/proc/sys/kernel/random/boot_id") // without it, each boot counts as another
	client := resticClient{&operation.Operation{Node: n, Local: l, Notef: notef}}
	return &Savepoint{local: l, download: client.download, boot: strings.TrimSpace(string(boot)), failpoint: func() error { return nil }}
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
	Path    string
	Key     key
	Source  source // the zero value if it has no baseline
	Files   []file // none if it did not exist
	Reserve int64  // see reserveFor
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
	if j.Phase > preparing && j.Phase < done {
		return errors.New("an earlier upgrade has not finished putting the data back")
	}
	if err := errors.Join(j.removeStaging(), s.FreeReserves()); err != nil {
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
