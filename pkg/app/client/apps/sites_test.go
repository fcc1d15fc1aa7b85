package apps

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// newSite has the application shop behind the domain a.test, which answers.
func newSite(t *testing.T) *cluster {
	c := newShop(t)
	c.respond(200)
	c.succeed(deploySite("1"))
	return c
}

func deploySite(image string) command {
	return deploy(func(f *file) { f.Domain, f.Web = "a.test", image })
}

func (c *cluster) respond(status project.Status) {
	c.locked(func() {
		c.visit = project.Visit{IsChecked: true, Status: status, HasAnswered: c.visit.HasAnswered || status.IsAnswer()}
	})
}

func TestAVerbFailsIfASiteThatAnsweredNoLongerDoes(t *testing.T) {
	c := newSite(t)
	for _, cmd := range []command{
		yes(plan.Intent{Verb: plan.BackUp}), deploySite("2"), yes(plan.Intent{Verb: plan.Rollback}), yes(plan.Intent{Verb: plan.Restore}), yes(plan.Intent{Verb: plan.Undo}), yes(plan.Intent{Verb: plan.Restart}),
		yes(plan.Intent{Verb: plan.Scale, Replicas: map[string]int{"web": 2}}), yes(plan.Intent{Verb: plan.Rotate, Secret: "token"}), yes(plan.Intent{Verb: plan.Move, Node: "n2"}),
	} {
		cmd.meanwhile = func() { c.respond(500) }
		c.fail(cmd, "https://a.test responds with 500")
		c.respond(302)
	}
}

func TestABadResponseAfterANewImageRevertsNothingAndNamesTheWaysBack(t *testing.T) {
	c, upgrade := newSite(t), deploySite("2")
	upgrade.NoBackup = true
	upgrade.meanwhile = func() { c.respond(project.NoResponse) }
	c.fail(upgrade, "'appctl rollback -p shop --to 2' goes back with the data as it is, and 'appctl restore -p shop' with that of a backup")
	require.Equal(t, "2", c.view().Web)
}

func TestASiteThatFailsAlreadyFailsOnlyTheVerbsThatShouldRepairIt(t *testing.T) {
	c := newSite(t)
	c.respond(500)
	c.succeed(yes(plan.Intent{Verb: plan.BackUp}))
	c.fail(yes(plan.Intent{Verb: plan.Restart}), "responds with 500")
	c.fail(yes(plan.Intent{Verb: plan.Restore}), "responds with 500")
	c.fail(deploySite("2"), "responds with 500")
	repair := deploySite("3")
	repair.meanwhile = func() { c.respond(200) }
	c.succeed(repair)
}

func TestASiteIsNotExpectedToAnswerWithoutAServiceThatWasStopped(t *testing.T) {
	c, stop := newSite(t), yes(plan.Intent{Verb: plan.Stop, Services: []string{"db"}})
	stop.meanwhile = func() { c.respond(500) }
	c.succeed(stop)
}

func TestASiteThatHasNeverAnsweredIsAWarning(t *testing.T) {
	c := newShop(t)
	c.respond(503)
	o := c.do(deploySite("1"))
	require.NoError(t, o.err)
	require.Contains(t, o.output[len(o.output)-1], "https://a.test responds with 503, and has never answered")
	require.NotContains(t, strings.Join(o.output, "\n"), "web: https://a.test")
}

func TestAPlanThatMovesASiteOrItsProxySaysWhereTheDomainHasToLead(t *testing.T) {
	c := newSite(t)
	for want, cmd := range map[string]command{
		"a.test has to lead to the ports 80 and 443 of n1":             yes(plan.Intent{Verb: plan.Move, Node: "n2"}),
		"the proxy stays on n1; 'appctl https --node NODE' moves it":   yes(plan.Intent{Verb: plan.Move, Node: "n3"}),
		"a.test has to lead to the ports 80 and 443 of n2":             {Intent: plan.Intent{Verb: plan.SetProxy, Application: project.ProxyGroup, Proxy: plan.ProxyOptions{Node: "n2"}}},
		"a.test has to lead to the node on which 'appctl https --node": yes(plan.Intent{Verb: plan.RemoveNode, Node: "n1"}),
	} {
		cmd.DryRun = true
		o := c.do(cmd)
		require.NoError(t, o.err)
		require.Contains(t, strings.Join(o.output, "\n"), want)
	}
	require.NotContains(t, strings.Join(c.do(deploySite("2")).output, "\n"), "has to lead")
}

func TestARestoreThatBreaksASiteNamesItsUndo(t *testing.T) {
	c, restore := newSite(t), yes(plan.Intent{Verb: plan.Restore})
	c.succeed(yes(plan.Intent{Verb: plan.BackUp}))
	restore.meanwhile = func() { c.respond(500) }
	c.fail(restore, "'appctl restore -p shop --undo' brings the earlier data")
}

func TestARestoreThatIsUndoneWhileItWaitsForItsSiteFails(t *testing.T) {
	c := newSite(t)
	client := c.client()
	client.patience, client.Table = time.Minute, func(*Change) error { return nil }
	client.Say = func(line string) {
		if strings.Contains(line, "waiting until https://a.test answers") {
			undo := yes(plan.Intent{Verb: plan.Undo})
			undo.meanwhile = func() { c.respond(200) }
			c.succeed(undo)
		}
	}
	defer client.Close()
	change, err := client.Propose(t.Context(), plan.Intent{Verb: plan.Restore, Application: "shop", Yes: true})
	require.NoError(t, err)
	c.respond(500)
	require.ErrorContains(t, client.Run(t.Context(), change), "revision 3 was superseded by revision 4 before it worked")
}

func TestARecoveryFailsForASiteThatTheNewProxyHasNeverSeenAnswer(t *testing.T) {
	lost := lostShop(t)
	lost.respond(200)
	lost.succeed(deploySite("1"))
	from, heir := lost.save(), lost.heir(t)
	heir.respond(500)
	require.ErrorContains(t, heir.recover(from), "back, but not working: shop")
	heir.fail(yes(plan.Intent{Verb: plan.Restart}), "responds with 500")
	heir.respond(200)
	require.NoError(t, heir.recover(from))
}

func TestARescueFailsForASiteThatTheNewProxyHasNeverSeenAnswer(t *testing.T) {
	c := newSite(t)
	c.lose()
	c.locked(func() { c.visit = project.Visit{} })
	c.respond(500)
	require.ErrorContains(t, c.rescue(), "https://a.test responds with 500")
	c.respond(200)
	require.NoError(t, c.rescue())
}

func TestADeployCorrectsItsPlanIfAnotherHasStartedTheProxyFirst(t *testing.T) {
	c, first := newShop(t), deploySite("1")
	c.respond(200)
	first.meanwhile = func() {
		c.succeed(command{Intent: plan.Intent{Verb: plan.SetProxy, Application: project.ProxyGroup, Yes: true, Proxy: plan.ProxyOptions{Node: "n2"}}})
	}
	output := strings.Join(c.do(first).output, "\n")
	require.Regexp(t, `a.test has to lead to the ports 80 and 443 of n1(?s:.*)a.test has to lead to the ports 80 and 443 of n2 \S+, not of n1`, output)
}
