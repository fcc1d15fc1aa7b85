package engine

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/box/runtime"
	"github.com/corebox-os/corebox/pkg/internal/box/recorddb"
)

// format is the version of box.db; package recorddb says when it changes.
const format = 1

// An unreadable container has a record that this version cannot decode. The engine does not
// manage it, but leaves its record, processes and files alone, and every layer and volume,
// since it may need any of them.
type unreadable struct {
	salvaged *Container   // with the fields that could be decoded; never stored
	problem  error        // for the user
	release  func() error // lets the image store delete layers again
}

func decodeRecord(id string, data []byte) (r Record, err error) {
	if err := json.Unmarshal(data, &r); err != nil {
		return r, err
	}
	if r.ID != id || r.Config == nil || r.Host == nil {
		return r, errors.New("its ID or configuration is missing")
	}
	return r, nil
}

func (e *Engine) setAside(id string, data []byte, reason error) {
	r := recorddb.Salvage[Record](data)
	r.ID = id
	if r.Config == nil {
		r.Config = &container.Config{}
	}
	if r.Host == nil {
		r.Host = &container.HostConfig{}
	}
	e.unreadable[id] = &unreadable{
		salvaged: &Container{record: r, changed: make(chan struct{})},
		problem: errdefs.ErrConflict.WithMessage(fmt.Sprintf(
			"cannot read the record of container %[1]s: %[2]v; its data and all layers and volumes are kept until 'docker rm --force %[1]s'", id, reason)),
		release: e.Images.Write(),
	}
}

// checkUnreadable fails for the ID or name of an unreadable container. The caller holds mu.
func (e *Engine) checkUnreadable(what string) error {
	for id, u := range e.unreadable {
		if what != "" && (what == id || what == u.salvaged.Record().Name) {
			return u.problem
		}
	}
	return nil
}

// Unreadable returns the IDs of the containers whose records cannot be decoded. List leaves
// them out.
func (e *Engine) Unreadable() []string {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.Sorted(maps.Keys(e.unreadable))
}

// Warnings describes every record of a container, image or network that cannot be decoded,
// every clean-up that has failed, and every setting of the daemon that has no effect.
func (e *Engine) Warnings() []string {
	warnings := append(e.Networks.Warnings(), e.config.Warnings...)
	warnings = append(warnings, e.leftovers.warnings()...)
	if err := e.Images.Leftover(); err != nil {
		warnings = append(warnings, "cannot clean up unused image data yet: "+err.Error())
	}
	images, err := e.Images.Unreadable()
	if err != nil {
		warnings = append(warnings, "cannot check the images: "+err.Error())
	}
	for id, reason := range images {
		warnings = append(warnings, fmt.Sprintf(
			"cannot read image %[1]s: %[2]v; all layers are kept until it is pulled again, or until 'docker rmi --force %[1]s'", id, reason))
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, u := range e.unreadable {
		warnings = append(warnings, u.problem.Error())
	}
	slices.Sort(warnings)
	return warnings
}

// RemoveUnreadable kills and removes one of the Unreadable containers. Its volumes stay.
func (e *Engine) RemoveUnreadable(id string) error {
	e.mu.Lock()
	u := e.unreadable[id]
	e.mu.Unlock()
	if u == nil || !IsID(id) { // a damaged key must not become a path
		return errdefs.ErrNotFound.WithMessage("No such container: " + id)
	}
	c := u.salvaged
	c.work.Lock()
	defer c.work.Unlock()
	if c.removed {
		return nil
	}
	shims, err := e.shims()
	if err != nil {
		return err
	}
	if pid := shims[id]; pid != 0 && unix.Kill(-pid, unix.SIGKILL) == nil {
		e.gone(pid)
	}
	if err := errors.Join(e.clean(id), runtime.EndCgroup(e.cgroup(new(c.Record())))); err != nil {
		return fmt.Errorf("cannot stop container %s: %w", id, err)
	}
	if err := e.remove(c, false); err != nil {
		return err
	}
	e.mu.Lock()
	delete(e.unreadable, id)
	e.mu.Unlock()
	e.Images.Untidy()
	return u.release()
}
