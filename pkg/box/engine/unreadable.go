package engine

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/box/internal/recorddb"
	"github.com/corebox-os/corebox/pkg/box/runtime"
)

// format is the version of box.db; package recorddb says when it changes.
const format = 1

// An unreadable container has a record that this version cannot decode. The engine does not
// manage it, but leaves its record, processes and files alone, and every layer. If neither the record
// nor needsBucket tells its images, volumes and networks, it counts as a user of all.
type unreadable struct {
	salvaged *Container   // with the fields that could be decoded; never stored
	needs    *Record      // with only those; nil if they cannot be decoded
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

func (e *Engine) setAside(id string, data, needs []byte, reason error) {
	r := recorddb.Salvage[Record](data)
	r.ID = id
	r.Config = cmp.Or(r.Config, &container.Config{})
	r.Host = cmp.Or(r.Host, &container.HostConfig{})
	e.unreadable[id] = &unreadable{
		salvaged: &Container{record: r, changed: make(chan struct{})},
		needs:    cmp.Or(decodeNeeds(data), decodeNeeds(needs)),
		problem: errdefs.ErrConflict.WithMessage(fmt.Sprintf(
			"cannot read the record of container %[1]s: %[2]v; its data and whatever it may use are kept until 'docker rm --force %[1]s'", id, reason)),
		release: e.Images.Write(),
	}
}

// unreadableUsers returns the IDs of the unreadable containers that may have a volume or an image.
func (e *Engine) unreadableUsers(what string) []string {
	return e.unreadableWith(func(r *Record) bool { return slices.Contains(r.needs(), what) })
}

func (e *Engine) hasUnreadableMember(n *network.Network) bool {
	means := func(name string) bool { return name == n.Name || strings.HasPrefix(n.ID, name) }
	members := e.unreadableWith(func(r *Record) bool { return slices.ContainsFunc(slices.Collect(maps.Keys(r.Networks)), means) })
	return len(members) > 0
}

func (e *Engine) unreadableWith(has func(needs *Record) bool) (ids []string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for id, u := range e.unreadable {
		if u.needs == nil || has(u.needs) {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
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

// Warnings describes every record of a container, image, volume or network that cannot be decoded,
// every clean-up that has failed, and every setting of the daemon that has no effect.
func (e *Engine) Warnings() []string {
	warnings := append(e.Networks.Warnings(), e.config.Warnings...)
	warnings = append(warnings, e.leftovers.warnings()...)
	warnings = append(warnings, e.Volumes.Warnings()...)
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
	if pid := e.shims()[id]; pid != 0 && unix.Kill(-pid, unix.SIGKILL) == nil {
		e.gone(pid)
	}
	if err := errors.Join(e.clean(id), runtime.EndCgroup(e.cgroup(new(c.Record())))); err != nil {
		return fmt.Errorf("cannot stop container %s: %w", id, err)
	}
	if err := e.erase(c, false); err != nil {
		return err
	}
	e.mu.Lock()
	delete(e.unreadable, id)
	e.mu.Unlock()
	e.Images.Untidy()
	return u.release()
}
