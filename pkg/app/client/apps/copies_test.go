package apps

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file has examples of a restore from another application. The model keeps volumes by node, so the copy is on n2.

func ofStaging(cmd command) command {
	cmd.Application = "staging"
	return cmd
}

func copyOfShop(services ...string) command {
	cmd := ofStaging(restoreOf("", services...))
	cmd.Restore.From = "shop"
	return cmd
}

// firstCopy is for an application that the cluster does not have. That has no repository of its own, unless it gets one by edit.
func firstCopy(edit func(*file)) command {
	cmd := copyOfShop()
	cmd.file, cmd.Node = new(firstFile()), "n2"
	cmd.file.Repository = ""
	edit(cmd.file)
	return cmd
}

func (c *cluster) rowsOn(node string) (rows []int) {
	c.locked(func() { rows = c.nodes[node].volumes["data"].Rows })
	return rows
}

func TestACopyGetsOnlyTheData(t *testing.T) {
	c := newShop(t)
	shop := c.history("shop")
	c.put(layout.Nodes+"n2", encode(registry.Node{Name: "n2", MachineID: "n2"}))
	output := c.outputOf(firstCopy(func(f *file) { f.DB, f.Password, f.Migration, f.HasUploads = "2", "other", "1", true }))
	for _, want := range []string{
		"staging: service db gets the data of snapshot " + c.snapshots[0].ID[:8], "Z) of shop\n",
		"staging: it is confined", "service db keeps its image", "service web has other values of PASSWORD than shop",
		"service web gets no copy", "the password of the backups of shop goes to n2",
	} {
		require.Equal(t, 1, strings.Count(output, want), "%s in %s", want, output)
	}
	require.Equal(t, []int{1}, c.rowsOn("n2"))
	require.Equal(t, "shop", c.fetches[0].From)
	require.Equal(t, definition{Image: "2", Volume: "data", Repository: "s3:one", Schedule: "@daily", Scale: 1}, decode(c.fetches[0].Services[0]))
	require.Equal(t, image("restic", "1"), c.fetches[0].Services[0].Restic())
	c.locked(func() {
		require.Equal(t, definition{Image: "2", Volume: "data", Scale: 1}, decode(c.nodes["n2"].groups["staging"].services["db"].Service))
		c.write()
	})

	c.reset()
	unasked := copyOfShop()
	unasked.Yes = false
	c.fail(unasked, "replaces the data that staging has now")
	require.Contains(t, c.outputOf(copyOfShop()), "service db loses all that it has in the volume staging_data, and gets the snapshot")
	require.Contains(t, c.irreversible, "migrate", "the data may be older than the copy's code")
	require.Regexp(t, `^restore db from snapshot \w{8} of shop, in place of revision 1$`, c.history("staging").Latest().Note)
	require.Equal(t, []int{1}, c.rowsOn("n2"))
	c.succeed(ofStaging(yes(plan.Intent{Verb: plan.Undo})))
	require.Equal(t, []int{1, 4}, c.rowsOn("n2"))
	require.Equal(t, []int{1, 2, 3}, c.rowsOn("n1"))
	require.Equal(t, shop, c.history("shop"))
}

func TestACopyIsRefused(t *testing.T) {
	c := newSite(t)
	from := func(origin string, services ...string) command {
		cmd := firstCopy(func(*file) {})
		cmd.Restore.From, cmd.Services = origin, services
		return cmd
	}
	c.changesNothing(func() {
		c.fail(from("staging"), "takes another application than staging")
		c.fail(from("../shop"), "--from takes the name of an application")
		c.fail(from("blog"), `"blog"`)
		c.fail(from("shop", "web"), `cannot copy service "web"`)
		c.fail(firstCopy(func(f *file) { f.Repository = "s3:one/" }), "service db uses a repository of backups, as service db of shop does")
		c.fail(firstCopy(func(f *file) { f.Domain = "a.test" }), "a.test")
		c.addSnapshot(c.snapshots[0], "later", nil, "db", transfer.ClusterTag+"other")
		c.fail(from("shop"), "\n  appctl restore -p staging --snapshot later --from shop\n")
		c.snapshots = c.snapshots[:len(c.snapshots)-1]
	})
	c.succeed(deploy(func(f *file) { f.Repository, f.Domain = "", "a.test" }))
	c.fail(from("shop"), "shop has backups of no service")
}

func TestACopyFromTheClustersBackups(t *testing.T) {
	c := newShop(t)
	c.setBackups()
	c.succeed(deploy(func(f *file) { f.Repository, f.HasUploads = "", true }))
	c.succeed(yes(plan.Intent{Verb: plan.BackUp, Services: []string{"db"}}))
	require.Contains(t, c.outputOf(firstCopy(func(*file) {})), "service web has data only in shop")
	require.Equal(t, []int{1, 2}, c.rowsOn("n2"))
	want := project.ClusterBackup{Backup: project.Backup{Repository: "s3:all"}, Password: "secret"}.For("shop")
	require.Equal(t, want.Environment, c.fetches[0].Services[0].Tasks().Backup.Environment)

	c.locked(c.write)
	c.succeed(ofStaging(yes(plan.Intent{Verb: plan.BackUp})))
	require.Equal(t, "s3:all/staging", c.snapshots[2].repository)
	c.succeed(yes(plan.Intent{Verb: plan.Remove}))
	c.succeed(copyOfShop())
	require.Equal(t, []int{1, 2}, c.rowsOn("n2"), "the backups outlast their application")
	c.succeed(ofStaging(restoreOf("")))
	require.Equal(t, []int{1, 2, 4}, c.rowsOn("n2"), "a plain restore takes its own snapshot")
}
