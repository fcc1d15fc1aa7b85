package unitset

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/node/internal/systemdconf"
)

// This file concerns the volumes and networks of Quadlet files. They outlive their services, and the engine cannot change
// them, so new settings take effect only if they are deleted.

// The kinds of objects, as the engine's commands name them.
const (
	Volume  = "volume"
	Network = "network"
)

// An Object is a volume or a network that a service creates.
type Object struct {
	Kind, Name, Service string
	// Args are the options of the command that creates it.
	Args []string
	// Previous is the object of this name before the change, or nil.
	Previous *Object
}

// Found is what the engine has under the name of an Object.
type Found struct {
	Driver          string
	Options, Labels map[string]string
	Internal        bool
	EnableIPv6      bool
	Subnets         []string
	// MayHaveData is false only for a volume that is known to be empty.
	MayHaveData bool
	// Users are the names of its containers.
	Users []string
}

// commands returns the arguments of each command with which a unit starts.
func (u *Unit) commands() (all [][]string) {
	for _, line := range slices.Concat(u.settings.Values("Service", "ExecStartPre"), u.settings.Values("Service", "ExecStart")) {
		_, _, args := systemdconf.Command(expand(line, u.Name))
		all = append(all, args)
	}
	return all
}

func (s *Set) objects() (objects []Object) {
	for _, name := range s.Names() {
		u := s.Unit(name)
		if !u.IsGenerated || isTemplate(name) {
			continue
		}
		for _, args := range u.commands() {
			// What a command of the user creates in another kind of file is the user's to delete.
			if len(args) > 2 && "."+args[0] == path.Ext(u.Files[0]) && (args[0] == Volume || args[0] == Network) && args[1] == "create" {
				last := len(args) - 1
				objects = append(objects, Object{Kind: args[0], Name: args[last], Service: name, Args: args[2:last]})
			}
		}
	}
	return objects
}

// ChangedObjects returns the volumes and networks that are new, or have new settings.
func ChangedObjects(before, after *Set) (changed []Object) {
	previous := before.objects()
	for _, o := range after.objects() {
		if i := slices.IndexFunc(previous, func(p Object) bool { return p.Kind == o.Kind && p.Name == o.Name }); i >= 0 {
			o.Previous = &previous[i]
		}
		if o.Previous == nil || !slices.Equal(o.Previous.Args, o.Args) {
			changed = append(changed, o)
		}
	}
	return changed
}

func (o Object) assignments(option string) map[string]string {
	all := map[string]string{}
	for _, assignment := range systemdconf.OptionValues(o.Args, option) {
		key, value, _ := strings.Cut(assignment, "=")
		all[key] = value
	}
	return all
}

// IsOutdated reports whether the engine has the object with other settings. A new file adopts one that does not contradict it.
func (o Object) IsOutdated(f Found) bool {
	options := o.assignments("--opt")
	lacksDetail := !includes(f.Labels, o.assignments("--label")) || !includes(f.Options, options)
	switch {
	case o.Previous == nil && lacksDetail && !f.MayHaveData && len(f.Users) == 0: // as a deleted group leaves it
		return true
	case o.Kind == Volume && o.Previous == nil:
		return len(options) > 0 && !maps.Equal(options, f.Options)
	case o.Kind == Volume:
		return !maps.Equal(options, f.Options) || !o.hasLabels(f.Labels)
	case o.Previous != nil:
		return true
	}
	lacksSubnet := slices.ContainsFunc(systemdconf.OptionValues(o.Args, "--subnet"), func(subnet string) bool { return !slices.Contains(f.Subnets, subnet) })
	lacksIPv6 := slices.Contains(o.Args, "--ipv6") && !f.EnableIPv6
	driver := cmp.Or(append(systemdconf.OptionValues(o.Args, "--driver"), "bridge")...)
	return lacksSubnet || lacksIPv6 || driver != f.Driver || slices.Contains(o.Args, "--internal") != f.Internal
}

func includes(all, part map[string]string) bool {
	for key, value := range part {
		if all[key] != value {
			return false
		}
	}
	return true
}

// hasLabels compares only the labels that the change sets or drops.
func (o Object) hasLabels(found map[string]string) bool {
	wanted, previous := o.assignments("--label"), o.Previous.assignments("--label")
	for _, key := range slices.AppendSeq(slices.Collect(maps.Keys(wanted)), maps.Keys(previous)) {
		if wanted[key] != previous[key] && wanted[key] != found[key] {
			return false
		}
	}
	return true
}

// Obstacle says why an outdated object cannot be created again after some units have stopped, or returns "".
func (o Object) Obstacle(f Found, before *Set, stopped []string) string {
	if f.MayHaveData {
		return fmt.Sprintf("the volume %s exists with other settings, and may have data; keep its settings, or set another VolumeName= and copy the data", o.Name)
	}
	var ending []string
	for _, name := range stopped {
		for _, args := range before.Unit(name).commands() {
			ending = append(ending, systemdconf.OptionValues(args, "--name")...)
		}
	}
	for _, container := range f.Users {
		if !slices.Contains(ending, container) {
			return fmt.Sprintf("the %s %s exists with other settings, and the container %s uses it; remove that container first, or give the %[1]s another name",
				o.Kind, o.Name, container)
		}
	}
	return ""
}
