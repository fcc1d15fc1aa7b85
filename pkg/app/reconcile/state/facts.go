package state

import (
	"cmp"
	"encoding/json"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/base/hostnet"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/box/datarecord"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/condition"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A Status is how a project's containers are doing. It is cheap enough to be polled.
type Status struct {
	Now        time.Time
	Containers Containers                // of the group's services, newest first
	Wants      map[string]condition.Want // by service
	Engine     condition.Facts           // the same containers, for package condition
}

// Facts are all that a plan depends on.
type Facts struct {
	Status
	// Request has its services with their mounts and the IDs of their images.
	spec.Request
	Local     projectdir.Local
	IsDefined bool // the node has a compose.yaml of the group

	Record   Record // up to date with the containers
	Hold     project.Hold
	Journal  OperationJournal
	Entrance EntranceFacts
	// Unreadable says why Record, Journal or Files may be incomplete.
	Unreadable error
	// Definitions has the definitions that services have last run with or keep, where they differ from the requested definitions.
	Definitions map[string]spec.Service
	Booted      map[string]bool // the services that a Boot has started

	Others      Containers           // of the whole node: one-off containers, and the containers of other projects
	Neighbours  map[string]Neighbour // the node's other groups, also deleted groups
	Donor       Record               // of the project that a consent adopts
	Networks    []Network
	FreeSubnets *int             // how many more networks can get an IPv4 subnet; nil if that is not known
	Host        *hostnet.Network // what no new subnet may hide; nil if that is not known
	Volumes     map[string]Volume
	ImageIDs    map[string]string // of the names that the group's containers were created with

	// IsShortOfSpace says that the disk with the images and the volumes is nearly full.
	IsShortOfSpace bool

	// Written says of each location of Places whether it has anything but directories and the project's files. In doubt it has.
	Written map[string]bool
	// Stamps change with the content of the locations that NeedsStamp selects. A stamp is missing if the data is too large.
	Stamps    map[string]string
	HasFiles  bool // some were delivered
	Files     []FileMount
	Unsent    map[string]string   // by the location of a donor's directory, a file that its successor would not get from the project
	Differing map[string]string   // by the same location, a file of the project that the directory lacks, or has in another version
	Edited    map[string][]string // by service, its read-only files that somebody has changed on the node
	Rewritten map[string][]string // by service, the files in its read-only directories that the request changes or drops

	// Postgres has the major versions of the data directories in each written location. It is known only to a trial that changes a service with such an image.
	Postgres map[string][]string
	// Redis is known only to a trial, of the changed services that run Redis or Valkey before and after.
	Redis map[string]RedisChange

	// Disks has the file system that each path of the node among Places is on now. OwnDisk is the project's mount point.
	Disks   map[string]datarecord.Disk
	OwnDisk string
	// VolumeDir has the engine's own volumes. Disks has that path in their place.
	VolumeDir string
	Debts     datarecord.Group // that the cluster has to the project's services, on whichever node

	// InContainers names, by service, the data that is in no mount. It is known only to a preview, of the services that leave.
	InContainers map[string][]string
	Strays       map[string]Stray // by service; known only to a preview

	Paths      map[string]Path    // the node's paths that the services or the journal name
	Interfaces map[string]bool    // the node's interfaces that networks need
	BusyPorts  map[spec.Port]bool // on which a program listens
}

// Places returns the places that a plan may ask about, some of them twice.
func (f *Facts) Places() (places []spec.MountedPlace) {
	for _, r := range []Record{f.Record, f.Donor} {
		for name, d := range r.Data {
			s, _ := f.Find(name)
			for _, p := range d.Places {
				places = append(places, p)
				for _, m := range s.Mounts { // which would hide a part of it
					if rest, isInside := spec.Below(p.Target, m.Target); isInside && rest != "" {
						places = append(places, p.Inside(rest))
					}
				}
			}
		}
	}
	for _, s := range f.Services {
		for _, m := range s.Mounts {
			isConfig := m.ReadOnly && m.Volume == ""
			if m.Kind == spec.Named && !m.IsSystem && !isConfig {
				places = append(places, m.MountedPlace)
			}
			if m.Kind == spec.Inherited {
				places = append(places, f.Anonymous(f.Record.Volumes[s.Name], m.Target)...)
			}
		}
	}
	return slices.AppendSeq(places, maps.Values(f.Record.Adopted))
}

// Definition returns the definition that a service has last run with. If that is not known, the result has only a name.
func (f *Facts) Definition(service string) spec.Service {
	definitionID := f.Record.Runs[service].DefinitionID
	if s, isKnown := f.Definitions[definitionID]; isKnown {
		return s
	}
	if s, isWanted := f.Find(service); isWanted && s.DefinitionID == definitionID && definitionID != "" {
		return s
	}
	return spec.Service{Service: &project.Service{Name: service}}
}

// ReadByDonor returns the path that a container of `docker compose up` only reads, where its successor has a relative mount.
func (f *Facts) ReadByDonor(s spec.Service, m spec.Mount) (spec.MountedPlace, bool) {
	donors := f.Others.Where(func(c *Container) bool { return c.IsByHand() && c.Project == s.Consent.Adopt })
	for _, c := range donors.Of(s.Name) {
		for _, place := range c.Mounts {
			if m.Shipped != "" && place.Target == m.Target && place.ReadOnly && place.Volume == "" {
				return place, true
			}
		}
	}
	return spec.MountedPlace{}, false
}

// Anonymous returns the places of a service's last anonymous volumes at a target, also if a later revision mounted something else.
func (f *Facts) Anonymous(volumes Volumes, target string) (places []spec.MountedPlace) {
	for _, number := range slices.Sorted(maps.Keys(volumes)) {
		if name := volumes.At(number, target); name != "" && !project.IsScratchPath(target) {
			volume, location := f.Volumes[name], spec.VolumeLocation(name, "")
			places = append(places, spec.MountedPlace{Target: target, Source: volume.Mountpoint, Volume: name, Location: location, Path: cmp.Or(volume.Path, location)})
		}
	}
	return places
}

// NeedsStamp reports whether a service asks for another image than has last run on a location. A stamp costs a walk.
func (f *Facts) NeedsStamp(location string) bool {
	if len(f.Record.Trial.Donors) > 0 && f.Purpose != spec.Trial {
		return true
	}
	return slices.ContainsFunc(f.Services, func(s spec.Service) bool {
		h, found := f.Record.HistoryOf(location, s.Name, Owns(f.Request, s))
		if found {
			return !h.Image.Is(s.Image) || h.IsUnproven || f.UndoesImageOf(s.Name)
		}
		mountsIt := f.Record.Data[s.Name].Has(location) || slices.ContainsFunc(s.Mounts, func(m spec.Mount) bool {
			inheritsIt := Data{Places: f.Anonymous(f.Record.Volumes[s.Name], m.Target)}.Has(location) // maybe from its former name
			return !m.ReadOnly && (m.Location == location || inheritsIt)
		})
		return mountsIt && f.Purpose == spec.Trial && s.Changed && !s.Once && s.Replicas > 0
	})
}

// UndoesImageOf reports whether the request takes back a trial that has given a service another image on its data.
func (f *Facts) UndoesImageOf(service string) bool {
	last := f.Record.Trial
	goesBack := f.Purpose == spec.Revert || f.Purpose == spec.Boot
	return goesBack && !f.Partial && !last.Reverted && last.Document != f.Document && slices.Contains(last.NewWriters, service)
}

// A Container is as it was when it was observed.
type Container struct {
	ID, Name                                    string
	Project, Group, Service, Number, ConfigHash string // its labels
	IsOneOff, HasLock                           bool
	Image                                       spec.Image
	Mounts                                      []spec.MountedPlace // its volumes and bind mounts
	Targets                                     []string            // of all its mounts
	NetworkMode                                 string
	Networks                                    []string
	Ports                                       []container.PortSummary

	HasStarted bool // ever
	IsActive   bool // it has a process, or is about to get a process

	Inspected json.RawMessage // see Donor; known only of a donor

	// The rest is known only of the group's own.

	Condition   condition.Condition
	Aliases     []string // on any of its networks
	StartedAt   time.Time
	Restarts    int
	Health      *container.Health
	WasUpdated  bool // by `docker update`
	IsListening bool // on all its published ports; known only of a successor that Facts has
	// Listeners are known only in Facts, and only while a service with the container's image has a Preparation.
	Listeners []Listener
}

// PlaceholderHash is the ConfigHash of a container that only carries volumes to its successor.
const PlaceholderHash = "outdated"

// IsByHand reports whether `docker compose up` has made the container.
func (c *Container) IsByHand() bool { return c.Group == "" && c.ConfigHash != "" && !c.IsOneOff }

// HasMounts reports whether the container has all of some.
func (c *Container) HasMounts(mounts []mount.Mount) bool {
	isMissing := func(m mount.Mount) bool {
		return !slices.ContainsFunc(c.Mounts, func(has spec.MountedPlace) bool {
			return has.Target == m.Target && cmp.Or(has.Volume, has.Source) == m.Source
		})
	}
	return !slices.ContainsFunc(mounts, isMissing)
}

// Containers come newest first, and so before the containers that they depend on.
type Containers []*Container

// Where returns the containers that match.
func (all Containers) Where(matches func(*Container) bool) (some Containers) {
	return lists.Filter(all, matches)
}

// Of returns the containers of a service.
func (all Containers) Of(service string) Containers {
	return all.Where(func(c *Container) bool { return c.Service == service })
}

// Active returns the containers that can write.
func (all Containers) Active() Containers {
	return all.Where(func(c *Container) bool { return c.IsActive })
}

// Find takes the beginning of an ID, and returns nil if there is no such container.
func (all Containers) Find(id string) *Container {
	return lists.First(all, func(c *Container) bool { return strings.HasPrefix(c.ID, id) })
}

// A Handover is a replacement of a container that is under way.
type Handover struct {
	Old  *Container // nil once it is gone
	New  *Container
	Name string // that New gets
}

// Handovers finds the handovers of a service by the names that Compose gives to successors: the old container's short ID,
// and the final name. So the engine itself is the journal of replacements.
func (all Containers) Handovers(s spec.Service) (handovers []Handover) {
	for _, c := range all.Of(s.Name) {
		id, name, _ := strings.Cut(c.Name, "_")
		isID := len(id) == 12 && strings.Trim(id, "0123456789abcdef") == ""
		if isID && name != "" && c.Name != s.ContainerName {
			handovers = append(handovers, Handover{all.Find(id), c, name})
		}
	}
	slices.SortFunc(handovers, func(a, b Handover) int { return strings.Compare(a.Name, b.Name) })
	return handovers
}

// A Neighbour is another group of the node.
type Neighbour struct {
	Services     []string // that the node is assigned
	Record       Record
	IsUnreadable bool // only its containers tell what it uses
}

// A Network is a network that the engine has.
type Network struct {
	ID, Name     string
	Project, Key string // its labels
	Subnets      []netip.Prefix
	IsOutdated   bool // it is the group's, and the request has other options or another name for its key
}

// A Volume is a volume that the engine has.
type Volume struct {
	spec.Resource
	Mountpoint string
	Path       string // where its files really are; see observe.PathOf
	Project    string // if Compose has created it
}

// A Stray is what a container has written to its own layer while a place of it is empty, as with a mistyped target.
type Stray struct {
	Place spec.MountedPlace
	Bytes uint64
}

// A Path describes a path of the node.
type Path struct {
	Resolved          string // where the engine looks for it
	Exists, CanCreate bool
}

// A FileMount is a relative bind mount that a service can write to, or once could. All names are below project.FilesDir.
type FileMount struct {
	Source    string
	Services  []string // that have files in it
	IsWritten bool
	IsKnown   bool // it has had a delivery or a container
	// CededAs is its location if it belongs to its services, whatever the project has for it.
	CededAs string
	// Changed and Dropped are the differences of the project from the last delivery.
	Changed, Dropped []string
	Withheld         []string // by an earlier --keep-files
	// CanTakeBack says that the differences come from a --replace-files that the service has not built on.
	CanTakeBack bool
	// CanMerge says that the differences concern no file that the service has written.
	CanMerge bool
}

// A Treatment is what a delivery does to a FileMount.
type Treatment int

// The treatments.
const (
	Update Treatment = iota
	Leave
	Accept   // leave it, and count the project's files as delivered
	Withhold // accept it until a consent replaces those files
	Receive  // withhold whatever differs, because a move or a restore has replaced what was delivered
	Merge    // write only the files that the project has changed, and delete only the files of a failed revision
)

// A Listener is a published or exposed TCP port of a container.
type Listener struct {
	Port      uint16 // in the container
	Published string // on the node, or ""
	Accepts   bool
}
