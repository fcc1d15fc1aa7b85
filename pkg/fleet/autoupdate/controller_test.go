//go:build !client

package autoupdate

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/storetest"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/control/runner"
	"github.com/corebox-os/corebox/pkg/model/egress"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/testbed/kvtest"
)

// A cluster has one node and a registry. The test takes the coordinator's part, and ends each rollout itself.
type cluster struct {
	t        *testing.T
	store    *kvtest.Store
	operator *clientv3.Client

	mu      sync.Mutex
	tags    map[string]tag
	lookups int
	// discards and failure are how the node responds to an outline.
	discards []string
	failure  error
}

// A tag is how the registry responds.
type tag struct {
	digest  string
	takes   time.Duration
	failure error
}

func inCluster(t *testing.T, test func(*testing.T, *cluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{t: t, store: kvtest.New(), tags: map[string]tag{}}
		c.operator = c.connect("operator").Client
		c.check(registry.Nodes.At("n1").Set(t.Context(), c.operator, registry.Node{Name: "n1", MachineID: "n1"}))
		c.check(registry.Live.At("n1").Set(t.Context(), c.operator, registry.Status{Compose: project.BaseAbility}))
		test(t, c)
	})
}

func (c *cluster) check(err error) {
	c.t.Helper()
	require.NoError(c.t, err)
}

func (c *cluster) connect(name string) *kvtest.Conn {
	conn := storetest.Connect(c.store, name, layout.Operator)
	c.t.Cleanup(conn.Close)
	return conn
}

// start runs a replica until the test ends.
func (c *cluster) start(name string) *kvtest.Conn {
	conn := c.connect(name)
	election := runner.Election{Leader: keys.Coordinator, Controllers: []runner.Controller{Controller(Replica{Log: storetest.Quiet(), LookUp: c.lookUp, Nodes: previewer{c: c}})}}
	var running sync.WaitGroup
	running.Go(func() {
		runner.Runner{Store: conn.Client, Node: name, TTL: 10 * time.Second, Log: storetest.Quiet()}.Run(c.t.Context(), election)
	})
	c.t.Cleanup(running.Wait)
	synctest.Wait()
	return conn
}

func (c *cluster) push(name string, t tag) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.tags[name] = t
}

func (c *cluster) lookUp(ctx context.Context, s project.Service) (project.Lookup, error) {
	c.mu.Lock()
	t := c.tags[s.Tag()]
	c.lookups++
	c.mu.Unlock()
	select {
	case <-time.After(t.takes):
	case <-ctx.Done():
	}
	return project.Lookup{Image: imageOf(s.Tag(), t.digest), Content: t.digest}, t.failure
}

func imageOf(name, digest string) project.Image {
	return project.Image{Name: name, Pinned: name + "@sha256:" + digest}
}

// hourly returns a service without data that follows a tag.
func hourly(name string) project.Service {
	image := imageOf(name, "old")
	return project.Service{Name: "web", AutoUpdate: "0 * * * *", Images: []project.Image{image}, Definition: project.Definition{"image": []byte(`"` + image.Pinned + `"`)}}
}

// deploy stores and rolls out a project of one service.
func (c *cluster) deploy(group string, s project.Service) {
	ctx := c.t.Context()
	groups, err := catalog.Open(ctx, c.operator, nil)
	c.check(err)
	entry, err := groups.AddService(ctx, group, s, project.Placement{Name: s.Name})
	c.check(err)
	draft := groups.Draft(group, project.Manifest{Compose: project.Format, Services: []project.Entry{entry}}.Encode())
	_, _, err = catalog.Writer{Store: c.operator}.Set(ctx, groups, draft, "ann")
	c.check(err)
	c.push(s.Tag(), tag{digest: "old"})
	c.endRollout(group, rollout.Done)
}

func (c *cluster) read() *records.Cache {
	m, err := records.Load(c.t.Context(), c.operator, true)
	c.check(err)
	return m
}

func (c *cluster) latest(group string) rollout.Revision { return c.read().Groups[group].Latest() }

func (c *cluster) endRollout(group string, phase rollout.Phase) {
	m := c.read()
	r := rollout.Rollout{Stable: m.Rollouts[group].Stable, Target: c.latest(group), Phase: phase}
	if phase == rollout.Done {
		r.Stable = r.Target
	}
	c.check(keys.Rollouts.At(group).Set(c.t.Context(), c.operator, r))
	held := map[string]project.AssignmentRef{}
	for name, r := range c.read().Rollouts {
		held[name] = r.Stable.For(m.Nodes["n1"].Labels)
	}
	c.check(keys.Progress.At("n1").Set(c.t.Context(), c.operator, rollout.Progress{Held: held}))
}

