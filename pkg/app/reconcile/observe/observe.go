// Package observe collects the facts about a project from the engine, the disk and the project's record. It changes
// nothing and decides nothing, and it never takes an error for "nothing there".
//
// It runs on a node, in the helper process. Packages helper, engine and inventory call it, and so do the packages for backups.
package observe

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"net/netip"
	"os"
	"path"
	"path/filepath"
	"slices"
	"time"

	"github.com/moby/moby/client"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/app/census"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/app/space"
	"github.com/corebox-os/corebox/pkg/base/hostnet"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/box/datarecord"
	"github.com/corebox-os/corebox/pkg/box/hostpath"
	"github.com/corebox-os/corebox/pkg/box/hostport"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/condition"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// An Observer looks at one project.
type Observer struct {
	Local projectdir.Local
	// Engine is nil on a node that has never had a container, so that nobody starts boxd to ask.
	Engine client.APIClient
	Last   *census.Inspections
}

// Request reads the services of an assignment.
func Request(l projectdir.Local, a project.Assignment, purpose spec.Purpose) (spec.Request, error) {
	r := spec.Request{Purpose: purpose, Document: a.Document, Partial: a.Partial}
	for _, assigned := range a.Services {
		definition, err := l.Service(assigned.DefinitionID)
		if err != nil {
			return r, fmt.Errorf("cannot read service %s: %w", assigned.Name, err)
		}
		s := spec.Decode(definition)
		s.DefinitionID, s.Changed, s.Balanced, s.Consent = assigned.DefinitionID, assigned.Changed, assigned.Balanced, assigned.Consent
		s.Limits = assigned.Limits
		r.Services = append(r.Services, s)
	}
	return r, nil
}

// Assigned is Request for the assignment that the node has now.
func Assigned(l projectdir.Local, purpose spec.Purpose) (spec.Request, error) {
	a, err := l.Assignment()
	if err != nil {
		return spec.Request{}, err
	}
	return Request(l, a, purpose)
}

// Preview returns the request that the turn for an outline would have.
func Preview(l projectdir.Local, o project.Outline) (spec.Request, error) {
	r := spec.Request{Purpose: spec.Trial, Document: o.Document, Preview: true, Leaving: map[string]project.Consent{}}
	a, err := l.Assignment()
	if err != nil {
		return r, err
	}
	for _, definition := range o.Services {
		s := spec.Decode(definition)
		s.Consent, s.Balanced = o.Consents.Of(s.Name), slices.Contains(o.Balanced, s.Name)
		isAssigned := slices.ContainsFunc(a.Services, func(old project.Assigned) bool {
			if old.Name != s.Name {
				return false
			}
			before, err := l.Service(old.DefinitionID) // a turn downloads a damaged definition again
			return err == nil && old.Balanced == s.Balanced && bytes.Equal(spec.Encode(before.Outlined()), spec.Encode(definition))
		})
		s.Changed = !isAssigned || s.Consent != project.Consent{}
		if s.Once {
			s.Changed = a.Owes(definition, o.Document, slices.Contains(o.Skipped, s.Name), o.Services)
		}
		s.Limits.IsReturning, s.Postgres = slices.Contains(o.Returning, s.Name), o.Postgres[s.Name]
		s.Redis = o.Redis[s.Name]
		r.Services = append(r.Services, s)
	}
	for _, name := range o.Leaving {
		r.Leaving[name] = o.Consents.Of(name)
	}
	return r, nil
}

// An observation is one look at the node.
type observation struct {
	*state.Facts
	boxd     client.APIClient
	filesDir string                               // without symbolic links
	images   map[string]client.ImageInspectResult // by name; services often share one
}

func (o Observer) begin(r spec.Request) observation {
	r.Services = slices.Clone(r.Services)
	facts := &state.Facts{Request: r, Local: o.Local, Volumes: map[string]state.Volume{}}
	facts.Now, facts.Wants = time.Now(), map[string]condition.Want{}
	mounts := census.NewMounts()
	for _, s := range r.Services {
		facts.Wants[s.Name] = census.WantOf(o.Local, *s.Service, mounts)
	}
	return observation{facts, o.Engine, RealPath(o.Local.Path(project.FilesDir)), map[string]client.ImageInspectResult{}}
}

func (o Observer) look(ctx context.Context, r spec.Request) (observation, error) {
	v := o.begin(r)
	if v.boxd == nil {
		return v, nil
	}
	return v, v.findContainers(ctx, o.Last)
}

// Status returns how the project's containers are doing.
func (o Observer) Status(ctx context.Context, r spec.Request) (state.Status, error) {
	v, err := o.look(ctx, r)
	return v.Status, err
}

// Observe returns the facts for a request. A service that has its mounts already keeps them.
func (o Observer) Observe(ctx context.Context, r spec.Request) (*state.Facts, error) {
	v, err := o.look(ctx, r)
	if err != nil {
		return nil, err
	}
	v.readState()
	if err := v.resolveServices(ctx); err != nil {
		return nil, err
	}
	if v.boxd != nil {
		for _, find := range []func(context.Context) error{v.findOthers, v.findNetworks, v.findImageNames, v.findDeleted, v.findStrays} {
			if err := find(ctx); err != nil {
				return nil, err
			}
		}
	}
	if v.Purpose == spec.Trial || v.Preview { // also if boxd has never run; no other plan can refuse
		if v.Host, err = hostnet.Surroundings(v.Local.Root); err != nil {
			return nil, err
		}
	}
	if err := v.findDisks(); err != nil {
		return nil, err
	}
	v.inspectData()
	v.findPostgres()
	v.findRedis()
	v.inspectNode()
	v.findEntrance()
	o.findDatabases(ctx, v)
	v.IsShortOfSpace = space.IsShort(v.Local.Root)
	return v.Facts, nil
}

