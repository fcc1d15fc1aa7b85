package upgrade

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/control/upgrades"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file tests what the cluster does with an order, while no command is there.

const aWhile = 6 * time.Minute

func TestOneNodeAtATimeByDefault(t *testing.T) {
	simulate(t, 5, func(t *testing.T, f *fleet) {
		require.NoError(t, f.hand("2"))
		require.Equal(t, "22222", f.after(aWhile))
		require.Equal(t, "abcde", strings.Join(f.reboots, ""), "although the driver's node was among them")
		require.Equal(t, 1, f.mostDown)
		require.Equal(t, "2 is on 5 of 5 nodes", f.status().Summary)
		require.False(t, f.status().Finished.IsZero())
	})
}

func TestABatchTakesLittleLongerThanItsNodes(t *testing.T) {
	simulate(t, 26, func(t *testing.T, f *fleet) {
		began := time.Now()
		require.NoError(t, f.hand("2", "batch=10"))
		f.after(aWhile)
		require.Equal(t, 10, f.mostDown)
		require.Less(t, f.status().Finished.Sub(began), 3*(updateTime+time.Second))
		require.Equal(t, 1, strings.Count(strings.Join(f.reboots[:10], ""), "a"))
		require.NotContains(t, f.reboots[:10], "b", "a batch has one voter of three")
	})
}

func TestNodesThatCannotTakeItHoldUpNoOther(t *testing.T) {
	simulate(t, 8, func(t *testing.T, f *fleet) {
		f.set("a", pinned)
		f.set("b", func(n *node) { n.facts.Status.NextWindow = time.Now().Add(5 * time.Hour) })
		f.set("d", off)
		f.set("e", func(n *node) { n.facts.Status.Running.Version = "3" })
		require.NoError(t, f.hand("2", "canary=1", "soak=1h", "hold=f"))
		require.Equal(t, "11213111", f.after(59*time.Minute), "the canary can take it")
		require.Equal(t, "11213122", f.after(aWhile))
		require.Equal(t, "2 is on 3 of 7 nodes; 2 deferred (a b); 1 held (f); 1 down (d)", f.status().Summary)
		_, reason, _ := f.state.Lag("b")
		require.Contains(t, reason, "it reboots into 2 in its window")
		require.True(t, f.status().Finished.IsZero(), "a window is still to come")
		require.Equal(t, "12213122", f.after(4*time.Hour))
		finished := f.status().Finished
		require.False(t, finished.IsZero())

		f.set("d", on)
		f.set("a", func(n *node) { n.facts.Status.Pin = "" })
		f.join()
		require.Equal(t, "222231222", f.after(aWhile))
		require.Equal(t, finished, f.status().Finished, "which would be a second message")
		require.NoError(t, f.Remember(f.ctx, strategy("hold=")))
		require.Equal(t, "222232222", f.after(aWhile))
	})
}

func TestTheSoakIsNotSkippedWhenNoNodeCouldBeACanary(t *testing.T) {
	simulate(t, 6, func(t *testing.T, f *fleet) {
		f.set("abc", func(n *node) { n.facts.Status.Running.Version = "2" })
		f.set("def", off)
		require.NoError(t, f.hand("2", "canary=1", "soak=1h"))
		f.after(2 * time.Hour)
		f.set("def", on)
		require.Equal(t, 4, strings.Count(f.after(59*time.Minute), "2"))
		require.Equal(t, "222222", f.after(aWhile))
	})
}

func TestANodeThatRebootsOnlyByHandIsNoCanaryIfAnotherCanBe(t *testing.T) {
	simulate(t, 4, func(t *testing.T, f *fleet) {
		f.set("a", func(n *node) { n.facts.Status.Strategy = "off" })
		require.NoError(t, f.hand("2", "canary=1", "soak=1h"))
		require.Equal(t, "1211", f.after(aWhile))
		require.Empty(t, f.node("a").received)
		require.Equal(t, "1222", f.after(time.Hour))
		require.Equal(t, []string{"a"}, f.status().With(upgrades.Staged))

		f.set("abcd", func(n *node) { n.facts.Status.Strategy = "off" })
		require.NoError(t, f.hand("3"))
		f.after(2 * time.Hour)
		require.Len(t, f.status().With(upgrades.Staged), 1, "the canary has proved nothing yet")
	})
}

