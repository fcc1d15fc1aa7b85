package apps

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

func newShopWithSpare(t *testing.T) *cluster {
	c := newShop(t)
	c.put(layout.Nodes+"n2", encode(registry.Node{Name: "n2", MachineID: "n2"}))
	return c
}

func deployOfStaging(edit func(*file)) command {
	cmd := ofStaging(deploy(func(f *file) { f.Repository = ""; edit(f) }))
	cmd.Node = "n2"
	return cmd
}

// confinementOf says of the services of an application whether "all" or "none" are confined. It also returns the coordinator's warning.
func (c *cluster) confinementOf(t *testing.T, name string) (confined, warning string) {
	t.Helper()
	groups, err := catalog.Open(t.Context(), c.store, nil)
	require.NoError(t, err)
	services := groups.ServicesAt(t.Context(), name, groups.InEffect(name))
	require.NotEmpty(t, services)
	for _, s := range services {
		require.Equal(t, services[0].IsConfined(), s.IsConfined(), s.Name)
	}
	return map[bool]string{true: "all", false: "none"}[services[0].IsConfined()], groups.WhyUnconfined(t.Context(), name, services)
}

func (c *cluster) requireConfined(t *testing.T, name, want string) {
	t.Helper()
	confined, warning := c.confinementOf(t, name)
	require.Equal(t, want, confined)
	require.Empty(t, warning)
}

func TestACopyStaysConfinedUntilItsFileOpensIt(t *testing.T) {
	c := newShopWithSpare(t)
	c.succeed(deployOfStaging(func(*file) {}))
	c.requireConfined(t, "staging", "none")
	require.Contains(t, c.outputOf(copyOfShop()), "risk: db, web, cron can no longer connect")
	back := ofStaging(yes(plan.Intent{Verb: plan.Rollback, Revision: 1}))
	for _, cmd := range []command{
		deployOfStaging(func(f *file) { f.Web = "2" }), back, ofStaging(yes(plan.Intent{Verb: plan.Stop})), ofStaging(yes(plan.Intent{Verb: plan.Start})),
	} {
		require.Contains(t, c.outputOf(cmd), "'x-corebox: {confined: false}' opens it")
		c.requireConfined(t, "staging", "all")
	}
	c.requireConfined(t, "shop", "none")

	opening := deployOfStaging(func(f *file) { f.IsOpened = true })
	opening.Yes = false
	c.fail(opening, "ends the confinement of db, web, cron")
	opening.Yes = true
	c.succeed(opening)
	require.Contains(t, c.outputOf(copyOfShop()), "risk: staging runs its jobs and sends mail with the data of shop")
	c.requireConfined(t, "staging", "none")

	c.succeed(deployOfStaging(func(*file) {}))
	c.succeed(ofStaging(yes(plan.Intent{Verb: plan.Remove})))
	c.succeed(deployOfStaging(func(*file) {}))
	c.requireConfined(t, "staging", "all") // it has found its data again
	c.succeed(command{Intent: plan.Intent{Verb: plan.Rename, Application: "staging", NewName: "trial", Yes: true}, file: opening.file, isNodectl: true})
	c.requireConfined(t, "trial", "none")
}

func TestTheUndoOfACopyEndsItsConfinement(t *testing.T) {
	c := newShopWithSpare(t)
	undo := ofStaging(yes(plan.Intent{Verb: plan.Undo}))
	c.succeed(deployOfStaging(func(*file) {}))
	c.succeed(copyOfShop())
	c.succeed(undo)
	c.requireConfined(t, "staging", "none")
	c.succeed(deployOfStaging(func(f *file) { f.Web = "2" }))
	c.requireConfined(t, "staging", "none")
	c.succeed(undo)
	c.requireConfined(t, "staging", "all")
}

func TestWhatIsNoCopyIsNotConfined(t *testing.T) {
	c := newShopWithSpare(t)
	c.setBackups()
	c.succeed(deploy(func(f *file) { f.Repository = "" }))
	c.succeed(yes(plan.Intent{Verb: plan.BackUp}))
	c.succeed(firstCopy(func(*file) {}))
	c.succeed(ofStaging(yes(plan.Intent{Verb: plan.BackUp})))
	back := restoreOf("")
	back.Restore.From = "staging"
	c.succeed(back)
	c.requireConfined(t, "shop", "none")

	c.succeed(yes(plan.Intent{Verb: plan.Remove}))
	c.succeed(deployOfStaging(func(f *file) { f.Web = "2" }))
	c.requireConfined(t, "staging", "all")
	successor := firstCopy(func(*file) {})
	successor.Application, successor.Node = "store", "n1"
	c.succeed(successor)
	c.requireConfined(t, "store", "none")
}

func TestWhatCannotBeConfinedIsRefused(t *testing.T) {
	c := newShopWithSpare(t)
	c.changesNothing(func() {
		c.fail(firstCopy(func(f *file) { f.NetworkMode = "host" }), "service cron cannot be, because it has network_mode: host")
	})
	c.succeed(firstCopy(func(f *file) { f.NetworkMode, f.IsOpened = "host", true }))
}
