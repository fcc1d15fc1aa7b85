package apps

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAServiceThatWasBrokenFailsOnlyTheVerbsThatShouldRepairIt(t *testing.T) {
	c, db := newSite(t), []string{"db"}
	c.locked(func() { c.exited = "web" })
	c.respond(502)
	for _, i := range []Intent{
		{Verb: BackUp}, {Verb: Restart, Services: db}, {Verb: Stop, Services: db}, {Verb: Start, Services: db}, {Verb: Rotate, Secret: "token"},
	} {
		o := c.do(yes(i))
		require.NoError(t, o.err, i.Verb)
		require.Regexp(t, `service web on n\d has exited`, strings.Join(o.output, "\n"), i.Verb)
	}
	for _, cmd := range []command{yes(Intent{Verb: Restart}), yes(Intent{Verb: Start}), deploySite("1")} {
		c.fail(cmd, "has exited")
	}
	c.succeed(yes(Intent{Verb: Remove}))
}

func TestAVerbFailsForWhatBreaksBesideAnExcusedService(t *testing.T) {
	c, backup := newShop(t), yes(Intent{Verb: BackUp})
	c.locked(func() { c.exited = "web" })
	backup.meanwhile = func() { c.locked(func() { c.exited = "db" }) }
	c.fail(backup, "service db on")
}
