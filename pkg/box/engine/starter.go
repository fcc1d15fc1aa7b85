package engine

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/box/internal/starter"
)

// starterFile has the name of the last unit that has asked for a container's start.
func (e *Engine) starterFile(id string) string { return filepath.Join(e.dir(id), "started-by") }

// NoteStarter remembers that a unit asks for a container's start. A later start by hand does not change that.
func (e *Engine) NoteStarter(c *Container, unit string) error {
	if unit == "" {
		return nil
	}
	c.work.Lock()
	defer c.work.Unlock()
	file := e.starterFile(c.Record().ID)
	if c.removed {
		return nil
	}
	return atomicfile.Update(file, []byte(unit), 0o600)
}

// CheckUnowned fails if a unit or an application would start a container again after it has moved to a destination.
func (e *Engine) CheckUnowned(r *Record, destination string) error {
	unit, err := os.ReadFile(e.starterFile(r.ID))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return starter.Check(e.ctx, nodeRoot(), starter.Container{Name: r.Name, Labels: r.Config.Labels, StartedBy: string(unit)}, destination)
}
