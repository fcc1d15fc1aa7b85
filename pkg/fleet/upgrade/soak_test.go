package upgrade

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/control/upgrades"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

func TestARetryJudgesTheFailedCanaryAgain(t *testing.T) {
	old := finding.Finding{Kind: finding.Health, Checks: []string{"db"}}
	halted := func(t *testing.T, f *fleet, accident func(*node)) {
		f.set("abc", pinned)
		f.set("de", func(n *node) { n.findings = []finding.Finding{old} })
		require.NoError(t, f.hand("2", "canary=1", "soak=1h"))
		f.after(aWhile)
		f.set("d", func(n *node) { n.findings = nil; accident(n); n.findings = append(n.findings, old) })
		f.after(aWhile)
		for range 2 {
			require.NoError(t, f.hand("2", "retry", "soak=25s"))
			f.after(time.Second)
			require.NoError(t, f.hand("2", "retry"))
			require.Equal(t, "11121", f.after(aWhile))
			require.Equal(t, upgrades.Halted, f.status().Phase)
		}
	}
	repaired := func(accident func(*node)) func(*testing.T, *fleet) {
		return func(t *testing.T, f *fleet) {
			halted(t, f, accident)
			f.set("d", func(n *node) { on(n); n.findings = []finding.Finding{old} })
			f.after(time.Second)
			require.NoError(t, f.hand("2", "retry", "soak=1h"))
			require.Equal(t, "11121", f.after(59*time.Minute), "it soaks again")
			require.Equal(t, "11122", f.after(aWhile), "the problem from before the release is still excused")
		}
	}
	scenarios{
		"until its problem is gone": repaired(ailing),
		"until it is up":            repaired(off),
		"until --resume": func(t *testing.T, f *fleet) {
			halted(t, f, ailing)
			require.Regexp(t, "<nil>$", f.run(Resume, Options{}))
			require.Equal(t, "11122", f.versions())
		},
	}.run(t, 5)
}

func TestASoakEndsOnFreshChecks(t *testing.T) {
	checks := func(areDone bool) func(*node) {
		return func(n *node) { n.soakChecks = map[string]bool{layout.UpgradeCourses + upgrades.Release: areDone} }
	}
	timeIsOver := func(t *testing.T, f *fleet) {
		require.NoError(t, f.hand("2", "canary=1", "soak=10s"))
		f.after(updateTime + 15*time.Second)
		require.Contains(t, f.status().Summary, "the soak ends when the canaries (a) have passed")
	}
	scenarios{
		"however long they take": func(t *testing.T, f *fleet) {
			timeIsOver(t, f)
			f.set("a", checks(false))
			require.Equal(t, "211", f.after(4*time.Minute))
			f.set("a", checks(true))
			require.Equal(t, "221", f.after(updateTime))
		},
		"not on ones that fail": func(t *testing.T, f *fleet) {
			timeIsOver(t, f)
			f.set("a", func(n *node) { ailing(n); checks(true)(n) })
			require.Equal(t, "211", f.after(aWhile))
		},
		"or when a canary that reports none has had the time for them": func(t *testing.T, f *fleet) {
			timeIsOver(t, f)
			f.after(time.Minute)
			f.set("a", ailing)
			require.Equal(t, "211", f.after(aWhile))
		},
	}.run(t, 3)
}

func TestTheDeadlineOfTheGateHasItsDate(t *testing.T) {
	simulate(t, 1, func(t *testing.T, f *fleet) {
		f.set("a", func(n *node) { n.facts.Status.Until = time.Date(2000, 1, 2, 3, 29, 0, 0, time.UTC) })
		require.NoError(t, f.hand("2"))
		f.after(updateTime - time.Second)
		require.Contains(t, f.status().Nodes[0].Text, "must pass by 2000-01-02 03:29 UTC")
	})
}

