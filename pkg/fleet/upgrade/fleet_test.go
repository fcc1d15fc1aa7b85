package upgrade

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/pools"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/control/runner"
	"github.com/corebox-os/corebox/pkg/control/upgrades"
	"github.com/corebox-os/corebox/pkg/fleet/driver"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/permit"
	"github.com/corebox-os/corebox/pkg/update/control"
)

// How long the steps of a simulated updater take.
const (
	downloadTime = 2 * time.Second
	bootTime     = 20 * time.Second
	gateTime     = 5 * time.Second
	updateTime   = downloadTime + bootTime + gateTime
)

// A node has an updater in the time of a synctest bubble. The fleet's lock guards it.
type node struct {
	registry.Node
	facts      driver.Facts
	isOff      bool
	boots      int
	findings   []finding.Finding
	services   []string
	soakChecks map[string]bool
	err        error // instead of its facts

	failsWith    string // a version that its health gate refuses
	badDelta     bool   // a delta does not apply
	refusal      error  // of every bundle
	hangsWith    string // a version whose health gate takes an hour
	drainTime    time.Duration
	dropsPackets bool
	staysOff     bool   // after its next reboot
	isBusy       bool   // the reboot lock holds its reboot up
	putsOff      string // the cause with which it says "not now"
	onBoot       func() // into another version
	update       int    // counts them, so that one which is cancelled ends
	received     []int  // the sizes of its bundles
	orders       []nodeapi.UpgradeOrder
	confirmation int
	rollbacks    int
}

func (n *node) isForced() bool { return len(n.orders) > 0 && n.orders[len(n.orders)-1].Force }

// A fleet is a Site whose first replica that is up runs the real driver.
type fleet struct {
	t     *testing.T
	user  upgrades.Caller
	tasks sync.WaitGroup
	ctx   context.Context

	mu          sync.Mutex
	nodes       []*node
	groups      map[string]rollout.Rollout
	progress    map[string]rollout.Progress
	revoked     map[string]time.Time
	permits     map[string]permit.Record // in which the coordinator remembers the names in DNS
	state       upgrades.State
	bundles     map[string][]byte
	keepErr     error
	changed     chan struct{} // closed at each change
	reboots     []string      // the nodes, in order
	mostDown    int           // at once, for an update
	lacksDriver bool
	restarts    int    // of the driver, as after the loss of its lease
	check       func() // at each change
}

// simulate runs a test with nodes a, b and so on, which run 1. The first three have replicas.
func simulate(t *testing.T, size int, test func(*testing.T, *fleet)) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		f := &fleet{t: t, ctx: ctx, user: upgrades.Caller{Name: "ann", ID: "id-of-ann", IsOperator: true}, state: upgrades.NewState(), bundles: map[string][]byte{}, permits: map[string]permit.Record{}, changed: make(chan struct{}), check: func() {}}
		defer f.tasks.Wait()
		defer stop()
		for range size {
			f.join()
		}
		f.tasks.Go(f.lead)
		test(t, f)
	})
}

func (f *fleet) join() *node {
	n := &node{facts: driver.Facts{TakesOrders: true}}
	n.facts.Status = control.Status{State: control.Unconfigured, Platform: "x86-64/default", Strategy: "auto", Running: control.Slot{Version: "1"}}
	f.edit(func() {
		n.Name = string(rune('a' + len(f.nodes)))
		n.MachineID, n.Replica = "machine-"+n.Name, len(f.nodes) < 3
		f.nodes = append(f.nodes, n)
	})
	return n
}

func (f *fleet) edit(change func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	change()
	f.check()
	close(f.changed)
	f.changed = make(chan struct{})
}

func (f *fleet) node(name string) *node { return f.nodes[name[0]-'a'] }

// set changes the nodes whose names are the letters of a text.
func (f *fleet) set(names string, change func(*node)) {
	f.edit(func() {
		for _, name := range names {
			change(f.node(string(name)))
		}
	})
}

func off(n *node)    { n.isOff = true }
func on(n *node)     { n.isOff, n.boots = false, n.boots+1 }
func pinned(n *node) { n.facts.Status.Pin = "1" }

// versions returns what each node runs, such as 2211.
func (f *fleet) versions() (text string) {
	synctest.Wait()
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, n := range f.nodes {
		text += n.facts.Status.Running.Version
	}
	return text
}

func (f *fleet) after(d time.Duration) string {
	time.Sleep(d)
	return f.versions()
}

