//go:build !client

// Package autoupdate gives new images to the services that follow their tags. It is a controller in noded, under the
// coordinator's election. It plans and backs up with the workstation's packages.
//
// With Replica.LookUp set, the update of a service without data needs no process, file or network. The tests in
// controller_test.go run it so.
package autoupdate

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/sirupsen/logrus"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/runner"
	"github.com/corebox-os/corebox/pkg/model/project"
)

const (
	// roundInterval is the least time between two rounds.
	roundInterval = 20 * time.Second
	// roundJob is no name of a group. Each other job has the name of its group.
	roundJob = "(round)"
	// maxLookups is how many run at once. Each is a process.
	maxLookups = 2
)

// A Replica is what the controller needs of the node that it runs on.
type Replica struct {
	Access local.Access // with the role operator
	Nodes  nodeapi.Transport
	Cache  string // see project.LoadRequest
	Log    *logrus.Entry
	// LookUp, if set, replaces asking a registry what the tag of a service stands for.
	LookUp func(context.Context, project.Service) (project.Lookup, error)

	lookups chan struct{} // has a value for each that runs
}

// Controller returns one that makes no request, and starts no process, unless a check is due or an application has changed.
// Its jobs never fail, because it would then begin anew, and cut the backups of the other groups short.
func Controller(r Replica) runner.Controller {
	r.lookups = make(chan struct{}, maxLookups)
	return runner.Controller{Name: "autoupdate", Begin: func() (*keyspace.Copy, runner.Decide) {
		u := &updater{replica: r, stored: records.New(), known: map[string]application{}}
		u.stored.Ranges = []keyspace.Range{keys.Specs.Range(), keys.Rollouts.Range(), records.ImageWarnings.Range()}
		u.stored.Bind(catalog.TagChecks.Into(&u.checks), keys.Rehearsal.Into(&u.recovery))
		return u.stored.Copy, u.decide
	}}
}

// An updater works in rounds. A round reads the cluster once, and then each group that is due gets a job of its own.
type updater struct {
	replica  Replica
	stored   *records.Cache // only the revisions, the rollouts and the warnings
	checks   map[string]map[string]catalog.TagCheck
	recovery keys.RehearsalMark

	known     map[string]application
	nextRound time.Time
	round     *records.Cache // what the last round has read, until its jobs have started
}

func (u *updater) decide(m runner.Moment) (steps runner.Steps) {
	if u.recovery.IsRehearsal {
		return runner.Steps{Stop: slices.Collect(maps.Keys(m.Running))}
	}
	if u.nextRound.IsZero() { // a registry may be starting too
		u.nextRound = m.Now.Add(roundInterval)
	}
	steps.Writes = u.sweep()
	steps.Stored = func() { u.round = nil }
	hasWork, needsRound := false, false
	for name, now := range inputsOf(u.stored) {
		a := u.known[name]
		hasWork = hasWork || a.inputs != now || a.services != nil
		switch {
		case m.Running[name]:
		case a.inputs != now:
			needsRound = true
		case u.round != nil && u.isDue(name, m.Now):
			steps.Jobs = append(steps.Jobs, u.check(name, m.Now))
		default:
			needsRound = needsRound || !m.Now.Before(u.nextRound) && u.isDue(name, m.Now)
			if warnings := a.warnings(u.checks[name]); !maps.Equal(warnings, u.stored.Warnings[name]) {
				steps.Writes = append(steps.Writes, runner.Txn{Then: []keyspace.Write{records.ImageWarnings.At(name).Put(warnings)}})
			}
		}
	}
	switch {
	case !hasWork, m.Running[roundJob]:
	case m.Now.Before(u.nextRound):
		steps.WakeIn(u.nextRound.Sub(m.Now))
	case needsRound:
		steps.Jobs = append(steps.Jobs, u.read())
	default:
		u.nextRound = m.Now.Add(roundInterval)
		steps.WakeIn(roundInterval)
	}
	return steps
}

// sweep forgets the groups that are gone, and deletes their keys.
func (u *updater) sweep() (deletions []runner.Txn) {
	isGone := func(name string) bool { return u.stored.Rollouts[name].Stable.Digest == "" }
	maps.DeleteFunc(u.known, func(name string, _ application) bool { return isGone(name) })
	for name := range u.checks {
		if isGone(name) {
			deletions = append(deletions, runner.Txn{Then: []keyspace.Write{catalog.TagChecks.At(name).Delete()}})
		}
	}
	for name := range u.stored.Warnings {
		if isGone(name) {
			deletions = append(deletions, runner.Txn{Then: []keyspace.Write{records.ImageWarnings.At(name).Delete()}})
		}
	}
	return deletions
}

func (u *updater) isDue(name string, now time.Time) bool {
	a := u.known[name]
	checks := withFirstChecks(u.checks[name], a.services, u.stored.Rollouts[name].Stable.Time)
	needsLook := func(s project.Service) bool { return a.looks[s.Tag()].isDue(name, s, a.services, now) }
	return len(dueServices(a.services, checks, now)) > 0 || slices.ContainsFunc(a.services, needsLook)
}

// read returns the job that begins a round. It also reads the applications that have changed.
func (u *updater) read() runner.Job {
	known := maps.Clone(u.known)
	return runner.Job{Name: roundJob, Run: func(ctx context.Context, store *clientv3.Client) (runner.Outcome, error) {
		m, err := records.Load(ctx, store, true)
		var changed map[string]definitions
		if err == nil { // the node reports a store that is away
			changed = readChanged(ctx, store, m, known)
		}
		nextRound := time.Now().Add(roundInterval)
		return func() {
			u.round, u.nextRound = m, nextRound
			for name, d := range changed {
				u.known[name] = application{definitions: d, looks: u.known[name].looks}
			}
		}, nil
	}}
}

// check returns the job that looks at a group's tags, and updates it.
func (u *updater) check(name string, now time.Time) runner.Job {
	m, a, looks := u.round, u.known[name], map[string]look{}
	maps.Copy(looks, a.looks)
	return runner.Job{Name: name, Run: func(ctx context.Context, store *clientv3.Client) (runner.Outcome, error) {
		c := tags{Catalog: catalog.New(m, store), replica: u.replica, store: store, looks: looks}
		failure := c.checkTags(ctx, name, a.services, now)
		return func() { u.known[name] = application{u.known[name].definitions, looks, failure} }, nil
	}}
}