func TestAMovedTagBecomesOneRevisionAtItsTime(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		c.deploy("shop", hourly("shop:1"))
		a := c.start("a")
		c.start("b")
		c.push("shop:1", tag{digest: "new"})
		synctest.Sleep(time.Minute)
		requests := a.Traffic().Requests
		synctest.Sleep(58 * time.Minute)
		require.Equal(t, requests, a.Traffic().Requests, "nothing is due")
		require.Zero(t, c.lookups)

		synctest.Sleep(2 * time.Minute)
		r := c.latest("shop")
		require.Equal(t, []any{2, project.AutoUpdateAuthor, "new image for web"}, []any{r.Number, r.Author, r.Note})
		require.Equal(t, "new", catalog.New(c.read(), c.operator).ServicesAt(t.Context(), "shop", r)[0].ImageDigest())

		c.push("shop:1", tag{digest: "newer"})
		synctest.Sleep(90 * time.Minute)
		require.Equal(t, 1, c.lookups, "the rollout has not ended")
		c.endRollout("shop", rollout.Done)
		synctest.Sleep(time.Minute)
		require.Equal(t, 3, c.latest("shop").Number)
		require.Empty(t, c.read().Warnings)
	})
}

func TestAClusterWithoutAFollowedTagNeverWakesTheController(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		pinned := hourly("shop:1")
		pinned.AutoUpdate = ""
		c.deploy("shop", pinned)
		state, decide := Controller(Replica{}).Begin()
		c.check(state.Load(t.Context(), c.operator))
		synctest.Sleep(decide(runner.Moment{Now: time.Now()}).Wake)
		outcome, err := decide(runner.Moment{Now: time.Now()}).Jobs[0].Run(t.Context(), c.operator)
		c.check(err)
		outcome()
		steps := decide(runner.Moment{Now: time.Now()})
		steps.Stored = nil
		require.Zero(t, steps)
	})
}

func TestOneGroupDoesNotHoldUpAnother(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		c.deploy("slow", hourly("slow:1"))
		c.deploy("shop", hourly("shop:1"))
		c.push("slow:1", tag{digest: "new", takes: 3 * time.Hour})
		c.start("a")
		synctest.Sleep(90 * time.Minute)
		c.push("shop:1", tag{digest: "new"})
		synctest.Sleep(time.Hour)
		require.Equal(t, []int{2, 1}, []int{c.latest("shop").Number, c.latest("slow").Number})
		synctest.Sleep(2 * time.Hour)
		require.Equal(t, 2, c.latest("slow").Number)
	})
}

func TestADeposedCoordinatorWritesNothingAndItsSuccessorUpdates(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		c.deploy("shop", hourly("shop:1"))
		c.push("shop:1", tag{digest: "new", takes: 10 * time.Minute})
		a := c.start("a")
		synctest.Sleep(65 * time.Minute)
		require.Equal(t, 1, c.lookups)
		a.Freeze()
		c.store.Expire(clientv3.LeaseID(c.store.Get(layout.Coordinator).Lease))
		revision := c.store.Revision
		synctest.Sleep(30 * time.Minute)
		require.Equal(t, revision, c.store.Revision)

		c.start("b")
		synctest.Sleep(11 * time.Minute)
		require.Equal(t, 2, c.latest("shop").Number)
	})
}

func TestAFailedUpdateHasOneWarningThatOutlastsTheCoordinator(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		warningsAfter := func(d time.Duration) map[string]string {
			synctest.Sleep(d)
			return c.read().Warnings["shop"]
		}
		c.deploy("shop", hourly("shop:1"))
		c.push("shop:1", tag{digest: "bad"})
		a := c.start("a")
		c.start("b")
		synctest.Sleep(61 * time.Minute)
		c.endRollout("shop", rollout.Reverted)
		require.Empty(t, warningsAfter(time.Hour), "the rollout has a warning")
		require.Equal(t, []int{2, 2}, []int{c.lookups, c.latest("shop").Number})

		changed := hourly("shop:1")
		changed.Definition["user"] = []byte(`"www"`)
		c.deploy("shop", changed)
		require.Equal(t, map[string]string{"image web": notTriedAgain}, warningsAfter(time.Minute))
		written := c.store.Get(layout.ImageWarnings + "shop").ModRevision
		a.Cut()
		synctest.Sleep(time.Minute)
		require.Equal(t, written, c.store.Get(layout.ImageWarnings+"shop").ModRevision)

		c.store.Put(layout.Recovery, `{"rehearsal": true}`, 0)
		require.Contains(t, warningsAfter(2*time.Hour), "image web", "a rehearsal looks at no tag")
		c.store.Put(layout.Recovery, `{}`, 0)
		require.Empty(t, warningsAfter(time.Minute), "the tag is back at the image that runs")
	})
}

