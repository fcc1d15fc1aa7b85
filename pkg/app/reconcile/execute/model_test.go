package execute_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"time"

	"github.com/moby/moby/api/types/container"

	"github.com/corebox-os/corebox/pkg/app/reconcile/decide"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/box/datarecord"
	"github.com/corebox-os/corebox/pkg/box/httpprobe"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/condition"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file is a model of a node: an engine with Compose, a disk and a clock. programs_test.go has what runs on it.

var (
	errCrashed = errors.New("the process has crashed")
	errEngine  = errors.New("the engine has failed")
)

// A box is a container.
type box struct {
	state.Container
	program
	status     container.ContainerState
	exitCode   int
	failure    string
	hasPassed  bool      // its health check
	workEnds   time.Time // of a migration or a conversion
	deadline   time.Time // of the command that has started it
	start      int       // the value of node.starts at the container's last start
	hooksRanAt int       // the value of start when its post_start hooks last ran
	isCutOff   bool
	logKeptAt  int       // one more than start was when its log was last kept
	refused    directory // the data that it could not read
	unsaved    int       // acknowledged records that it saves when it exits
}

// A directory is a volume or a path of the node.
type directory struct{ records, format, version int }

type node struct {
	oracle
	gate
	strangers state.Containers
	now       time.Time
	serial    int
	starts    int                   // of all containers
	schema    int                   // the latest version of web that has started
	boxes     []*box                // newest first
	disk      map[string]*directory // by location
	// fallsThrough is the mount point that secondDisk is below while that is not mounted.
	fallsThrough string
	hasBlankDisk bool             // another disk is mounted there
	debts        datarecord.Group // as noded has copied them from the store

	group     string // as the planner sees it, if that is not shop
	record    state.Record
	hold      project.Hold
	journal   *state.OperationJournal
	isDefined bool
	damage    error
	document  string // of the compose.yaml

	programs     map[string]program // by the digest of a service
	deadline     time.Time
	countdown    int // calls until the interruption
	interruption func() error
	hasCrashed   bool
	page         func(*box) project.Status // is how a container responds, if its service has a domain
	pageTime     time.Duration
	sleepTime    time.Duration // of each sleep, if that matters
	meanwhile    func()        // is what somebody else does while a command sleeps, or nil
}

// call is each point at which the executor can be interrupted.
func (n *node) call() error {
	if n.hasCrashed {
		return errCrashed
	}
	n.countdown--
	if n.countdown == 0 {
		return n.interruption()
	}
	return nil
}

// change can be interrupted before its effect, and after it.
func (n *node) change(effect func()) error {
	if err := n.call(); err != nil {
		return err
	}
	effect()
	return n.call()
}

// onBox is change for a container, which may be gone.
func (n *node) onBox(verb string, c *state.Container, effect func(*box)) error {
	return n.change(func() {
		if b := n.find(c.ID); b != nil {
			n.log("   ", verb, b.Name, b.Image.Name, b.location())
			effect(b)
		}
	})
}

func (n *node) find(id string) *box {
	for _, b := range n.boxes {
		if b.ID == id {
			return b
		}
	}
	return nil
}

func (n *node) where(matches func(*box) bool) []*box {
	return slices.DeleteFunc(slices.Clone(n.boxes), func(b *box) bool { return !matches(b) })
}

func (n *node) of(service string) []*box {
	return n.where(func(b *box) bool { return b.Service == service })
}

func (b *box) runs() bool { return b.status == container.StateRunning }

func (b *box) location() string {
	if len(b.Mounts) == 0 {
		return ""
	}
	return b.Mounts[0].Location
}

func (n *node) Now() time.Time { return n.now }

// Sleep oversleeps, as on a very slow node, so that a timeout takes few rounds.
func (n *node) Sleep(_ context.Context, d time.Duration) {
	n.idle(cmp.Or(n.sleepTime, min(100*d, 10*time.Second)))
}

