package coordinator

import (
	"context"
	"encoding/json"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/storetest"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/control/runner"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// coordinator returns one that has read the store, and follows nothing.
func (f *fleet) coordinator(ctx context.Context) *coordinator {
	c := newCoordinator(storetest.Quiet())
	require.NoError(f, c.Load(ctx, f.store))
	return c
}

// work takes a coordinator's steps until it has none, or loses a race.
func (f *fleet) work(c *coordinator) {
	for {
		steps := c.decide(runner.Moment{Now: time.Now()})
		if len(steps.Writes)+len(steps.Jobs) == 0 || !f.commit(c, steps.Writes) {
			return
		}
		for _, j := range steps.Jobs {
			outcome, err := j.Run(f.Context(), f.store)
			require.NoError(f, err)
			outcome()
		}
	}
}

func (f *fleet) commit(c *coordinator, all []runner.Txn) (isWritten bool) {
	for _, t := range all {
		revision, err := keyspace.CommitAt(f.Context(), f.store, t.If, t.Then...)
		if errors.Is(err, keyspace.ErrConflict) {
			return false
		}
		require.NoError(f, err)
		c.Note(revision, t.Then...)
	}
	return true
}

func TestANewNameWaitsForTheLockOfANodeThatIsDown(t *testing.T) {
	f := newFleet(t)
	for _, name := range []string{"down", "up"} {
		f.put(layout.Nodes+name, `{"name":"`+name+`"}`)
	}
	f.put(layout.Live+"up", `{"compose":9}`)
	f.put(layout.Progress+"up", "{}")
	require.NoError(t, f.setProject(project.Service{Name: "old", Lock: &project.Lock{Name: "shop-old"}}))
	held := project.AssignmentRef{Document: f.open().Groups["shop"].Latest().Digest, Services: 1}
	f.put(layout.Progress+"down", keys.Progress.At("down").Encode(rollout.Progress{Held: map[string]project.AssignmentRef{"shop": held}}))
	require.NoError(t, f.setProject(project.Service{Name: "new", Lock: &project.Lock{Name: "shop-new"}}))

	late := f.coordinator(t.Context())
	f.put(layout.Locks+"shop-old/down/boot", "{}")
	f.work(late)
	require.Empty(t, late.Bars, "the coordinator has not seen that the node is in the queue")
	require.Nil(t, late.Progress["up"].Turn)

	c := f.coordinator(t.Context())
	f.work(c)
	require.Equal(t, project.Bars{"shop": {Held: []string{held.Document}, Stop: []project.AssignmentRef{project.StopAllBut(c.Groups["shop"].Latest().Digest, nil)}}}, c.Bars["down"])
	require.Zero(t, c.Progress["up"].Turn.Moves["shop"].Assignment.Services)
}

func TestAStoppedJobBeginsAnew(t *testing.T) {
	const job, backup, report = layout.Runs + "shop.mail/n1/last", layout.Runs + "shop.db/n1/last", layout.Runs + "shop.caddy/n1/certificates"
	c := &coordinator{Cache: records.New()}
	c.Put(job, []byte(`{"schedule": "daily"}`), 1, false)
	c.Put(backup, []byte(`{"schedule": "daily", "snapshot": "2027-01-01T00:00:00Z"}`), 1, false)
	c.Put(report, []byte(`{"shop.test": {}}`), 1, false)
	running := rollout.Revision{Services: []project.Placement{{Name: "mail"}, {Name: "db"}, {Name: "caddy"}}}
	stopped := running
	stopped.Stopped = []string{"mail", "db", "caddy"}

	c.Rollouts["shop"] = rollout.Rollout{Stable: running, Target: stopped}
	require.Empty(t, c.staleRuns(), "the stop may yet fail")
	c.Rollouts["shop"] = rollout.Rollout{Stable: stopped, Target: stopped}
	require.Equal(t, []string{"shop.mail/n1/last"}, c.staleRuns())
}

// A fleet is a real store with no running node.
type fleet struct {
	*testing.T
	store *clientv3.Client
}

func newFleet(t *testing.T) *fleet { return &fleet{t, storetest.Start(t).Client()} }

func (f *fleet) put(key, value string) {
	_, err := f.store.Put(f.Context(), key, value)
	require.NoError(f, err)
}

func (f *fleet) open() *records.Cache {
	m, err := records.Load(f.Context(), f.store, true)
	require.NoError(f, err)
	return m
}

// setProject stores the next revision of the group shop, with one service.
func (f *fleet) setProject(s project.Service) error {
	plain, err := json.Marshal(s)
	if err != nil {
		return err
	}
	entry := project.Entry{Placement: project.Placement{Name: s.Name}, DefinitionID: rollout.Digest(plain)[:32]}
	text := project.Manifest{Compose: project.Format, Services: []project.Entry{entry}}.Encode()
	history := f.open().Groups["shop"]
	history.Revisions = append(history.Revisions, rollout.Revision{
		Number: history.Latest().Number + 1, Digest: rollout.Digest(text), Strategy: rollout.Strategy{Parallel: 1}, Timeout: time.Minute, Services: []project.Placement{entry.Placement},
	})
	f.put(string(keys.Definition("shop", entry.DefinitionID)), string(project.Pack(plain)))
	f.put(string(keys.Document("shop", rollout.Digest(text))), string(text))
	f.put(layout.Specs+"shop", keys.Specs.At("shop").Encode(history))
	return nil
}
