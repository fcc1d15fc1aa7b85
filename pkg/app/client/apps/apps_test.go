package apps

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/runs"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/testbed/projecttest"
)

// This file has an example for each decision that deletes, restores or authorizes.

// newShop has the application shop on n1. Its first snapshot has the row 1, and its volume the rows 1 and 2.
func newShop(t *testing.T) *cluster {
	t.Parallel()
	c := newCluster(t)
	c.succeed(command{Intent: plan.Intent{Verb: plan.Deploy, Application: "shop", Node: "n1"}, file: new(firstFile())})
	c.locked(c.write)
	c.succeed(yes(plan.Intent{Verb: plan.BackUp}))
	c.locked(c.write)
	c.reset()
	return c
}

// yes returns a script's command for shop, with --yes.
func yes(i plan.Intent) command {
	i.Application, i.Yes = "shop", true
	return command{Intent: i}
}

func deploy(edit func(*file)) command {
	cmd := yes(plan.Intent{Verb: plan.Deploy})
	cmd.file = new(firstFile())
	edit(cmd.file)
	return cmd
}

func (c *cluster) succeed(cmd command) {
	c.t.Helper()
	o := c.do(cmd)
	require.NoError(c.t, o.err, strings.Join(o.output, "\n"))
	c.settle()
}

func (c *cluster) fail(cmd command, why string) {
	c.t.Helper()
	o := c.do(cmd)
	require.ErrorContains(c.t, o.err, why, "%s\n%s", cmd.Verb, strings.Join(o.output, "\n"))
	c.settle()
}

// changesNothing compares the nodes, the snapshots and the store's revisions.
func (c *cluster) changesNothing(act func()) {
	c.t.Helper()
	before, revisions, snapshots := c.view(), c.histories(), len(c.snapshots)
	act()
	require.Equal(c.t, before, c.view())
	require.Equal(c.t, revisions, c.histories())
	require.Len(c.t, c.snapshots, snapshots)
}

// everyVerb returns commands that can all run after a restore.
func everyVerb() []command {
	rename := yes(plan.Intent{Verb: plan.Rename, NewName: "store"})
	rename.file = new(firstFile())
	return []command{
		deploy(func(f *file) { f.DB = "2" }), yes(plan.Intent{Verb: plan.Rollback, Revision: 1}), yes(plan.Intent{Verb: plan.Restore}), yes(plan.Intent{Verb: plan.Undo}),
		yes(plan.Intent{Verb: plan.Move, Node: "n2"}), yes(plan.Intent{Verb: plan.Remove}), rename, yes(plan.Intent{Verb: plan.Stop}), yes(plan.Intent{Verb: plan.Start}),
		yes(plan.Intent{Verb: plan.Restart}), yes(plan.Intent{Verb: plan.Scale, Replicas: map[string]int{"web": 2}}), yes(plan.Intent{Verb: plan.BackUp}),
		yes(plan.Intent{Verb: plan.RunJob, Services: []string{"cron"}}), yes(plan.Intent{Verb: plan.Rotate, Secret: "token"}), yes(plan.Intent{Verb: plan.RemoveNode, Node: "n1"}),
	}
}

func TestADryRunChangesNothing(t *testing.T) {
	c := newShop(t)
	c.succeed(yes(plan.Intent{Verb: plan.Restore}))
	c.reset()
	for _, cmd := range everyVerb() {
		cmd.DryRun = true
		c.changesNothing(func() { c.succeed(cmd) })
		require.Zero(t, c.effects, cmd.Verb)
	}
}

func TestNothingRunsWithoutConsent(t *testing.T) {
	c := newShop(t)
	c.succeed(yes(plan.Intent{Verb: plan.Restore}))
	for _, cmd := range everyVerb()[:6] {
		cmd.Yes, cmd.answer, cmd.NoBackup = false, "no", cmd.Verb == plan.Deploy // a transaction loses nothing
		c.changesNothing(func() { c.fail(cmd, "nothing was changed") })
		if cmd.Verb != plan.Move && cmd.Verb != plan.Rollback { // which lose nothing here
			cmd.answer = ""
			c.changesNothing(func() { c.fail(cmd, "add --yes") })
		}
	}
	c.succeed(command{Intent: plan.Intent{Verb: plan.Remove, Application: "shop"}, answer: "yes"})
	require.Empty(t, c.view().Name)
}

