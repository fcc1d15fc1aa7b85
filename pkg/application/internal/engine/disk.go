package engine

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/application/internal/delivery"
	"github.com/corebox-os/corebox/pkg/application/internal/observe"
	"github.com/corebox-os/corebox/pkg/application/internal/spec"
	"github.com/corebox-os/corebox/pkg/application/internal/state"
	"github.com/corebox-os/corebox/pkg/atomicfile"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

func (e *Engine) Load() (state.Record, error) { return state.Load(e.Local) }

func (e *Engine) Save(r state.Record) error { return r.Save(e.Local) }

func (e *Engine) SetHold(h project.Hold) error { return e.Local.SetHold(h) }

func (e *Engine) SetJournal(j state.Journal) error {
	return atomicfile.Write(e.Local.Path(project.JournalFile), spec.Encode(j), 0o600)
}

func (*Engine) Swap(s state.Swap) error {
	if _, err := os.Lstat(s.Staged); errors.Is(err, fs.ErrNotExist) { // it was made before
		return atomicfile.SyncDir(filepath.Dir(s.Path))
	}
	if err := unix.Rmdir(s.Path); err != nil && !errors.Is(err, unix.ENOENT) {
		if err := unix.Renameat2(unix.AT_FDCWD, s.Path, unix.AT_FDCWD, s.Aside, unix.RENAME_NOREPLACE); err != nil {
			return err
		}
	}
	if err := os.Rename(s.Staged, s.Path); err != nil {
		return err
	}
	return atomicfile.SyncDir(filepath.Dir(s.Path))
}

func (*Engine) Deliver(f *state.Facts, s spec.Service, treatments map[string]state.Treatment) error {
	return delivery.Deliver(f, s, treatments)
}

func (*Engine) Sweep(f *state.Facts, treatments map[string]state.Treatment) error {
	return delivery.Sweep(f, treatments)
}

func (e *Engine) MarkBooted(service string) error {
	name := observe.BootMark(e.Local, service)
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		return err
	}
	return os.WriteFile(name, nil, 0o600)
}
