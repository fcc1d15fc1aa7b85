package apps

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/client/plan"
)

func TestAServiceThatWasBrokenFailsOnlyTheVerbsThatShouldRepairIt(t *testing.T) {
	c, db := newSite(t), []string{"db"}
	c.locked(func() { c.exited = "web" })
	c.respond(502)
	for _, i := range []plan.Intent{
		{Verb: plan.BackUp}, {Verb: plan.Restart, Services: db}, {Verb: plan.Stop, Services: db}, {Verb: plan.Start, Services: db}, {Verb: plan.Rotate, Secret: "token"},
	} {
		o := c.do(yes(i))
		require.NoError(t, o.err, i.Verb)
		require.Regexp(t, `service web on n\d has exited`, strings.Join(o.output, "\n"), i.Verb)
	}
	for _, cmd := range []command{yes(plan.Intent{Verb: plan.Restart}), yes(plan.Intent{Verb: plan.Start}), deploySite("1")} {
		c.fail(cmd, "has exited")
	}
	c.succeed(yes(plan.Intent{Verb: plan.Remove}))
}

func TestAVerbFailsForWhatBreaksBesideAnExcusedService(t *testing.T) {
	c, backup := newShop(t), yes(plan.Intent{Verb: plan.BackUp})
	c.locked(func() { c.exited = "web" })
	backup.meanwhile = func() { c.locked(func() { c.exited = "db" }) }
	c.fail(backup, "service db on")
}