// Places returns only the assigned services of a project and its record, with their places found on the node.
func Places(ctx context.Context, l projectdir.Local, volumes map[string]state.Volume) (*state.Facts, error) {
	request, err := Assigned(l, spec.Repair)
	if err != nil {
		return nil, err
	}
	v := observation{&state.Facts{Request: request, Local: l, Volumes: volumes}, nil, RealPath(l.Path(project.FilesDir)), nil}
	v.Record, err = v.load(l)
	if err != nil {
		return nil, err
	}
	return v.Facts, v.resolveServices(ctx)
}

// load reads the record of any group, and finds its places on the node.
func (v observation) load(l projectdir.Local) (state.Record, error) {
	asData := func(p spec.MountedPlace) spec.MountedPlace {
		p = v.locate(p)
		p.IsSystem = p.IsSystem && isSpecial(p.Path) // a stored record may have sockets too
		return p
	}
	r, err := state.Load(l)
	data := slices.Collect(maps.Values(r.Data))
	if before := r.Transaction.Before; before != nil {
		data = slices.AppendSeq(data, maps.Values(before.Data))
	}
	for _, d := range data {
		for i, p := range d.Places {
			d.Places[i] = asData(p)
		}
	}
	for _, claim := range r.Claims {
		for i, p := range claim.Places {
			claim.Places[i] = asData(p)
		}
	}
	for location, p := range r.Adopted {
		r.Adopted[location] = asData(p)
	}
	return r, err
}

func (v observation) readState() {
	v.Record, v.Unreadable = v.load(v.Local)
	v.Record.Note(v.Containers)
	v.Unreadable = cmp.Or(v.Unreadable, state.Read(v.Local, project.JournalFile, &v.Journal))
	debts, err := datarecord.ReadDebts(v.Local.Root)
	v.Debts, v.Unreadable = debts[v.Local.Group], cmp.Or(v.Unreadable, err)
	v.Hold, v.IsDefined = v.Local.Hold(), Exists(v.Local.Path(spec.ComposeFile))
	v.Booted, v.Neighbours, v.Donor = map[string]bool{}, map[string]state.Neighbour{}, state.Record{}.Clone()
	for _, s := range v.Services {
		v.Booted[s.Name] = v.Purpose == spec.Boot && Exists(BootMark(v.Local, s.Name))
	}
	for _, l := range projectdir.Locals(v.Local.Root) {
		if l == v.Local {
			continue
		}
		a, noAssignment := l.Assignment()
		record, noRecord := v.load(l)
		n := state.Neighbour{Record: record, IsUnreadable: noAssignment != nil || noRecord != nil}
		n.Services = lists.Map(a.Services, func(s project.Assigned) string { return s.Name })
		v.Neighbours[l.Group] = n
		if v.adopts(l.Group) {
			v.Donor, v.Unreadable = record.Clone(), cmp.Or(v.Unreadable, noAssignment, noRecord)
		}
	}
}

func (v observation) adopts(name string) bool {
	return name != "" && v.Purpose == spec.Trial && slices.ContainsFunc(v.Services, func(s spec.Service) bool { return s.Consent.Adopt == name })
}

// BootMark returns the file that says that a service has been started in this boot.
func BootMark(l projectdir.Local, service string) string {
	return filepath.Join(l.Root, project.RunDir, l.Group+"."+service)
}

// Exists is true in doubt.
func Exists(name string) bool {
	_, err := os.Stat(name)
	return !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, unix.ENOTDIR)
}

// inspectNode looks for the paths, interfaces and ports that the services need.
func (v observation) inspectNode() {
	v.Paths, v.Interfaces, v.BusyPorts = map[string]state.Path{}, map[string]bool{}, map[spec.Port]bool{}
	paths := lists.Map(v.Journal.Swaps, func(s state.Swap) string { return s.Staged })
	listeners := map[string]map[uint16][]netip.Addr{} // by protocol
	for _, s := range v.Services {
		paths = append(paths, s.Devices...)
		paths = append(paths, lists.Map(s.VolumeEntries(), func(entry spec.VolumeEntry) string { return path.Clean(entry.Source) })...)
		paths = append(paths, lists.Map(s.Volumes, spec.Resource.BoundPath)...)
		for _, n := range s.Networks {
			_, err := net.InterfaceByName(n.Parent())
			v.Interfaces[n.Parent()] = err == nil
		}
		for _, port := range s.Ports {
			isChecked := v.Purpose == spec.Trial && (s.Changed || v.Preview) && port.Number() != 0
			if isChecked && listeners[port.Protocol] == nil {
				listeners[port.Protocol] = hostport.AllListeners(port.Protocol == "udp")
			}
			v.BusyPorts[port] = isChecked && slices.ContainsFunc(listeners[port.Protocol][port.Number()], port.Overlaps)
		}
	}
	for _, name := range slices.DeleteFunc(paths, func(name string) bool { return !path.IsAbs(name) }) {
		resolved := hostpath.Resolve(name)
		isKernels := spec.IsBelow("/sys", resolved) || spec.IsBelow("/proc", resolved)
		v.Paths[name] = state.Path{Resolved: resolved, Exists: Exists(resolved) || resolved == hostpath.Timezone, CanCreate: !isKernels && !hostpath.IsReadOnly(resolved)}
	}
}