// idle is the time in which a command holds up no restart.
func (n *node) idle(d time.Duration) {
	if n.meanwhile != nil {
		n.meanwhile()
	}
	n.pass(d)
}

func (*node) Warnf(string, ...any) {}

func (*node) CheckOutput(c *state.Container) string {
	if c.Condition != condition.Unhealthy {
		return ""
	}
	return "[its health check] refused\n"
}

func (n *node) Status(_ context.Context, r spec.Request) (state.Status, error) {
	if err := n.call(); err != nil {
		return state.Status{}, err
	}
	status := state.Status{Now: n.now, Wants: map[string]condition.Want{}}
	for _, s := range r.Services {
		w := condition.Want{Group: "shop", Service: s.Name, Scale: s.Replicas, Once: s.Once, MayEnd: s.Once, IsHeld: n.hold.Has(s.Name), IsStopped: s.IsStopped()}
		w.LacksData = n.record.Data[s.Name].Service().With(n.debts[s.Name]).Gap(n.look).Text("shop", s.Name)
		status.Wants[s.Name] = w
	}
	for _, b := range n.boxes {
		c, now := b.Container, &container.State{Status: b.status, ExitCode: b.exitCode, Error: b.failure, Health: n.health(b)}
		c.Condition, c.Health, c.IsActive, c.IsListening = condition.Of(now), now.Health, b.runs(), true
		status.Containers = append(status.Containers, &c)
		status.Engine.Containers = append(status.Engine.Containers, container.InspectResponse{ID: c.ID, Name: c.Name, State: now, Config: b.config, HostConfig: &container.HostConfig{}})
	}
	return status, nil
}

func (n *node) Observe(ctx context.Context, r spec.Request) (*state.Facts, error) {
	status, err := n.Status(ctx, r)
	if err != nil {
		return nil, err
	}
	f := &state.Facts{
		Status: status, Request: r, Local: projectdir.Local{Group: cmp.Or(n.group, "shop")}, Record: n.record.Clone(), Hold: n.hold, IsDefined: n.isDefined, Unreadable: n.damage,
		Others:  state.Containers{{Name: "other-db-1", Project: "other", IsActive: true, Mounts: []spec.MountedPlace{placeAt("/data", foreignVolume)}}},
		Written: map[string]bool{}, Stamps: map[string]string{}, Definitions: map[string]spec.Service{}, Debts: n.debts,
		Disks: map[string]datarecord.Disk{secondDisk: n.look(secondDisk)},
	}
	f.Entrance, f.Others = n.entranceFacts(status), append(f.Others, n.strangers...)
	if n.damage != nil {
		f.Record = state.Record{}.Clone()
	}
	if n.journal != nil {
		f.Journal = *n.journal
	}
	f.Record.Note(f.Containers)
	for _, p := range f.Places() {
		d := n.disk[p.Location]
		f.Written[p.Location] = d != nil && d.version > 0
		if f.Written[p.Location] && f.NeedsStamp(p.Location) {
			f.Stamps[p.Location] = strconv.Itoa(d.version)
		}
	}
	for name, run := range f.Record.Runs {
		for _, id := range []string{run.DefinitionID, f.Record.KeptDefinitions[name]} {
			if p, exists := n.programs[id]; exists && p.source != "" {
				f.Definitions[id] = *p.service
			}
		}
	}
	return f, nil
}

func (n *node) look(string) datarecord.Disk {
	if n.hasBlankDisk {
		return datarecord.Disk{MountPoint: secondDisk, Created: 2, IsBlank: true}
	}
	return datarecord.Disk{MountPoint: cmp.Or(n.fallsThrough, secondDisk), Created: 1}
}

func placeAt(target, source string) spec.MountedPlace {
	if path.IsAbs(source) {
		return spec.MountedPlace{Target: target, Source: source, Location: source, Path: source}
	}
	return spec.MountedPlace{Target: target, Volume: source, Location: "volume:" + source, Path: "volume:" + source}
}

const cutOffHash = "cut off"