func TestTheKeysOfARemovedGroupAreDeleted(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		c.deploy("shop", hourly("shop:1"))
		c.push("shop:1", tag{failure: errors.New("no helper \xff")})
		c.start("a")
		synctest.Sleep(61 * time.Minute)
		require.Contains(t, c.read().Warnings["shop"]["images"], "cannot check its tags: no helper")
		require.NotEmpty(t, c.store.List(layout.TagChecks))
		c.store.Delete(layout.GroupRollouts + "shop")
		synctest.Wait()
		require.Empty(t, c.store.List(layout.TagChecks))
		require.Empty(t, c.store.List(layout.ImageWarnings))
	})
}

func TestAnOpenCopyIsWarnedOfUntilItIsConfined(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		c.start("a")
		findingsAt := func(number int, label string) []finding.Finding {
			web := project.Placement{Name: "web"}
			text := project.Manifest{Compose: project.Format, Services: []project.Entry{{Placement: web, DefinitionID: label}}}.Encode()
			r := rollout.Revision{Number: number, Digest: rollout.Digest(text), Services: []project.Placement{web}}
			plain, err := json.Marshal(project.Service{Name: "web"}.WithEgress(label))
			c.check(err)
			c.check(keyspace.Commit(t.Context(), c.operator, nil,
				keys.Definition("staging", label).Put(project.Pack(plain)), keys.Document("staging", r.Digest).Put(text),
				keys.Terms("staging").Put(project.Terms{Causes: map[int]project.Cause{number: {CopyOf: "shop"}}}),
				keys.Specs.At("staging").Put(rollout.Group{Revisions: []rollout.Revision{r}}),
				keys.Rollouts.At("staging").Put(rollout.Rollout{Stable: r, Target: r, Phase: rollout.Done}),
			))
			synctest.Sleep(time.Minute)
			return finding.FromStoredWarnings(c.read().Warnings["staging"], "staging")
		}
		for range 2 { // the second round reads no definition
			found := findingsAt(1, egress.NoMetadata)
			require.Len(t, found, 1)
			require.Regexp(t, "it is a copy of shop, .*'appctl deploy.*' confines it", found[0].Line())
		}
		require.Empty(t, findingsAt(2, egress.Confined))
	})
}

// A previewer is the node, as far as it plans a turn.
type previewer struct {
	nodeapi.Transport
	c *cluster
}

func (p previewer) Call(_ context.Context, _ registry.Node, _ nodeapi.Request, each func(json.RawMessage) error) error {
	p.c.mu.Lock()
	defer p.c.mu.Unlock()
	step := &project.PlannedStep{Service: "web", Step: &project.Step{Action: project.Replace, Discards: p.c.discards}}
	text, err := json.Marshal(project.OutlineReply{Step: step})
	return errors.Join(p.c.failure, err, each(text))
}

func TestNoUpdateReplacesAContainerWithDataInNoMount(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		respond := func(discards []string, failure error) int {
			c.mu.Lock()
			c.discards, c.failure = discards, failure
			c.mu.Unlock()
			synctest.Sleep(time.Hour + time.Minute)
			return c.latest("shop").Number
		}
		c.deploy("shop", hourly("shop:1"))
		c.start("a")
		c.push("shop:1", tag{digest: "new"})
		require.Equal(t, 1, respond([]string{"/app/uploads"}, nil))
		require.Contains(t, fmt.Sprint(c.read().Warnings), "service web has data in no mount")
		require.Equal(t, 1, respond(nil, errors.New("no connection")), "the node may have such data")
		_, err := c.operator.Delete(t.Context(), layout.Live+"n1")
		c.check(err)
		require.Equal(t, 1, respond(nil, nil), "a node that is down may have such data too")
		c.check(registry.Live.At("n1").Set(t.Context(), c.operator, registry.Status{Compose: project.BaseAbility}))
		require.Equal(t, 2, respond(nil, nil))
	})
}