func TestWhatHaltsASoak(t *testing.T) {
	crash := finding.Finding{Kind: finding.Workload, Subject: finding.Subject{Name: "web"}, Cause: "keeps restarting"}
	for want, accident := range map[string]func(*node){
		"workload web: keeps restarting": func(n *node) { n.findings = append(slices.Clone(n.findings), crash) },
		"health check mail": func(n *node) {
			n.findings = []finding.Finding{{Kind: finding.Health, Checks: []string{"db", "mail"}}}
		},
		"it is off":         off,
		"has started again": on,
		"no longer runs 2":  func(n *node) { n.facts.Status.Running.Version, n.boots = "1", n.boots+1 },
	} {
		simulate(t, 4, func(t *testing.T, f *fleet) {
			f.set("abcd", func(n *node) { n.findings = []finding.Finding{{Kind: finding.Health, Checks: []string{"db"}}} })
			require.NoError(t, f.hand("2", "canary=1", "soak=1h"))
			require.Equal(t, "2111", f.after(aWhile))
			require.Equal(t, rollout.Rolling, f.status().Phase, "an earlier problem is excused")
			f.set("a", accident)
			require.Equal(t, "111", f.after(3 * time.Hour)[1:], want)
			require.Equal(t, upgrades.Halted, f.status().Phase, want)
			require.Contains(t, f.status().Failure, want)
			require.Len(t, f.state.Findings(), 1)
			require.ErrorContains(t, f.hand("2"), upgrades.WaysOn(true), "as the timer would the next day")
		})
	}
}

func TestFailuresWithinTheBudget(t *testing.T) {
	simulate(t, 7, func(t *testing.T, f *fleet) {
		f.set("bdf", func(n *node) { n.failsWith = "2" })
		require.NoError(t, f.hand("2", "max-failures=1"))
		require.Equal(t, "2121111", f.after(aWhile))
		require.Equal(t, upgrades.Halted, f.status().Phase)
		require.True(t, f.node("c").orders[0].Retry, "a node without a permit has to end the halt of the lock")
		for _, w := range upgrades.NewState().Changes(f.state) {
			require.NotContains(t, string(w.ValueBytes()), "s3cret", "%s", w.KeyBytes())
		}

		require.Regexp(t, "(?s)f: 2 has failed, and the node is back on 1: boxd says: s3cret\n.*2 is on 4 of 7 nodes; 1 failed .f.; 2 deferred .b d.\n<nil>", f.run(Resume, Options{}))
		require.Len(t, f.node("b").received, 1)
		f.set("bdf", func(n *node) { n.failsWith = "" })
		require.NoError(t, f.hand("2", "retry"))
		require.Equal(t, "2222222", f.after(aWhile))

		f.set("d", func(n *node) { f.begin(n, "1", true) })
		require.Equal(t, "2221222", f.after(aWhile), "--retry does not undo an owner's own rollback")
	})
}

func TestHowATurnFails(t *testing.T) {
	for want, fault := range map[string]func(*node){
		"no result within 5m0s; reset the node": func(n *node) { n.staysOff = true },
		"bad signature":                         func(n *node) { n.refusal = nodeapi.Failure{Text: "bad signature"}.Err() },
		"the node keeps trying":                 func(n *node) { n.facts.Status.Failed, n.facts.Status.Strategy = true, "off" },
		"and the node is back on":               func(n *node) { n.failsWith = "2" },
	} {
		simulate(t, 5, func(t *testing.T, f *fleet) {
			f.set("d", fault)
			require.NoError(t, f.hand("2"))
			require.Equal(t, "1", f.after(2 * time.Hour)[4:], want)
			require.Contains(t, f.status().Failure, want)
		})
	}
}