// Create does what Compose does.
func (n *node) Create(_ context.Context, u decide.Update) (ids []string, err error) {
	s := u.Service
	var inherited []spec.MountedPlace
	for _, m := range u.Inherit["1"] { // only services with one replica have anonymous volumes
		inherited = append(inherited, placeAt(m.Target, m.Source))
	}
	for _, number := range u.Revive {
		err := n.change(func() {
			n.add(s, number, "placeholder", state.PlaceholderHash).Mounts = inherited
		})
		if err != nil {
			return nil, err
		}
	}
	hash := s.Digest + s.Image.Name
	for _, p := range s.Redirected {
		hash += p.Location
	}
	if s.Once {
		hash += n.document
	}
	if u.IsCutOff {
		hash = cutOffHash
	}
	err = n.change(func() {
		existing, highest := n.of(s.Name), 0
		n.check(len(existing) <= s.Replicas, "Compose would remove a container of %s by itself", s.Name)
		for _, old := range existing {
			number, _ := strconv.Atoi(old.Number)
			highest = max(highest, number)
			if old.ConfigHash != hash || u.Force {
				n.mount(n.add(s, old.Number, old.ID+"_"+s.Name+"-"+old.Number, hash), s, old.Mounts)
				ids = append(ids, n.boxes[0].ID)
			}
		}
		for i := range s.Replicas - len(existing) {
			number := strconv.Itoa(highest + i + 1)
			n.mount(n.add(s, number, s.Name+"-"+number, hash), s, inherited)
			ids = append(ids, n.boxes[0].ID)
		}
	})
	return ids, err
}

func (n *node) add(s spec.Service, number, name, hash string) *box {
	n.serial++
	c := state.Container{ID: fmt.Sprintf("%012x", n.serial), Name: name, Project: "shop", Group: "shop", Service: s.Name, Number: number, ConfigHash: hash, Image: s.Image}
	n.boxes = slices.Insert(n.boxes, 0, &box{Container: c, program: n.programs[s.DefinitionID], status: container.StateCreated, isCutOff: hash == cutOffHash})
	return n.boxes[0]
}

func (n *node) mount(b *box, s spec.Service, inherited []spec.MountedPlace) {
	for _, m := range s.Mounts {
		switch {
		case m.Kind == spec.Named:
		case len(inherited) > 0:
			m.MountedPlace = inherited[0]
		default:
			m.MountedPlace = placeAt(m.Target, fmt.Sprintf("%064x", n.serial))
		}
		b.Mounts, b.Targets = append(b.Mounts, m.MountedPlace), append(b.Targets, m.Target)
		n.disk[m.Location] = cmp.Or(n.disk[m.Location], &directory{})
	}
}

func (n *node) Start(_ context.Context, c *state.Container) error {
	failure := errors.New("no such container")
	err := n.onBox("start", c, func(b *box) { failure = n.start(b) })
	return cmp.Or(err, failure)
}

func (n *node) Stop(_ context.Context, c *state.Container) error {
	return n.onBox("stop", c, func(b *box) {
		n.checkStop(b)
		n.exit(b, 143)
	})
}

func (n *node) Restart(ctx context.Context, c *state.Container) error {
	n.check(!n.hold.Has(c.Service), "%s is restarted while its data is copied", c.Name)
	if b := n.find(c.ID); b.writes() && b.refused == *n.disk[b.location()] { // it was asked to start on just this data
		defer func(asked [roles]int) { n.asked = asked }(n.asked)
		n.asked[b.role] = b.format()
	}
	return cmp.Or(n.Stop(ctx, c), n.Start(ctx, c))
}

func (*node) LastExit(_ context.Context, c *state.Container) state.Crash {
	return state.Crash{ExitCode: "3", Output: "no such role\n", Began: c.StartedAt, Ended: c.StartedAt}
}

func (n *node) FirstExit(ctx context.Context, c *state.Container, _ time.Time) state.Crash {
	return n.LastExit(ctx, c)
}