func TestARestoreTakesTheLatestSnapshotOrTheNamedOne(t *testing.T) {
	c := newShop(t)
	c.succeed(yes(plan.Intent{Verb: plan.BackUp}))
	c.locked(c.write)
	c.succeed(yes(plan.Intent{Verb: plan.Restore}))
	require.Equal(t, []int{1, 2}, c.view().Rows)
	c.succeed(yes(plan.Intent{Verb: plan.Undo}))
	require.Equal(t, []int{1, 2, 3}, c.view().Rows)
	c.succeed(yes(plan.Intent{Verb: plan.Restore, Restore: plan.RestoreOptions{Snapshot: c.snapshots[0].ID[:8]}}))
	require.Equal(t, []int{1}, c.view().Rows)
	c.changesNothing(func() {
		c.fail(yes(plan.Intent{Verb: plan.Restore, Restore: plan.RestoreOptions{Snapshot: "ffff"}}), "no snapshot ffff")
	})
}

func TestARestoreBringsTheImageOfThenAndRunsNoMigration(t *testing.T) {
	c := newShop(t)
	upgrade := deploy(func(f *file) { f.DB, f.Migration = "2", "2" })
	upgrade.NoBackup = true
	c.succeed(upgrade)
	c.reset()
	c.succeed(yes(plan.Intent{Verb: plan.Restore, Restore: plan.RestoreOptions{DataOnly: true}}))
	require.Equal(t, *upgrade.file, c.view().file)
	require.Equal(t, []int{1}, c.view().Rows)
	c.succeed(yes(plan.Intent{Verb: plan.Move, Node: "n2"}))
	require.Empty(t, c.irreversible)
	c.succeed(yes(plan.Intent{Verb: plan.Restore}))
	require.Equal(t, firstFile(), c.view().file)
}

func TestASnapshotsOwnCodeRunsOnlyIfItIsTrusted(t *testing.T) {
	for name, forge := range map[string]func(project.Service) project.Service{
		"entrypoint": func(s project.Service) project.Service {
			projecttest.Set(&s, "entrypoint", encode([]string{"forged"}))
			return s
		},
		"restore command": func(s project.Service) project.Service {
			return projecttest.WithBackup(s, project.Backup{Dump: []string{"dump"}, Restore: []string{"forged"}})
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newShop(t)
			db := &c.snapshots[0].definition.Services[1]
			require.Equal(t, "db", db.Name)
			*db = forge(*db)
			c.changesNothing(func() { c.fail(yes(plan.Intent{Verb: plan.Restore}), "--trust-snapshot") })
			c.succeed(yes(plan.Intent{Verb: plan.Restore, Restore: plan.RestoreOptions{TrustsSnapshot: true}}))
			require.Equal(t, []int{1}, c.view().Rows)
		})
	}
}

func TestTheSnapshotAfterAFailedMigrationIsNotTakenUnasked(t *testing.T) {
	c := newShop(t)
	c.locked(func() { c.broken = "web" })
	c.fail(deploy(func(f *file) { f.Web, f.Migration = "2", "2" }), "failed on n1")
	c.succeed(yes(plan.Intent{Verb: plan.BackUp}))
	c.changesNothing(func() { c.fail(yes(plan.Intent{Verb: plan.Restore}), "--snapshot "+c.snapshots[1].ID[:8]) })
}

func TestTheSnapshotOfAnImageThatWasRolledBackIsNotTakenUnasked(t *testing.T) {
	c := newShop(t)
	c.succeed(deploy(func(f *file) { f.Web = "2" }))
	c.succeed(yes(plan.Intent{Verb: plan.BackUp}))
	c.succeed(yes(plan.Intent{Verb: plan.Rollback}))
	c.changesNothing(func() {
		c.fail(yes(plan.Intent{Verb: plan.Restore}), "rolled back, and that may have changed the data since revision 2")
	})
	c.succeed(yes(plan.Intent{Verb: plan.BackUp}))
	c.succeed(yes(plan.Intent{Verb: plan.Restore}))
}

func TestARestoreNamesTheDataOfARemovedApplicationOnANodeThatIsDown(t *testing.T) {
	c, f := newShop(t), firstFile()
	dataNode := c.view().Owner
	c.succeed(yes(plan.Intent{Verb: plan.Remove}))
	c.powerOff(dataNode)
	restore := yes(plan.Intent{Verb: plan.Restore, Node: nodeNames[(slices.Index(nodeNames, dataNode)+1)%len(nodeNames)]})
	restore.file = &f
	o := c.do(restore)
	require.NoError(t, o.err)
	require.Contains(t, o.risks, plan.Risk{Kind: plan.DataGivenUp, Service: "db", Object: "the volume shop_data", Detail: dataNode})
}