func (f *fleet) status() upgrades.Status {
	state, _ := f.Read(f.ctx) // it never fails
	name, _ := state.Latest()
	return state.Status(name)
}

func (f *fleet) Caller() upgrades.Caller { return f.user }
func (f *fleet) Replicas() Replicas      { return f }

func (f *fleet) Nodes(context.Context) ([]registry.Entry, error) {
	view, _ := f.View()
	return view.Nodes, nil
}

func (f *fleet) Confirm(_ context.Context, n registry.Node) error {
	f.set(n.Name, func(n *node) { n.confirmation++ })
	return nil
}

func (f *fleet) Follow(ctx context.Context, each func(driver.View)) {
	for ctx.Err() == nil {
		view, changed := f.View()
		each(view)
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

func (f *fleet) View() (driver.View, <-chan struct{}) {
	f.mu.Lock()
	defer f.mu.Unlock()
	v := driver.View{Cluster: pools.Cluster{Groups: f.groups, Progress: f.progress, Services: map[string][]string{}}, Revoked: f.revoked}
	for _, n := range f.nodes {
		e := registry.Entry{Node: n.Node}
		if !n.isOff {
			e.Status = &registry.Status{BootID: fmt.Sprint(n.Name, n.boots), Version: n.facts.Status.Running.Version, Findings: n.findings}
			e.Status.SoakChecks = n.soakChecks
			v.Services[n.Name] = n.services
		}
		if u := n.facts.Status.Update; u != nil && !n.isOff {
			e.Status.Update = "waiting:" + u.Version
		}
		v.Nodes = append(v.Nodes, e)
	}
	v.Permits = maps.Clone(f.permits)
	maps.Copy(v.Permits, v.Outdated(func(pools.Absence) time.Duration { return pools.MaxLag }))
	f.permits = v.Permits
	return v, f.changed
}

func (f *fleet) Read(context.Context) (upgrades.State, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.state.Clone(), nil
}

func (f *fleet) Keep(_ context.Context, _ registry.Node, b upgrades.Bundle, content io.Reader) error {
	data, err := io.ReadAll(content)
	if err == nil && f.keepErr == nil {
		f.edit(func() { f.bundles[b.Digest] = data })
	}
	return errors.Join(err, f.keepErr)
}

func (f *fleet) Order(ctx context.Context, _ registry.Node, r upgrades.Request) (orders upgrades.Orders, err error) {
	nodes, _ := f.Nodes(ctx) // it never fails
	f.edit(func() {
		orders, err = f.state.After(r, f.user, nodes, time.Now())
		if err == nil {
			f.state.Orders, f.state.Revision = orders, f.state.Revision+1
		}
	})
	if err != nil {
		return orders, nodeapi.Failure{Text: err.Error(), Code: errcode.Other}.Err()
	}
	return orders, nil
}

func (f *fleet) Remember(ctx context.Context, options map[string]string) error {
	_, err := f.Order(ctx, registry.Node{}, upgrades.Request{Verb: upgrades.Adjust, Options: options})
	return err
}

// fillDisks makes the replicas refuse each release, so that the workstation has to drive.
func (f *fleet) fillDisks() {
	f.keepErr = nodeapi.Failure{Text: "no space", Code: errcode.TooLarge}.Err()
}

func (f *fleet) Watch(ctx context.Context, each func(upgrades.State)) {
	for ctx.Err() == nil {
		_, changed := f.View()
		state, _ := f.Read(ctx) // it never fails
		each(state)
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

func (f *fleet) leader() (name string, changed <-chan struct{}) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, n := range f.nodes {
		if n.Replica && !n.isOff && !f.lacksDriver {
			return fmt.Sprint(n.Name, " ", f.restarts), f.changed
		}
	}
	return "", f.changed
}

// lead starts a new driver, which has only the store, whenever another replica is the first.
func (f *fleet) lead() {
	for f.ctx.Err() == nil {
		name, _ := f.leader()
		term, depose := context.WithCancel(f.ctx)
		var driving sync.WaitGroup
		if name != "" {
			driving.Go(func() { f.driveOn(term, name[:1]) })
		}
		for now, changed := f.leader(); now == name && f.ctx.Err() == nil; now, changed = f.leader() {
			select {
			case <-changed:
			case <-f.ctx.Done():
			}
		}
		depose()
		driving.Wait()
	}
}

func (f *fleet) driveOn(ctx context.Context, name string) {
	open := func(_ context.Context, _ string, b upgrades.Bundle) (io.ReadCloser, error) {
		f.mu.Lock()
		defer f.mu.Unlock()
		if f.bundles[b.Digest] == nil {
			return nil, errcode.NoBundle
		}
		return io.NopCloser(bytes.NewReader(f.bundles[b.Digest])), nil
	}
	d := driver.New(driver.Options{Self: name}, f, open, nil)
	follow := func(ctx context.Context, post func(runner.Outcome)) error {
		f.Follow(ctx, func(driver.View) { post(func() {}) })
		return ctx.Err()
	}
	err := runner.Loop{Follow: follow}.Run(ctx, func(m runner.Moment) (steps runner.Steps) {
		view, _ := f.View()
		before, _ := f.Read(ctx) // it never fails
		next, steps := d.Decide(m.Now, before, view)
		if before.Equal(next) {
			return steps
		}
		f.edit(func() {
			if f.state.Revision == before.Revision {
				f.state = next
			} else {
				steps = runner.Steps{}
			}
		})
		return steps
	})
	require.ErrorIs(f.t, err, context.Canceled)
}

var errNoRoute = errors.New("no route to host")

func (f *fleet) Observe(ctx context.Context, target registry.Node) (driver.Facts, error) {
	time.Sleep(10 * time.Millisecond)
	f.mu.Lock()
	n := f.node(target.Name)
	dropsPackets := n.dropsPackets
	f.mu.Unlock()
	if dropsPackets {
		clock.Sleep(ctx, 5*time.Second)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	facts := n.facts
	facts.Status.Rejected = maps.Clone(facts.Status.Rejected)
	if !time.Now().Before(facts.Status.NextWindow) {
		facts.Status.NextWindow = time.Time{}
	}
	switch {
	case n.isOff:
		return driver.Facts{}, errNoRoute
	case n.err != nil:
		return driver.Facts{}, n.err
	}
	return facts, nil
}

// maxDelta tells a delta from a whole release. The roots of disktest have 256 KiB of noise, and differ in 4 KiB.
const maxDelta = 32 << 10

func (f *fleet) Apply(ctx context.Context, target registry.Node, o nodeapi.UpgradeOrder, bundle io.Reader) error {
	if _, err := f.Observe(ctx, target); err != nil {
		return err
	}
	data, err := io.ReadAll(bundle)
	if err != nil {
		return err
	}
	version := "2" // a real bundle's
	if named, isNamed := strings.CutPrefix(string(o.Root), "version "); isNamed {
		version = named
	}
	f.set(target.Name, func(n *node) {
		n.received, n.orders = append(n.received, len(data)), append(n.orders, o)
		switch {
		case n.refusal != nil:
			err = n.refusal
		case n.badDelta && len(data) < maxDelta:
			err = nodeapi.Failure{Text: "cannot apply the delta", Code: errcode.BadDelta}.Err()
		default:
			f.begin(n, version, o.Now)
		}
	})
	return err
}

func (f *fleet) Command(_ context.Context, target registry.Node, c nodeapi.UpdaterCommand) error {
	f.set(target.Name, func(n *node) {
		switch s := &n.facts.Status; c.Verb {
		case "rollback":
			n.rollbacks++
			if s.State == control.Trial {
				f.endTrial(n)
			} else {
				f.begin(n, s.Other.Version, true)
			}
		case "cancel":
			n.update++
			s.State, s.Update = control.Unconfigured, nil
		}
	})
	return nil
}

// endTrial is called with the lock.
func (f *fleet) endTrial(n *node) {
	n.update++
	s := &n.facts.Status
	s.State = control.Rebooting
	f.tasks.Go(func() {
		clock.Sleep(f.ctx, time.Second)
		f.edit(func() { f.shutDown(n) })
		clock.Sleep(f.ctx, bootTime)
		f.edit(func() {
			on(n)
			s.Rejected = map[string]string{s.Running.Version: "an operator rolled it back"}
			s.Running.Version, s.Other = s.Other.Version, control.Slot{Version: s.Running.Version, Status: "failed"}
			s.State, s.Update = control.Unconfigured, nil
		})
	})
}

// begin is called with the lock.
func (f *fleet) begin(n *node, version string, now bool) {
	n.update++
	own, s := n.update, &n.facts.Status
	s.State, s.Update, s.Reason = control.Downloading, &control.Update{Version: version}, ""
	step := func(after time.Duration, change func()) (goesOn bool) {
		select {
		case <-time.After(after):
		case <-f.ctx.Done():
			return false
		}
		f.edit(func() {
			goesOn = n.update == own
			if goesOn {
				change()
			}
		})
		return goesOn
	}
	f.tasks.Go(func() {
		old, mayReboot := "", false
		wait := func() {
			old = s.Running.Version
			s.State, s.Reason, s.Cause = control.Waiting, "it waits", ""
			lacksPermit := n.facts.Publisher && !now && f.state.Permits().AreRequired && f.state.Permits().Versions[n.MachineID] != version
			switch {
			case !now && time.Now().Before(s.NextWindow):
				s.ReasonCode, s.Until = errcode.AwaitsWindow, s.NextWindow
			case !now && s.Strategy == "off":
				s.ReasonCode = errcode.AwaitsReboot
			case lacksPermit:
				s.ReasonCode = errcode.AwaitsPermit
			case n.putsOff != "" && !n.isForced():
				s.ReasonCode, s.Cause = "", n.putsOff
			case n.isBusy:
				s.ReasonCode = ""
			case !n.isOff:
				mayReboot = true
				f.shutDown(n)
			}
		}
		if n.drainTime > 0 {
			step(downloadTime, func() { s.State = control.Validating })
			step(2*time.Second, func() { s.State = control.Preparing })
			step(n.drainTime, func() {})
		}
		for delay := downloadTime; !mayReboot; delay = 15 * time.Second {
			if !step(delay, wait) {
				return
			}
		}
		trialTime := gateTime
		boot := func() {
			s.State, s.Reason, s.Running.Version = control.Trial, "", version
			s.Other = control.Slot{Version: old, Status: "good"}
			n.isOff, n.boots = n.staysOff, n.boots+1
			if version == n.hangsWith {
				trialTime = time.Hour
			}
			if n.onBoot != nil {
				n.onBoot()
			}
		}
		conclude := func() {
			s.State, s.Update, s.Other = control.Unconfigured, nil, control.Slot{Version: old, Status: "good"}
			s.Rejected = nil
			if version == n.failsWith {
				s.Running.Version, s.Other, s.Rejected = old, control.Slot{Version: version, Status: "failed"}, map[string]string{version: "boxd says: s3cret"}
			} else if version < old {
				s.Rejected = map[string]string{old: "an operator went back"}
			}
		}
		_ = step(bootTime, boot) && step(trialTime, conclude)
	})
}

func (f *fleet) shutDown(n *node) {
	n.isOff, n.facts.Status.State = true, control.Rebooting
	f.reboots = append(f.reboots, n.Name)
	f.mostDown = max(f.mostDown, len(f.updating()))
}

// updating returns the nodes that are between their shutdown and their health gate.
func (f *fleet) updating() (names []string) {
	for _, n := range f.nodes {
		if state := n.facts.Status.State; state == control.Rebooting || state == control.Trial {
			names = append(names, n.Name)
		}
	}
	return names
}

func strategy(options ...string) map[string]string {
	all := map[string]string{}
	for _, option := range options {
		name, value, _ := strings.Cut(option, "=")
		all[name] = value
	}
	return all
}

// hand gives the cluster a release without signing one. The options now and retry are terms.
func (f *fleet) hand(version string, options ...string) error {
	digest := fmt.Sprintf("%064s", version)
	f.edit(func() { f.bundles[digest] = make([]byte, 2*maxDelta) })
	image := upgrades.Image{Version: version, Platform: "x86-64/default", RootHash: digest, Root: []byte("version " + version), Bundles: []upgrades.Bundle{{Digest: digest, Size: 2 * maxDelta}}}
	r := upgrades.Request{Verb: upgrades.HandOver, Images: []upgrades.Image{image}, Options: strategy(options...)}
	r.Terms = upgrades.Terms{Timeout: 5 * time.Minute, Now: slices.Contains(options, "now"), Retry: slices.Contains(options, "retry")}
	delete(r.Options, "now")
	delete(r.Options, "retry")
	_, err := f.Order(f.ctx, registry.Node{}, r)
	return err
}

// run returns the output of a form of the command, and its error as the last line.
func (f *fleet) run(verb func(context.Context, Site, Options) error, o Options) string {
	var lines []string
	o.Say, o.Scratch, o.Timeout = func(line string) { lines = append(lines, line) }, f.t.TempDir(), time.Hour
	err := verb(f.ctx, f, o)
	synctest.Wait() // so that the test can read the state
	return fmt.Sprint(strings.Join(lines, "\n"), "\n", err)
}
