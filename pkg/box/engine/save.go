package engine

import (
	"errors"
	"maps"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/moby/moby/api/types/container"
	"github.com/opencontainers/runtime-spec/specs-go"

	"github.com/corebox-os/corebox/pkg/box/runtime"
	"github.com/corebox-os/corebox/pkg/box/spec"
)

// Saved is the folder with a container's saved processes, when there are any: it goes on
// from there at its next start.
func (e *Engine) Saved(id string) string { return filepath.Join(e.dir(id), "processes") }

func (e *Engine) isSaved(id string) bool {
	_, err := os.Stat(e.Saved(id))
	return err == nil
}

// CanSave says why the processes of a container, or of any when it is nil, cannot be saved
// and restored here.
func (e *Engine) CanSave(r *Record) error {
	if _, err := exec.LookPath("criu"); err != nil {
		return runtime.ErrNoCriu
	}
	switch {
	case r == nil:
	case r.Status != container.StateRunning:
		return errors.New("it is not running")
	case spec.IsSystem(r.Host):
		return errors.New("it is a system container")
	}
	return nil
}

// save ends a container's processes and keeps all that they are. When that fails they run on.
// The caller holds work.
func (e *Engine) save(c *Container) error {
	r := c.Record()
	if err := e.update(c, func(r *Record) { r.Stopped = true }); err != nil {
		return err
	}
	images := e.processes(r.ID)
	if err := e.runtime.Checkpoint(r.ID, images); err != nil {
		return errors.Join(err, os.RemoveAll(images.Dir), e.update(c, func(now *Record) { now.Stopped = r.Stopped }))
	}
	_, err := e.Wait(e.ctx, c, container.WaitConditionNotRunning)
	return err
}

func (e *Engine) processes(id string) runtime.Images {
	return runtime.Images{Dir: e.Saved(id), Work: e.run(id), TCP: true, Locks: true}
}

// closeConnections has criu restore open connections as closed ones: a container has another
// address now, perhaps.
func (e *Engine) closeConnections(id string, s *specs.Spec) error {
	path := filepath.Join(e.run(id), "criu.conf")
	annotations := map[string]string{"org.criu.config": path}
	maps.Copy(annotations, s.Annotations)
	s.Annotations = annotations
	return os.WriteFile(path, []byte("tcp-close\n"), 0o600)
}
