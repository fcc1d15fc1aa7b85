package apps

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/testbed/projecttest"
)

// This file has examples of a restore that has several snapshots, copies or services to choose from.

func restoreOf(snapshot string, services ...string) command {
	return yes(plan.Intent{Verb: plan.Restore, Services: services, Restore: plan.RestoreOptions{Snapshot: snapshot}})
}

func (c *cluster) outputOf(cmd command) string {
	c.t.Helper()
	o := c.do(cmd)
	require.NoError(c.t, o.err, strings.Join(o.output, "\n"))
	c.settle()
	return strings.Join(o.output, "\n")
}

// addSnapshot adds a later copy of one, with another ID and other rows. Its tags have precedence.
func (c *cluster) addSnapshot(s snapshot, id string, rows []int, service string, tags ...string) {
	s.ID, s.Time, s.data.Rows = id, time.Now(), rows
	s.Tags = slices.Concat([]string{service}, tags, []string{transfer.RunTag + id}, s.Tags[1:])
	c.locked(func() { c.snapshots = append(c.snapshots, s) })
}

// successor returns an empty cluster whose repository has the snapshot "lost" of another, with the row 1.
func successor(t *testing.T) *cluster {
	lost, c := newShop(t), newCluster(t)
	c.addSnapshot(lost.snapshots[0], "lost", []int{1}, "db", transfer.ClusterTag+"old")
	c.rows = 100
	return c
}

func firstRestore(edit func(*file)) command {
	cmd := deploy(edit)
	cmd.Verb, cmd.Node = plan.Restore, "n2"
	return cmd
}

func TestALaterSnapshotOfTheOldClusterIsOffered(t *testing.T) {
	c := successor(t)
	c.succeed(firstRestore(func(*file) {}))
	c.succeed(yes(plan.Intent{Verb: plan.BackUp}))
	c.succeed(restoreOf(""))
	c.addSnapshot(c.snapshots[0], "final", []int{1, 2}, "db", "tables=12")
	c.changesNothing(func() {
		err := c.do(restoreOf("", "db")).err
		t.Log(err)
		require.Regexp(t, `final +\S+Z +- +12 +old +- +the latest of another cluster\n +`+c.snapshots[1].ID[:8]+` .* this `, err)
		require.ErrorContains(t, err, "\n  appctl restore -p shop db --snapshot final\n")
	})
	c.succeed(yes(plan.Intent{Verb: plan.BackUp}))
	c.changesNothing(func() { c.fail(restoreOf(""), "--snapshot final") })
	c.succeed(restoreOf("final"))
	require.Equal(t, []int{1, 2}, c.view().Rows)
	c.succeed(yes(plan.Intent{Verb: plan.BackUp}))
	c.succeed(restoreOf(""))
}

func TestTheSnapshotOfAnEmptyInstallationIsNotTakenUnasked(t *testing.T) {
	c := successor(t)
	c.succeed(deploy(func(*file) {}))
	c.locked(c.write)
	c.succeed(yes(plan.Intent{Verb: plan.BackUp}))
	c.changesNothing(func() { c.fail(restoreOf(""), "--snapshot lost") })
	c.succeed(restoreOf("lost"))
	c.changesNothing(func() { c.fail(restoreOf(""), "has started without data") })
	c.succeed(yes(plan.Intent{Verb: plan.BackUp}))
	c.succeed(restoreOf(""))

	emptying := deploy(func(f *file) { f.Volume = "other" })
	emptying.Overrides.EmptyVolumes = []string{"db"}
	c.succeed(emptying)
	c.succeed(yes(plan.Intent{Verb: plan.BackUp}))
	c.changesNothing(func() { c.fail(restoreOf(""), "has started without data") })
}

func TestTheSnapshotOfAMigrationThatWasRolledBackIsNotTakenUnasked(t *testing.T) {
	c := newShop(t)
	c.succeed(deploy(func(f *file) { f.Migration = "2" }))
	c.succeed(yes(plan.Intent{Verb: plan.BackUp}))
	c.succeed(deploy(func(f *file) { f.Port = "8080" }))
	look := restoreOf("")
	look.DryRun = true
	c.succeed(look)
	c.succeed(yes(plan.Intent{Verb: plan.Rollback, Revision: 1}))
	c.fail(look, "rolled back, and that may have changed the data since revision 2")
}