func (n *node) Remove(_ context.Context, c *state.Container) error {
	return n.onBox("remove", c, func(b *box) {
		n.check(!b.runs(), "%s is removed without a stop", b.Name)
		n.check(b.logKeptAt == b.start+1, "%s is removed without its log", b.Name)
		n.delete(b)
	})
}

// KeepLog always finds the disk full, which must fail nothing.
func (n *node) KeepLog(_ context.Context, c *state.Container, _ bool) error {
	if b := n.find(c.ID); b != nil && !b.runs() {
		b.logKeptAt = b.start + 1
	}
	return errors.New("no space left on device")
}

func (n *node) delete(b *box) { n.boxes = n.where(func(other *box) bool { return other != b }) }

func (n *node) Rename(_ context.Context, c *state.Container, name string) error {
	return n.onBox("rename", c, func(b *box) {
		n.check(len(n.where(func(other *box) bool { return other.Name == name })) == 0, "the name %s is taken", name)
		b.Name = name
	})
}

func (n *node) Rehearse(_ context.Context, s spec.Service) error {
	if n.programs[s.DefinitionID].flaw == typo {
		return errors.New("its image has no such program")
	}
	return n.call()
}

func (n *node) Probe(_ context.Context, c *state.Container) (bool, error) {
	b := n.find(c.ID)
	return b != nil && n.works(b), n.call()
}

func (n *node) Define(_ context.Context, r spec.Request, _ []state.Network) error {
	return n.change(func() { n.isDefined, n.document = true, r.Document })
}

func (n *node) Save(r state.Record) error {
	n.check(n.damage == nil, "state that could not be read is overwritten")
	return n.change(func() { n.record = r.Clone() })
}

func (n *node) Swap(s state.Swap) error {
	return n.change(func() {
		if staged := n.disk[s.Staged]; staged != nil {
			n.check(len(n.where(func(b *box) bool { return b.location() == s.Path })) == 0, "%s is replaced under a container", s.Path)
			n.disk[s.Aside], n.disk[s.Path] = n.disk[s.Path], staged
			delete(n.disk, s.Staged)
		}
	})
}

func (n *node) Undefine() error                           { return n.change(func() { n.isDefined = false }) }
func (n *node) Load() (state.Record, error)               { return n.record.Clone(), cmp.Or(n.call(), n.damage) }
func (n *node) SetHold(h project.Hold) error              { return n.change(func() { n.hold = h }) }
func (n *node) SetJournal(j state.OperationJournal) error { return n.change(func() { n.journal = &j }) }

// The model has no ports, output, standbys, networks, donors or shipped files.

func (n *node) Request(_ context.Context, c *state.Container, _ project.Route, patience time.Duration) (httpprobe.Response, error) {
	if n.pageTime > patience {
		return httpprobe.Response{Result: httpprobe.Plausible}, n.call()
	}
	return httpprobe.Response{Result: httpprobe.Plausible, Status: n.page(n.find(c.ID))}, n.call()
}

func (n *node) Ports(context.Context, *state.Container) ([]state.Listener, error) {
	return nil, n.call()
}
func (n *node) Output(context.Context, *state.Container) string                      { return "" }
func (n *node) Fence(context.Context, string) (func(), error)                        { return func() {}, n.call() }
func (n *node) CreateNetwork(context.Context, string) error                          { return n.call() }
func (n *node) RemoveNetwork(context.Context, state.Network) error                   { return n.call() }
func (n *node) RemoveImage(context.Context, string) error                            { return n.call() }
func (n *node) Deliver(*state.Facts, spec.Service, map[string]state.Treatment) error { return n.call() }
func (n *node) Sweep(*state.Facts, map[string]state.Treatment) error                 { return n.call() }
func (n *node) Reinstate(context.Context, state.Donor) error                         { return n.call() }
func (n *node) NoteRollBack(*state.Facts) error                                      { return n.call() }

func (n *node) MarkBooted(name string) error {
	n.isMarked = n.isMarked || name == state.TransactionMark
	return n.call()
}
