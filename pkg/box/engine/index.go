package engine

import (
	"maps"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/mount"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// An index finds containers without a scan. The engine's mu guards it.
type index struct {
	ids   []string // sorted
	names map[string]*Container
	users map[string]map[string]*Container // by volume name or image ID, and then by ID
}

// needs returns the names of a container's volumes and the IDs of its images. Only reviewBinds adds to them.
// No volume has a colon in its name, and every image ID has one.
func (r *Record) needs() []string {
	return slices.Concat(r.images(), r.Bound, r.mounted(mount.TypeVolume))
}

// mounted returns the names of the volumes, or the IDs of the images, that a container mounts.
func (r *Record) mounted(kind mount.Type) (names []string) {
	for _, p := range r.Mounts {
		if p.Type == kind {
			names = append(names, p.Name)
		}
	}
	return names
}

// list adds a container. The caller holds mu.
func (e *Engine) list(c *Container) {
	r, x := c.Record(), &e.index
	e.containers[r.ID] = c
	at, _ := slices.BinarySearch(x.ids, r.ID)
	x.ids = slices.Insert(x.ids, at, r.ID)
	x.names[r.Name] = c
	x.use(c, r.ID, r.needs())
}

// use makes a container a user of volumes or images.
func (x *index) use(c *Container, id string, needs []string) {
	for _, what := range needs {
		if x.users[what] == nil {
			x.users[what] = map[string]*Container{}
		}
		x.users[what][id] = c
	}
}

// unlist undoes list.
func (e *Engine) unlist(c *Container) {
	e.mu.Lock()
	defer e.mu.Unlock()
	r, x := c.Record(), &e.index
	if e.containers[r.ID] != c {
		return
	}
	delete(e.containers, r.ID)
	at, _ := slices.BinarySearch(x.ids, r.ID)
	x.ids = slices.Delete(x.ids, at, at+1)
	delete(x.names, r.Name)
	for _, what := range r.needs() {
		delete(x.users[what], r.ID)
		if len(x.users[what]) == 0 {
			delete(x.users, what)
		}
	}
	for id := range c.execs {
		delete(e.execs, id)
	}
}

// withPrefix returns at most two of the IDs that begin with prefix.
func (x *index) withPrefix(prefix string) (ids []string) {
	at, _ := slices.BinarySearch(x.ids, prefix)
	return lists.Filter(x.ids[at:min(at+2, len(x.ids))], func(id string) bool { return prefix != "" && strings.HasPrefix(id, prefix) })
}

// users returns the containers that have a volume or an image, in no order.
func (e *Engine) users(what string) []*Container {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.Collect(maps.Values(e.index.users[what]))
}

// UserCount returns how many containers have the volume with a name, or the image with an ID.
func (e *Engine) UserCount(what string) int {
	e.mu.Lock()
	defer e.mu.Unlock()
	return len(e.index.users[what])
}

// ExecIDs returns the execs of a container that have not ended.
func (e *Engine) ExecIDs(c *Container) (ids []string) {
	e.mu.Lock()
	execs := slices.Collect(maps.Values(c.execs))
	e.mu.Unlock()
	for _, x := range execs {
		select {
		case <-x.Done():
		default:
			ids = append(ids, x.ID)
		}
	}
	slices.Sort(ids)
	return ids
}