func TestAPauseOutlastsARelease(t *testing.T) {
	simulate(t, 4, func(t *testing.T, f *fleet) {
		require.NoError(t, f.hand("2"))
		f.after(5 * time.Second)
		require.Contains(t, f.run(Pause, Options{}), "paused;")
		require.Equal(t, "2111", f.after(aWhile))
		require.NoError(t, f.hand("3"))
		require.Equal(t, "2111", f.after(aWhile))
		require.Regexp(t, "3 is on 4 of 4 nodes\n<nil>$", f.run(Resume, Options{}))
		require.Contains(t, f.run(Resume, Options{}), "no upgrade is paused or halted")
	})
}

func TestRollback(t *testing.T) {
	simulate(t, 7, func(t *testing.T, f *fleet) {
		f.set("g", func(n *node) { n.facts.Status.Other.Version, n.facts.Status.Other.Status = "0", "good" })
		f.set("e", func(n *node) { n.facts.Status.Strategy = "off" })
		f.set("f", func(n *node) { n.failsWith = "2" })
		require.NoError(t, f.hand("2"))
		require.Equal(t, "2222111", f.after(aWhile))
		require.Nil(t, f.node("e").facts.Status.Update, "it would have started the bad release at its next reboot")
		f.set("d", off)
		require.Regexp(t, "rollback of 2: 1 of 7 nodes may still run it; 1 down .d.\n<nil>$", f.run(RollBack, Options{}))
		require.Equal(t, "1112111", f.versions())
		require.Contains(t, f.state.Findings()[0].Cause, "different versions: 1, 2")
		f.set("d", on)
		require.Equal(t, "1111111", f.after(aWhile))
		require.Empty(t, f.state.Findings())
		require.Regexp(t, "<nil>$", f.run(RollBack, Options{}))
		require.Equal(t, "1111111", f.after(aWhile), "a second rollback goes no further")
		require.ErrorContains(t, f.hand("2"), "was rolled back")
		require.Equal(t, 1, f.mostDown)
	})
}

func TestRollbackWhileANodeReboots(t *testing.T) {
	simulate(t, 5, func(t *testing.T, f *fleet) {
		f.set("abc", pinned)
		require.NoError(t, f.hand("2"))
		f.after(updateTime + bootTime/2)
		require.Regexp(t, "none of 5 nodes runs it\n<nil>$", f.run(RollBack, Options{}))
		require.Equal(t, "11111", f.versions())
	})
}

func TestTheQuorumAndTheLastInstanceStay(t *testing.T) {
	simulate(t, 9, func(t *testing.T, f *fleet) {
		f.set("cg", off)
		f.set("fg", func(n *node) { n.Labels = registry.Labels{"web": "yes"} })
		f.set("de", func(n *node) { n.services = []string{"dns"} })
		f.set("h", func(n *node) { n.services = []string{"single"} })
		web, err := rollout.ParseSelector("web")
		require.NoError(t, err)
		f.edit(func() {
			f.groups = map[string]rollout.Rollout{"shop": {Target: rollout.Revision{Selector: web, Services: []project.Placement{{Name: "web"}}}}}
			f.check = func() { require.False(t, slices.Contains(f.updating(), "d") && slices.Contains(f.updating(), "e")) }
		})
		require.NoError(t, f.hand("2", "batch=100%"))
		require.Equal(t, "111221122", f.after(aWhile))
		require.Contains(t, f.state.Records["a"].Text, "the quorum of the store")
		require.Contains(t, f.state.Records["f"].Text, "the last working instance of shop/web")
		f.set("cg", on)
		require.Equal(t, "222222222", f.after(aWhile))
	})
}

func TestByLabel(t *testing.T) {
	simulate(t, 9, func(t *testing.T, f *fleet) {
		f.set("abc", pinned)
		f.set("dfh", func(n *node) { n.Labels = registry.Labels{"zone": "z"} })
		f.set("egi", func(n *node) { n.Labels = registry.Labels{"zone": "y"} })
		require.NoError(t, f.hand("2", "batch=100%", "by-label=zone"))
		require.Equal(t, "111121212", f.after(updateTime))
		require.Equal(t, "111222222", f.after(aWhile))
	})
}