func TestAnyDisplacedCopyComesBack(t *testing.T) {
	c := newShop(t)
	c.succeed(deploy(func(f *file) { f.Web, f.StartsFirst = "2", true }))
	c.succeed(restoreOf("")) // revision 3
	c.locked(c.write)
	c.succeed(restoreOf(""))
	c.succeed(restoreOf(""))
	undo := func(revision int) command { return yes(plan.Intent{Verb: plan.Undo, Revision: revision}) }
	c.changesNothing(func() {
		c.fail(undo(2), "is no restore")
		c.fail(undo(9), "is no restore")
	})
	c.succeed(undo(3))
	require.Equal(t, []int{1, 2}, c.view().Rows)
	require.Equal(t, "2", c.view().Web)
	c.changesNothing(func() { c.fail(undo(3), "revision 6 has already brought back") })
	output := c.outputOf(undo(0))
	require.Contains(t, output, "'appctl restore -p shop --undo --revision 4' would bring back")
	require.NotContains(t, output, "--revision 3")
	c.succeed(undo(4))
	require.Equal(t, []int{1, 3}, c.view().Rows)
}

func TestAnUndoDoesNotTakeLaterDataOfTheEarlierNodeForTheDisplacedCopy(t *testing.T) {
	c := newShop(t)
	for _, node := range []string{"n2", "n1", "n2"} {
		c.succeed(yes(plan.Intent{Verb: plan.Restore, Node: node}))
	}
	c.changesNothing(func() { c.fail(yes(plan.Intent{Verb: plan.Undo, Revision: 2}), "has been on n1 again") })
}

func TestInANewClusterTheDatabaseStaysUpIfItsClientFails(t *testing.T) {
	for name, wayOn := range map[string]command{"deploy": deploy(func(*file) {}), "start": yes(plan.Intent{Verb: plan.Start})} {
		t.Run(name, func(t *testing.T) {
			c := successor(t)
			c.locked(func() { c.broken = "web" })
			o := c.do(firstRestore(func(f *file) { f.Password = "later" }))
			require.ErrorContains(t, o.err, "the application runs without web")
			require.Contains(t, strings.Join(o.output, "\n"), "service web had other values of PASSWORD")
			require.NotContains(t, fmt.Sprint(o.output, o.err), "later")
			c.settle()
			require.Equal(t, map[string]int{"db": 1}, c.view().Running)
			require.Contains(t, c.problems(), "it runs without web, which failed to start")
			c.reset()
			c.succeed(wayOn)
			require.NotContains(t, c.problems(), "runs without")
			require.Equal(t, map[string]int{"db": 1, "web": 1}, c.view().Running)
			require.Equal(t, []int{1}, c.view().Rows)
		})
	}
}

func TestInANewClusterTheDatabaseStaysStoppedIfItFails(t *testing.T) {
	c := successor(t)
	c.locked(func() { c.broken = "db" })
	c.fail(firstRestore(func(*file) {}), "the application runs without db")
	c.reset()
	c.succeed(yes(plan.Intent{Verb: plan.Start}))
	require.Equal(t, []int{1}, c.view().Rows)
}

func TestOnlyVariablesThatDoNotGoBackAreNamed(t *testing.T) {
	c, restore := newShop(t), restoreOf("")
	c.succeed(deploy(func(f *file) { f.Password = "later" }))
	restore.DryRun = true
	require.NotContains(t, c.outputOf(restore), "other values")
	restore.Restore.DataOnly = true
	require.Contains(t, c.outputOf(restore), "other values of PASSWORD")
}

func TestAServiceThatIsLeftOutLosesItsDataOnlyWithAnOverride(t *testing.T) {
	c := newShop(t)
	c.setBackups()
	c.succeed(deploy(func(f *file) { f.HasUploads = true }))
	c.powerOff("n1")
	restore := yes(plan.Intent{Verb: plan.Restore, Node: "n2", Restore: plan.RestoreOptions{DataOnly: true}})
	c.fail(restore, "--empty-volumes")
	restore.Overrides.EmptyVolumes = []string{"web", "cron"}
	c.succeed(restore)
}