func TestARestoreThatDoesNotWorkLeavesTheEarlierData(t *testing.T) {
	c := newShop(t)
	c.locked(func() { c.broken = "db" })
	c.fail(yes(plan.Intent{Verb: plan.Restore}), "have their earlier data again")
	require.Equal(t, []int{1, 2}, c.view().Rows)
	c.changesNothing(func() { c.fail(yes(plan.Intent{Verb: plan.Undo}), "no restore to undo") })
}

func TestARestoreIsUndoneOnlyIfARestoredServiceCrashes(t *testing.T) {
	c := newShop(t)
	c.onRequest = func(_ context.Context, verb transfer.Verb) {
		if verb == transfer.Recall {
			c.reset()
		}
	}
	c.locked(func() { c.crashed = "db" })
	c.fail(yes(plan.Intent{Verb: plan.Restore}), "have their earlier data again")
	require.Equal(t, []int{1, 2}, c.view().Rows)
	c.locked(func() { c.crashed = "web" })
	c.fail(yes(plan.Intent{Verb: plan.Restore}), "is restored and in use, but")
	require.Equal(t, []int{1}, c.view().Rows)
	last, err := runs.Task{Group: "shop", Service: "db"}.Read(t.Context(), c.store)
	require.NoError(t, err)
	require.NotNil(t, last.Restored, "the next backup learns its parent")
}

func TestAMoveAndARestoreBringTheDataAndGrantNoOverride(t *testing.T) {
	c := newShop(t)
	c.succeed(yes(plan.Intent{Verb: plan.Move, Node: "n2"}))
	require.NotEmpty(t, c.written, "db has written nothing during the copy")
	require.Equal(t, append([]int{1, 2}, c.written...), c.view().Rows)
	require.Equal(t, project.Consent{Revision: 2, Arriving: true}, c.nodes["n2"].groups["shop"].services["db"].consent)
	c.succeed(yes(plan.Intent{Verb: plan.Restore, Node: "n3"}))
	require.Equal(t, project.Consent{Revision: 3, Arriving: true}, c.nodes["n3"].groups["shop"].services["db"].consent)
}

func TestDataOnALostNodeComesBackOnlyByARestore(t *testing.T) {
	c := newShop(t)
	c.succeed(yes(plan.Intent{Verb: plan.RemoveNode, Node: "n1", NoWait: true}))
	c.changesNothing(func() { c.fail(yes(plan.Intent{Verb: plan.Move, Node: "n2"}), "restore a backup") })
	c.changesNothing(func() { c.fail(yes(plan.Intent{Verb: plan.Restore}), "--to NODE") })
	c.succeed(yes(plan.Intent{Verb: plan.Restore, Node: "n2"}))
	require.Equal(t, "n2", c.view().Owner)
	require.Equal(t, []int{1}, c.view().Rows)
}

func TestDataIsBackedUpBeforeAChangeThatCannotBeUndone(t *testing.T) {
	c := newShop(t)
	upgrade := deploy(func(f *file) { f.DB = "2" })
	c.locked(func() { c.backupsFail = true })
	c.changesNothing(func() { c.fail(upgrade, "--no-backup") })
	c.changesNothing(func() { c.fail(yes(plan.Intent{Verb: plan.BackUp}), "the repository is full") })
	c.reset()
	c.succeed(upgrade)
	require.Equal(t, volume{"data", "1", []int{1, 2}}, c.snapshots[1].data)

	c.succeed(yes(plan.Intent{Verb: plan.Remove}))
	upgrade = deploy(func(f *file) { f.DB = "3" })
	c.changesNothing(func() { c.fail(upgrade, "no backup can be taken") })
	upgrade.NoBackup = true
	c.succeed(upgrade)
}

func TestDataIsGivenUpOnlyWithItsOverride(t *testing.T) {
	c := newShop(t)
	cmd := deploy(func(f *file) { f.Volume = "other" })
	c.changesNothing(func() { c.fail(cmd, "would leave its data behind") })
	cmd.Overrides.EmptyVolumes = []string{"db"}
	c.succeed(cmd)
	require.Empty(t, c.view().Rows)
	c.locked(c.write)
	c.changesNothing(func() { c.fail(yes(plan.Intent{Verb: plan.Rollback}), "would leave its data behind") })
}

