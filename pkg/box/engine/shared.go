package engine

import (
	"maps"
	"strings"

	"github.com/moby/moby/api/types/container"
)

// This file finds the containers whose namespaces a container shares.

// inContainer begins a mode that has a container share a namespace of another one.
const inContainer = "container:"

// sharedModes returns the settings that a request can point at another container, by the kind of namespace.
func sharedModes(host *container.HostConfig) map[string]*string {
	return map[string]*string{"net": (*string)(&host.NetworkMode), "ipc": (*string)(&host.IpcMode), "pid": (*string)(&host.PidMode)}
}

// resolveShared returns new values for a record's Host and SharedNames. Each mode gets the ID of the container that it names, as in
// Docker, so that a rename does not matter. If that container has been removed, its successor under the requested name takes its
// place: a Quadlet unit makes a new container at each start. A mode whose container does not exist stays as it is.
func (e *Engine) resolveShared(r *Record) (*container.HostConfig, map[string]string) {
	host, names := *r.Host, map[string]string{}
	maps.Copy(names, r.SharedNames)
	for kind, mode := range sharedModes(&host) {
		name, isShared := strings.CutPrefix(*mode, inContainer)
		if !isShared {
			continue
		}
		other, err := e.Find(name)
		if err != nil && names[kind] != "" {
			name = names[kind]
			other, err = e.Find(name)
		}
		if err != nil {
			continue
		}
		id := other.Record().ID
		*mode = inContainer + id
		if name != id {
			names[kind] = name
		}
	}
	return &host, names
}

// followShared stores the result of resolveShared, if that is news.
func (e *Engine) followShared(c *Container) error {
	r := c.Record()
	host, names := e.resolveShared(&r)
	isSame := func(a, b *string) bool { return *a == *b }
	if maps.EqualFunc(sharedModes(host), sharedModes(r.Host), isSame) {
		return nil
	}
	return e.update(c, func(r *Record) { r.Host, r.SharedNames = host, names })
}