func TestServicesThatShareARepository(t *testing.T) {
	c := newShop(t)
	c.setBackups()
	c.succeed(deploy(func(f *file) { f.Repository = "" }))
	c.fail(restoreOf(""), "has no snapshot")
	model := c.snapshots[0]
	model.repository = "s3:all/shop"
	c.addSnapshot(model, "db1", []int{1}, "db")
	c.succeed(deploy(func(f *file) { f.Repository, f.HasUploads = "", true }))
	fetches := func(cmd command) (all string) {
		c.reset()
		c.succeed(cmd)
		for _, r := range c.fetches {
			all += r.Services[0].Name + "=" + r.Snapshot + " "
		}
		return strings.TrimSpace(all)
	}
	dataOnly := func(cmd command) command {
		cmd.Restore.DataOnly = true
		return cmd
	}
	require.Contains(t, c.outputOf(dataOnly(restoreOf(""))), "service web has no snapshot, so it is not restored")
	c.fail(restoreOf("", "db", "web"), "has no snapshot")
	require.Equal(t, "db=db1", fetches(dataOnly(restoreOf("db1"))))

	c.addSnapshot(model, "cron1", nil, "cron")
	c.addSnapshot(model, "web1", nil, "web")
	c.addSnapshot(model, "gone1", nil, "gone")
	require.Equal(t, "web=web1 cron=cron1 db=db1", fetches(dataOnly(restoreOf(""))))
	require.Equal(t, "cron=cron1 web=web1 db=db1", fetches(dataOnly(restoreOf("cron1"))))
	c.fail(restoreOf("gone1"), "name the one service")
	require.Equal(t, "web=gone1", fetches(dataOnly(restoreOf("gone1", "web"))))

	written := &c.snapshots[1].definition.Manifest
	written.Services = slices.DeleteFunc(slices.Clone(written.Services), func(e project.Entry) bool { return e.Name == "cron" })
	require.Equal(t, "db=db1 web=web1", fetches(dataOnly(restoreOf("db1"))))

	// In the definitions of then, web has no data, and so inherits no backups.
	c.fail(restoreOf("", "web"), "--data-only")
}

func TestADumpIsLoadedWithTheCommandThatItsFileGaveForTheClustersBackups(t *testing.T) {
	c := newShop(t)
	db := &c.snapshots[0].definition.Services[1]
	*db = firstFile().db("shop")
	db.Images = db.Images[:1]
	projecttest.Set(db, "x-corebox", encode(project.Tasks{BackupOptions: &project.BackupOptions{Dump: []string{"dump"}, Restore: []string{"load"}}}))
	restore := restoreOf("")
	c.fail(restore, "a restore command for service db that the cluster does not know")
	restore.Restore.TrustsSnapshot = true
	c.succeed(restore)
	require.Equal(t, []string{"load"}, c.fetches[0].Services[0].Tasks().Backup.Restore)
}

func TestARenamedServiceIsOfferedTheSnapshotOfItsFormerName(t *testing.T) {
	c := newShop(t)
	model := c.snapshots[0]
	c.locked(func() { c.snapshots = nil })
	c.addSnapshot(model, "former", []int{1}, "postgres")
	c.fail(restoreOf(""), "if it was named postgres before, run 'appctl restore -p shop db --snapshot former'")
	c.succeed(restoreOf("former", "db"))
	require.Equal(t, []int{1}, c.view().Rows)
}

func TestARenamedApplicationKeepsItsBackups(t *testing.T) {
	c := newShop(t)
	before, saved := c.view(), c.snapshots[0]
	as := func(name string, cmd command) command {
		cmd.Application = name
		return cmd
	}
	for _, names := range [][2]string{{"shop", "market"}, {"market", "store"}} {
		c.succeed(command{Intent: plan.Intent{Verb: plan.Rename, Application: names[0], NewName: names[1], Yes: true}, file: &before.file})
	}
	require.NotContains(t, c.outputOf(as("store", restoreOf(""))), "sends mail", "it is no copy")
	require.Equal(t, saved.data.Rows, c.view().Rows)
	require.Empty(t, c.fetches[0].From, "a node puts no copy into the volumes of its origin")

	c.locked(c.write)
	c.succeed(as("store", yes(plan.Intent{Verb: plan.BackUp})))
	latest := c.view().Rows
	c.locked(c.write)
	c.succeed(as("store", restoreOf("")))
	require.Equal(t, latest, c.view().Rows)
}