func TestAFailedRenameBringsTheFormerNameBack(t *testing.T) {
	c := newShop(t)
	before := c.view()
	c.locked(func() { c.broken = "web" })
	c.fail(command{Intent: plan.Intent{Verb: plan.Rename, Application: "shop", NewName: "store"}, file: &before.file, isNodectl: true}, "runs again with its data")
	require.Equal(t, before, c.view())
}

// A watchedKV calls a function before each transaction.
type watchedKV struct {
	clientv3.KV
	before func()
}

func (w watchedKV) Txn(ctx context.Context) clientv3.Txn {
	w.before()
	return w.KV.Txn(ctx)
}

func TestAMoveOrARestoreStoresNothingWithoutItsClaim(t *testing.T) {
	c, claim := newShop(t), string(transfer.Claims.At("shop"))
	move := yes(plan.Intent{Verb: plan.Move, Node: "n2"})
	move.kv = func(kv clientv3.KV) clientv3.KV {
		return watchedKV{kv, func() {
			value, err := keyspace.Key[[]byte](claim).Get(t.Context(), c.store)
			require.NoError(t, err)
			if strings.Contains(string(value), "handoff") { // the last write before the revision
				c.delete(claim)
			}
		}}
	}
	c.onRequest = func(ctx context.Context, verb transfer.Verb) {
		if verb == transfer.Stage {
			_, _ = c.store.Delete(ctx, claim) // otherwise the restore succeeds, and the test fails
		}
	}
	for _, cmd := range []command{move, yes(plan.Intent{Verb: plan.Restore})} {
		require.Error(t, c.do(cmd).err, cmd.Verb)
		c.settle()
		require.Equal(t, 1, c.history("shop").Latest().Number)
		require.Equal(t, "n1", c.view().Owner)
		require.Equal(t, 1, c.view().Running["db"])
	}
}

func TestARollbackGivesUpAStuckMove(t *testing.T) {
	c := newShop(t)
	isStuck, goesOn := make(chan struct{}), make(chan struct{})
	c.onRequest = func(ctx context.Context, verb transfer.Verb) {
		if verb == transfer.Install {
			close(isStuck)
			select {
			case <-goesOn:
			case <-ctx.Done():
			}
		}
	}
	moved := make(chan error, 1)
	c.running.Go(func() { moved <- c.do(yes(plan.Intent{Verb: plan.Move, Node: "n2"})).err })
	select {
	case <-isStuck:
	case err := <-moved:
		t.Fatal("the move has ended early:", err)
	}
	require.Zero(t, c.view().Running["db"])
	waiting := c.do(yes(plan.Intent{Verb: plan.Stop, DryRun: true}))
	require.Contains(t, waiting.output[0], "a move by test has not ended; to give it up, run 'appctl rollback")

	c.succeed(yes(plan.Intent{Verb: plan.Rollback, Revision: 1}))
	close(goesOn)
	require.Error(t, <-moved)
	c.settle()
	v := c.view()
	require.Equal(t, "n1", v.Owner)
	require.Equal(t, 1, v.Running["db"])
	require.Empty(t, missing(c.written, v.Rows))
}

func TestAPlanDoesNotRunOnAChangedCluster(t *testing.T) {
	t.Parallel()
	t.Run("another revision", func(t *testing.T) {
		c, cmd := newShop(t), yes(plan.Intent{Verb: plan.Remove})
		cmd.meanwhile = func() { c.succeed(deploy(func(f *file) { f.Web = "2" })) }
		require.Error(t, c.do(cmd).err)
		require.Equal(t, "2", c.view().Web)
	})
	t.Run("another node for the data", func(t *testing.T) {
		t.Parallel()
		c, cmd := newCluster(t), deploy(func(*file) {})
		cmd.Node = "n1"
		cmd.meanwhile = func() { c.put(layout.Nodes+"n1", encode(registry.Node{Name: "n1", MachineID: "reinstalled"})) }
		c.changesNothing(func() { c.fail(cmd, "has changed since the plan") })
	})
	t.Run("a new risk after a revert", func(t *testing.T) {
		c, goesOn := newShop(t), make(chan struct{})
		release := sync.OnceFunc(func() { close(goesOn) })
		defer release()
		c.locked(func() { c.broken, c.gate = "web", goesOn })
		first, second := deploy(func(f *file) { f.Port = "8080" }), deploy(func(f *file) { f.Port, f.Web = "8080", "2" })
		first.NoWait = true
		require.NoError(t, c.do(first).err)
		second.meanwhile = func() {
			release()
			c.settle()
		}
		c.fail(second, "has changed since the plan")
		require.Empty(t, c.view().Port)
	})
	t.Run("data that was not there", func(t *testing.T) {
		t.Parallel()
		c, cmd := newCluster(t), deploy(func(f *file) { f.DB = "2" })
		c.succeed(deploy(func(*file) {}))
		cmd.meanwhile = func() { c.locked(c.write) }
		c.fail(cmd, "failed on")
		require.Empty(t, c.irreversible)
	})
}