func TestARollbackThatChangesNothingSaysSo(t *testing.T) {
	simulate(t, 2, func(t *testing.T, f *fleet) {
		require.Regexp(t, "^a: cannot go back.*\nb: cannot go back.*\ncannot roll back a b, so nothing was changed; see the reasons above$", f.run(RollBack, Options{}))
	})
	simulate(t, 3, func(t *testing.T, f *fleet) {
		require.NoError(t, f.hand("2"))
		f.after(aWhile)
		f.run(RollBack, Options{})
		serial := f.state.Orders.Serial
		require.Regexp(t, "stays on it\nno node that responds runs 2, so nothing was changed\n<nil>$", f.run(RollBack, Options{NoWait: true}))
		require.Equal(t, serial, f.state.Orders.Serial, "an order would be an event")
	})
}

func TestAProblemIsExcusedOnlyWhileItLasts(t *testing.T) {
	check := finding.Finding{Kind: finding.Health, Checks: []string{"shop"}}
	crash := finding.Finding{Kind: finding.Workload, Subject: finding.Subject{Name: "web"}, Cause: "keeps restarting"}
	unseen := finding.Finding{Kind: "first look", Severity: finding.Pending, Hides: []finding.Scope{{Kind: finding.HealthCheck}, {Kind: finding.Workload}}}
	has := func(findings ...finding.Finding) func(*node) { return func(n *node) { n.findings = findings } }
	const onTrial, inSoak = updateTime - 2*time.Second, updateTime + 3*time.Second
	for name, c := range map[string]struct {
		problem   finding.Finding
		afterBoot []finding.Finding
		returnsAt time.Duration
		want      string
	}{
		"a check that passes the gate":            {check, nil, inSoak, "211"},
		"a check that passes only on trial":       {check, nil, onTrial, "211"},
		"a check that has not run yet":            {check, []finding.Finding{unseen}, inSoak, "222"},
		"a workload that works after the gate":    {crash, nil, inSoak, "211"},
		"a workload that has only just started":   {crash, nil, onTrial, "222"},
		"a workload that has not been looked for": {crash, []finding.Finding{unseen}, inSoak, "222"},
	} {
		simulate(t, 3, func(t *testing.T, f *fleet) {
			f.set("abc", has(c.problem))
			f.set("a", func(n *node) { n.onBoot = func() { n.findings = c.afterBoot } })
			require.NoError(t, f.hand("2", "canary=1", "soak=5s"))
			f.after(c.returnsAt)
			f.set("a", has(c.problem))
			require.Equal(t, c.want, f.after(aWhile), name)
		})
	}
}

func TestANodeWithAProblemIsTheLastChoiceForACanary(t *testing.T) {
	simulate(t, 3, func(t *testing.T, f *fleet) {
		f.set("a", ailing)
		require.NoError(t, f.hand("2", "canary=1", "soak=1h"))
		require.Equal(t, "121", f.after(aWhile))
		require.Equal(t, "222", f.after(time.Hour))
	})
}

func TestOptionsAreStoredDuringAHalt(t *testing.T) {
	o := with2(t)
	simulate(t, 4, func(t *testing.T, f *fleet) {
		f.set("a", func(n *node) { n.failsWith = "2" })
		require.Contains(t, f.run(Run, o), "halted")
		o.Strategy, o.DryRun = strategy("hold=c", "max-failures=1"), true
		require.Contains(t, f.run(Run, o), "nothing was changed")
		require.Empty(t, f.state.Orders.Strategy.Hold)
		o.DryRun = false
		require.Regexp(t, "^strategy: .*\nthe upgrade stays halted\n2 has failed on a, so only the options were stored; ship", f.run(Run, o))
		require.Equal(t, "1111", f.after(aWhile))
		require.Equal(t, upgrades.Halted, f.status().Phase)
		f.run(Resume, Options{})
		require.Equal(t, "1212", f.after(aWhile))
	})
}

func TestTheOutputOfASoakThatFails(t *testing.T) {
	o := with2(t)
	o.Strategy = strategy("canary=2", "soak=10m")
	simulate(t, 4, func(t *testing.T, f *fleet) {
		time.AfterFunc(11*time.Minute+30*time.Second, func() { f.set("ab", ailing) })
		require.Regexp(t, "next health checks\na: after its health gate.*\n(.*\n)?b: after its health gate.*\nthe soak has stopped for a problem on a b\nhalted by", f.run(Run, o))
		require.NotContains(t, f.run(Resume, Options{Strategy: strategy("canary=1")}), "batch")
		require.Equal(t, "2222", f.versions())
	})
}