func TestANodeThatIsTooOldHaltsNothing(t *testing.T) {
	simulate(t, 5, func(t *testing.T, f *fleet) {
		f.set("d", func(n *node) { n.facts.TakesOrders = false })
		require.NoError(t, f.hand("2"))
		require.Equal(t, "22212", f.after(aWhile))
		require.Contains(t, f.state.Records["d"].Text, "by way of")
	})
}

func TestBundlesThatCannotBeUsed(t *testing.T) {
	for want, spoil := range map[string]func(*fleet){
		"are revoked":     func(f *fleet) { f.revoked = map[string]time.Time{f.user.ID: {}} },
		"no replica that": func(f *fleet) { clear(f.bundles) },
	} {
		simulate(t, 4, func(t *testing.T, f *fleet) {
			f.set("d", off)
			require.NoError(t, f.hand("2"))
			f.after(aWhile)
			f.edit(func() { spoil(f) })
			f.set("d", on)
			require.Equal(t, "2221", f.after(10*time.Second))
			require.Contains(t, f.state.Records["d"].Text, want)
			require.Len(t, f.state.Findings(), 1)
			require.Equal(t, "2221", f.after(aWhile))
			require.NotEqual(t, upgrades.Halted, f.status().Phase)
		})
	}
}

func TestTheStrategyOrdersTheRebootsOfAChannel(t *testing.T) {
	simulate(t, 6, func(t *testing.T, f *fleet) {
		offer := func(names, version string) { f.set(names, func(n *node) { f.begin(n, version, false) }) }
		f.set("abcdef", func(n *node) { n.facts.Publisher = true })
		require.Equal(t, "strategy: canary 1; soak 1h0m0s; batches of 2\n<nil>", f.run(Run, Options{Strategy: strategy("canary=1", "soak=1h", "batch=2")}))
		offer("def", "2")
		f.after(aWhile)
		offer("abc", "2")
		require.Equal(t, "111211", f.after(45*time.Minute))
		require.Equal(t, "222222", f.after(3*aWhile))
		require.Equal(t, 2, f.mostDown)

		f.set("abcdef", func(n *node) { n.failsWith = "3" })
		f.reboots = nil
		offer("abcde", "3")
		f.after(3 * time.Hour)
		require.Len(t, f.reboots, 1)
		require.Equal(t, upgrades.Halted, f.status().Phase)
		offer("f", "4")
		require.Equal(t, "222224", f.after(3*time.Hour), "another version has its own rollout")
		require.Len(t, f.reboots, 2)
	})
}

// Whenever the driver is replaced and nodes lose power, a bad release reaches no node but the canary, and a good one all.
func TestThroughAccidents(t *testing.T) {
	for seed := range uint64(6) {
		simulate(t, 7, func(t *testing.T, f *fleet) {
			random, isBad := rand.New(rand.NewPCG(seed, 0)), seed%3 == 0
			if isBad {
				f.set("abcdefg", func(n *node) { n.failsWith = "2" })
			}
			require.NoError(t, f.hand("2", "canary=1", fmt.Sprint("batch=", 1+random.IntN(4))))
			for range 12 {
				victim, wasCut := string(rune('a'+random.IntN(7))), false
				f.after(time.Duration(random.Int64N(int64(10 * time.Second))))
				f.set(victim, func(n *node) {
					wasCut = !slices.Contains(f.updating(), n.Name)
					n.isOff = n.isOff || wasCut
				})
				f.after(time.Duration(random.Int64N(int64(10 * time.Second))))
				if wasCut {
					f.set(victim, on)
				}
			}
			versions := f.after(2 * aWhile)
			if isBad {
				require.Len(t, f.reboots, 1, "seed %d", seed)
			} else if f.status().Phase != upgrades.Halted { // by a canary that has lost power
				require.Equal(t, "2222222", versions, "seed %d: %s", seed, f.status().Summary)
				require.Len(t, f.reboots, 7, "seed %d", seed)
			}
		})
	}
}