func TestEveryVerbEndsWithTheJudge(t *testing.T) {
	c := newShop(t)
	for _, cmd := range []command{
		deploy(func(f *file) { f.Web = "2" }), yes(plan.Intent{Verb: plan.Rollback}), yes(plan.Intent{Verb: plan.Restore}), yes(plan.Intent{Verb: plan.Undo}), yes(plan.Intent{Verb: plan.Restart}),
		yes(plan.Intent{Verb: plan.Start}), yes(plan.Intent{Verb: plan.BackUp}), yes(plan.Intent{Verb: plan.Rotate, Secret: "token"}),
	} {
		cmd.meanwhile = func() { c.report("n1", "shop") }
		c.fail(cmd, "service web on n1 fails its check")
		c.report("n1")
	}
}

func TestOneOfSeveralProxiesIsEnoughExceptForADeploy(t *testing.T) {
	c := newShop(t)
	withDomain := deploy(func(f *file) { f.Domain = "a.test" })
	c.succeed(withDomain)
	c.succeed(command{Intent: plan.Intent{Verb: plan.SetProxy, Application: project.ProxyGroup, Yes: true, Proxy: plan.ProxyOptions{Selector: &rollout.Selector{}}}})
	c.powerOff("n3")
	c.settle()
	c.succeed(yes(plan.Intent{Verb: plan.BackUp}))
	c.fail(withDomain, "the proxy is down with its node")
}

func TestARemovalNeedsConsentAlsoIfTheDefinitionsAreLost(t *testing.T) {
	c := newShop(t)
	documents, err := c.store.Get(t.Context(), strings.TrimSuffix(string(keys.Document("shop", "x")), "x"), clientv3.WithPrefix())
	require.NoError(t, err)
	for _, document := range documents.Kvs {
		c.delete(string(document.Key))
	}
	require.ErrorContains(t, c.do(command{Intent: plan.Intent{Verb: plan.Remove, Application: "shop"}}).err, "add --yes")
}

func TestAnOutdatedPlanTakesNoStep(t *testing.T) {
	c := newShop(t)
	upgrade, snapshots := deploy(func(f *file) { f.DB = "2" }), len(c.snapshots)
	upgrade.meanwhile = func() { c.succeed(yes(plan.Intent{Verb: plan.Scale, Replicas: map[string]int{"web": 2}})) }
	c.fail(upgrade, "has got revision 2")
	require.Len(t, c.snapshots, snapshots)
}

func TestAStopOnlyWarnsOfTheServicesThatNeedTheStoppedOne(t *testing.T) {
	c, stop := newShop(t), yes(plan.Intent{Verb: plan.Stop, Services: []string{"db"}})
	stop.meanwhile = func() { c.report("n1", "shop") }
	o := c.do(stop)
	require.NoError(t, o.err)
	require.Contains(t, strings.Join(o.output, "\n"), "service web on n1 fails its check")
}

func TestAPersonIsAskedBeforeANodeLeavesWithData(t *testing.T) {
	c := newShop(t)
	c.changesNothing(func() {
		c.fail(command{Intent: plan.Intent{Verb: plan.RemoveNode, Node: "n1"}, answer: "no"}, "nothing was changed")
	})
}

func TestTheRemovalOfANodeEndsWithTheJudgesWarnings(t *testing.T) {
	c, removal := newShop(t), yes(plan.Intent{Verb: plan.RemoveNode, Node: "n1"})
	o := c.do(removal)
	require.NoError(t, o.err)
	require.Contains(t, strings.Join(o.output, "\n"), "service db runs on no node")
}

func TestAFailedRotationNamesTheWayBack(t *testing.T) {
	c, rotation := newShop(t), yes(plan.Intent{Verb: plan.Rotate, Secret: "token"})
	rotation.meanwhile = func() { c.report("n1", "shop") }
	c.fail(rotation, "'nodectl secret set token' with the earlier value")
}
