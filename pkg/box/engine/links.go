package engine

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/network"
)

// link reads NAME or NAME:ALIAS, as --link takes it on the usual network. Other networks have
// a name server, which knows the links of network.EndpointSettings.
func (e *Engine) link(wanted []string) (map[string]string, error) {
	links := map[string]string{}
	for _, text := range wanted {
		name, alias, _ := strings.Cut(text, ":")
		alias = cmp.Or(alias, name)
		c, err := e.Find(name)
		if errdefs.IsNotFound(err) {
			return nil, wrong("could not get container for %s: %v", name, err)
		}
		if err != nil {
			return nil, err
		}
		r := c.Record()
		if r.Host.NetworkMode.IsHost() {
			return nil, wrong("conflicting options: host type networking can't be used with links. This would result in undefined behavior")
		}
		links[path.Base(alias)] = r.ID // tools that recreate a container send "/db:/web/mysql", as inspect has it
	}
	return links, nil
}

// Unlink takes away the name that a container has for another.
func (e *Engine) Unlink(c *Container, alias string) error {
	if r := c.Record(); r.Links[alias] == "" {
		return errdefs.ErrNotFound.WithMessage("No such container: " + r.Name + "/" + alias)
	}
	c.work.Lock()
	defer c.work.Unlock()
	if err := c.checkUnpinned(); err != nil {
		return err
	}
	before := c.Record()
	err := e.update(c, func(r *Record) {
		r.Links = maps.Clone(r.Links)
		delete(r.Links, alias)
	})
	if err != nil || !before.Running() || !plugged(&before) {
		return err
	}
	if other, err := e.Find(before.Links[alias]); err == nil {
		if err := e.replaceLinkLine(before.ID, linkLine(new(other.Record()), alias), nil); err != nil {
			return err
		}
	}
	return e.openLinks(new(c.Record()))
}

// openLinks lets a container reach the exposed ports of those that it is linked to.
func (e *Engine) openLinks(r *Record) error {
	ports := map[string]network.PortSet{}
	for _, id := range r.Links {
		if other, err := e.Find(id); err == nil {
			ports[id] = other.Record().Config.ExposedPorts
		}
	}
	return e.Networks.Link(r.ID, ports)
}

// replaceLinkLine removes the line with the names of like from a container's /etc/hosts, and appends line.
func (e *Engine) replaceLinkLine(id string, like, line []byte) error {
	file := filepath.Join(e.dir(id), "hosts")
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	_, names, _ := bytes.Cut(like, []byte("\t"))
	lines := slices.DeleteFunc(bytes.SplitAfter(text, []byte("\n")), func(old []byte) bool {
		_, theirs, _ := bytes.Cut(old, []byte("\t"))
		return len(names) > 0 && bytes.Equal(theirs, names)
	})
	return os.WriteFile(file, append(bytes.Join(lines, nil), line...), 0o644) // in place: it is mounted
}

// Links returns what a container is linked to, as people read it: "/db:/web/mysql".
func (e *Engine) Links(r *Record) (links []string) {
	for _, alias := range slices.Sorted(maps.Keys(r.Links)) {
		if c, err := e.Find(r.Links[alias]); err == nil {
			links = append(links, fmt.Sprintf("/%s:/%s/%s", c.Record().Name, r.Name, alias))
		}
	}
	return links
}

// LinkNames returns the names that others have for containers, by their IDs: "/web/mysql".
func (e *Engine) LinkNames() map[string][]string {
	names := map[string][]string{}
	for _, c := range e.List() {
		r := c.Record()
		for alias, id := range r.Links {
			names[id] = append(names[id], "/"+r.Name+"/"+alias)
		}
	}
	for _, some := range names {
		slices.Sort(some)
	}
	return names
}

// linked returns the lines of /etc/hosts for the containers that one is linked to.
func (e *Engine) linked(r *Record) []byte {
	var out bytes.Buffer
	for _, alias := range slices.Sorted(maps.Keys(r.Links)) {
		if c, err := e.Find(r.Links[alias]); err == nil {
			out.Write(linkLine(new(c.Record()), alias))
		}
	}
	return out.Bytes()
}

// relink tells those that are linked to a container the address that it has just got.
func (e *Engine) relink(r *Record) error {
	for _, c := range e.List() {
		parent := c.Record()
		for alias, id := range parent.Links {
			if id != r.ID || !parent.Running() {
				continue
			}
			line := linkLine(r, alias)
			if err := e.replaceLinkLine(parent.ID, line, line); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkLinks refuses to start a container before those that it is linked to.
func (e *Engine) checkLinks(r *Record) error {
	for alias, id := range r.Links {
		if c, err := e.Find(id); err == nil {
			if other := c.Record(); !other.Running() {
				return errdefs.ErrConflict.WithMessage(fmt.Sprintf("Cannot link to a non running container: /%s AS /%s/%s", other.Name, r.Name, alias))
			}
		}
	}
	return nil
}

func linkLine(r *Record, alias string) []byte {
	bridge := r.Networks[network.NetworkBridge]
	if bridge == nil || !bridge.IPAddress.IsValid() {
		return nil
	}
	return fmt.Appendf(nil, "%s\t%s %s %s\n", bridge.IPAddress, alias, r.Config.Hostname, r.Name)
}
