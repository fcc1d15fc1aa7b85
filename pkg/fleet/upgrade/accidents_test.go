package upgrade

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/control/upgrades"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/pkg/update/control"
)

// This file tests upgrades that something else gets in the way of: a failure, a second command, or the loss of the driver.

func servesWeb(n *node)  { n.services = []string{"web"} }
func busy(n *node)       { n.isBusy = true }
func idle(n *node)       { n.isBusy = false }
func follows(n *node)    { n.facts.Publisher = true }
func failsWith2(n *node) { n.failsWith = "2" }

func ailing(n *node) {
	n.findings = []finding.Finding{{Kind: finding.Workload, Subject: finding.Subject{Name: "web"}, Cause: "keeps restarting"}}
}

func (f *fleet) offer(names, version string) {
	f.set(names, func(n *node) { f.begin(n, version, false) })
}

func (f *fleet) choose(names ...string) {
	order := f.state.Orders.Upgrades[upgrades.Release]
	order.Nodes = names
	_, err := f.Order(f.ctx, f.nodes[0].Node, upgrades.Request{Verb: upgrades.HandOver, Images: order.Images, Terms: order.Terms})
	require.NoError(f.t, err)
}

type scenarios map[string]func(*testing.T, *fleet)

func (all scenarios) run(t *testing.T, size int) {
	for name, scenario := range all {
		t.Run(name, func(t *testing.T) { simulate(t, size, scenario) })
	}
}

func TestWhatStaysUp(t *testing.T) {
	scenarios{
		"nothing for an instance that was removed meanwhile": func(t *testing.T, f *fleet) {
			f.set("de", servesWeb)
			require.NoError(t, f.hand("2", "hold=e"))
			require.Equal(t, "22221", f.after(aWhile))
			f.set("d", func(n *node) { n.services = nil })
			require.NoError(t, f.Remember(f.ctx, strategy("hold=")))
			require.Equal(t, "22222", f.after(aWhile))
		},
		"the last instance, if the release has broken the other": func(t *testing.T, f *fleet) {
			f.set("de", servesWeb)
			f.set("d", func(n *node) { n.onBoot = func() { n.services = nil } })
			require.NoError(t, f.hand("2"))
			require.Equal(t, "22221", f.after(time.Hour))
			require.Contains(t, f.state.Records["e"].Text, "the last working instance of web")
			f.choose("e")
			require.Equal(t, "22222", f.after(aWhile))
		},
		"the last instance, if the other was down before the release came": func(t *testing.T, f *fleet) {
			f.set("de", servesWeb)
			require.NoError(t, f.hand("2"))
			f.after(aWhile)
			f.set("d", off)
			require.NoError(t, f.hand("3"))
			require.Equal(t, "33322", f.after(time.Hour))
			f.set("d", on)
			require.Equal(t, "33333", f.after(aWhile))
		},
		"no single instance that has moved": func(t *testing.T, f *fleet) {
			f.set("d", servesWeb)
			f.set("d", func(n *node) { n.onBoot = func() { n.services, f.node("e").services = nil, n.services } })
			require.NoError(t, f.hand("2"))
			require.Equal(t, "22222", f.after(aWhile))
		},
		"the quorum, also for a node that is named": func(t *testing.T, f *fleet) {
			f.set("c", off)
			require.NoError(t, f.hand("2"))
			f.choose("a")
			require.Equal(t, "111", f.after(aWhile)[:3])
		},
		"the quorum, beside a replica that is up and does not work": func(t *testing.T, f *fleet) {
			f.set("c", func(n *node) { n.findings = []finding.Finding{{Kind: finding.Replica}} })
			require.NoError(t, f.hand("2", "batch=100%"))
			require.Equal(t, "11222", f.after(aWhile))
		},
		"the quorum and an instance, among canaries": func(t *testing.T, f *fleet) {
			f.set("de", servesWeb)
			require.NoError(t, f.hand("2", "canary=100%", "batch=100%"))
			require.Equal(t, "22222", f.after(aWhile))
			require.Equal(t, 2, f.mostDown)
		},
		"the quorum and an instance, on the way back": func(t *testing.T, f *fleet) {
			f.set("de", servesWeb)
			require.NoError(t, f.hand("2", "batch=100%"))
			f.after(aWhile)
			f.run(RollBack, Options{})
			require.Equal(t, "11111", f.versions())
			require.Equal(t, 2, f.mostDown)
		},
		"the quorum and an instance, among nodes that follow a channel": func(t *testing.T, f *fleet) {
			f.set("abcde", follows)
			f.set("de", servesWeb)
			f.set("c", off)
			require.NoError(t, f.Remember(f.ctx, strategy("batch=100%")))
			f.offer("abde", "2")
			require.Equal(t, "11122", f.after(aWhile))
			require.Equal(t, 1, f.mostDown)
		},
	}.run(t, 5)
}

func TestAFailureReachesNoFurtherNode(t *testing.T) {
	scenarios{
		"of its batch": func(t *testing.T, f *fleet) {
			f.set("a", failsWith2)
			f.set("d", busy)
			require.NoError(t, f.hand("2", "batch=2"))
			f.after(time.Minute)
			f.set("d", idle)
			require.Equal(t, "11111", f.after(aWhile))
			require.Equal(t, []string{"a"}, f.status().With(upgrades.Failed))
			require.Regexp(t, "<nil>$", f.run(Resume, Options{}))
			require.Equal(t, "12222", f.versions())
		},
		"of its batch, with a channel": func(t *testing.T, f *fleet) {
			f.set("abcde", follows)
			f.set("a", failsWith2)
			require.NoError(t, f.Remember(f.ctx, strategy("batch=2")))
			f.set("d", busy)
			f.offer("abcde", "2")
			f.after(2 * time.Minute)
			f.set("d", idle)
			require.Equal(t, "11111", f.after(aWhile))
		},
		"that joins or returns": func(t *testing.T, f *fleet) {
			f.set("a", failsWith2)
			f.set("d", off)
			require.NoError(t, f.hand("2", "canary=1", "max-failures=100%"))
			f.after(aWhile)
			f.set("d", on)
			f.join()
			require.Equal(t, "111111", f.after(time.Hour))
		},
		"after a pause and its end": func(t *testing.T, f *fleet) {
			require.NoError(t, f.hand("2", "canary=1", "soak=1h"))
			f.after(aWhile)
			f.run(Pause, Options{})
			f.set("a", ailing)
			f.after(2 * time.Hour)
			require.Contains(t, f.run(Resume, Options{}), "no further node was upgraded")
			require.Equal(t, "21111", f.after(time.Hour))
		},
		"in a rollback": func(t *testing.T, f *fleet) {
			require.NoError(t, f.hand("2"))
			f.after(aWhile)
			f.set("de", func(n *node) { n.staysOff = true })
			output := f.run(RollBack, Options{})
			require.Zero(t, f.node("e").rollbacks)
			require.Regexp(t, "halted by a failure on d; rollback of 2: 5 of 5 nodes may still run it.*\nd: no result.*no further node has gone back", output)
			require.Contains(t, f.state.Findings()[0].Cause, "5 of 5 nodes may still run it")
			f.set("e", func(n *node) { n.staysOff = false })
			require.Regexp(t, "1 of 5 nodes may still run it.*\n<nil>$", f.run(Resume, Options{}))
		},
	}.run(t, 5)
}

func TestTheSoakIsNotSkipped(t *testing.T) {
	scenarios{
		"if canaries are asked for during the first batch": func(t *testing.T, f *fleet) {
			f.set("a", ailing)
			require.NoError(t, f.hand("2", "batch=1"))
			f.after(10 * time.Second)
			require.NoError(t, f.Remember(f.ctx, strategy("canary=1", "soak=1h")))
			require.Equal(t, "21111", f.after(59*time.Minute))
			require.Equal(t, "22222", f.after(aWhile))
		},
		"by the next run of the timer": func(t *testing.T, f *fleet) {
			require.NoError(t, f.hand("2", "canary=1", "soak=1h"))
			f.after(30 * time.Minute)
			f.user.IsOperator = false
			require.NoError(t, f.hand("2"))
			require.Error(t, f.hand("2", "soak=0s"))
			require.Equal(t, "21111", f.after(29*time.Minute))
			require.Equal(t, "22222", f.after(aWhile))
		},
		"by a second release": func(t *testing.T, f *fleet) {
			require.NoError(t, f.hand("2", "canary=1", "soak=1h"))
			f.after(59 * time.Minute)
			require.NoError(t, f.hand("3"))
			require.Equal(t, "31111", f.after(59*time.Minute))
			require.Equal(t, "33333", f.after(aWhile))
		},
		"if the canary is held back or left out": func(t *testing.T, f *fleet) {
			require.NoError(t, f.hand("2", "canary=1", "soak=1h"))
			f.after(50 * time.Minute)
			require.NoError(t, f.Remember(f.ctx, strategy("hold=a")))
			require.Equal(t, "22111", f.after(50*time.Minute))
			f.choose("c", "d", "e")
			require.Equal(t, "22211", f.after(59*time.Minute))
		},
		"by the time without a driver": func(t *testing.T, f *fleet) {
			require.NoError(t, f.hand("2", "canary=1", "soak=1h"))
			f.after(aWhile)
			f.edit(func() { f.lacksDriver = true })
			f.after(2 * time.Hour)
			f.edit(func() { f.lacksDriver = false })
			require.Equal(t, "21111", f.after(50*time.Minute))
		},
	}.run(t, 5)
}

func TestASecondCommand(t *testing.T) {
	scenarios{
		"leaves a newer update alone": func(t *testing.T, f *fleet) {
			f.set("d", func(n *node) { n.facts.Status.Strategy = "off" })
			f.offer("d", "3")
			f.after(time.Minute)
			require.NoError(t, f.hand("2"))
			require.Equal(t, "22212", f.after(aWhile))
			require.Equal(t, "3", f.node("d").facts.Status.Update.Version)
		},
		"downgrades no node with an older release": func(t *testing.T, f *fleet) {
			f.set("b", func(n *node) { n.failsWith = "3" })
			require.NoError(t, f.hand("3"))
			f.after(aWhile)
			require.NoError(t, f.hand("2"))
			require.Equal(t, "32222", f.after(aWhile))
		},
		"does not wait for the lock of a node that was given up": func(t *testing.T, f *fleet) {
			f.set("d", func(n *node) { n.staysOff = true })
			require.NoError(t, f.hand("2"))
			f.after(time.Hour)
			require.Regexp(t, "<nil>$", f.run(RollBack, Options{}))
			require.Equal(t, []string{"machine-d"}, f.state.Permits().Failed)
			f.set("d", func(n *node) { n.staysOff = false })
			f.set("d", on)
			require.Equal(t, "11111", f.after(aWhile))
			require.Empty(t, f.state.Permits().Failed)
		},
		"says where each node goes back to": func(t *testing.T, f *fleet) {
			require.NoError(t, f.hand("2"))
			f.after(aWhile)
			f.set("e", func(n *node) { n.facts.Status.Other = control.Slot{} })
			plan := f.run(RollBack, Options{DryRun: true, Strategy: strategy("hold=c")})
			require.Contains(t, plan, "c: is held back")
			require.Contains(t, plan, "d: runs 2, and goes back to 1\n")
			require.Contains(t, plan, "e: cannot go back: its other slot has nothing")
			require.NotContains(t, plan, "e: runs 2, and goes back")
			output := f.run(RollBack, Options{})
			require.Contains(t, output, "d: runs 2, and goes back to 1\n")
			require.NotContains(t, output, "e: runs 2, and goes back")
			require.Regexp(t, "(?s)e: cannot go back.*but not e", output)
		},
		"ends a pause of nodes that follow a channel": func(t *testing.T, f *fleet) {
			f.set("abcde", follows)
			f.run(Pause, Options{})
			f.offer("d", "2")
			require.Equal(t, "11111", f.after(aWhile))
			require.Equal(t, "resumed\n<nil>", f.run(Resume, Options{}))
			require.Equal(t, "11121", f.after(aWhile))
		},
	}.run(t, 5)
}

func TestTheCommandBesideAPauseOrAnEarlierFailure(t *testing.T) {
	need.Long(t) // to make keys
	o := with2(t)
	scenarios{
		"it does not claim that a paused cluster goes on": func(t *testing.T, f *fleet) {
			f.run(Pause, Options{})
			quick := o
			quick.NoWait = true
			require.Regexp(t, "the cluster has 2, but upgrades are paused.*$", f.run(Run, quick))
		},
		"a pause stops the workstation": func(t *testing.T, f *fleet) {
			f.fillDisks()
			pausing := func(ctx context.Context, site Site, o Options) error {
				time.AfterFunc(10*time.Second, func() { _, _ = f.Order(ctx, f.nodes[0].Node, upgrades.Request{Verb: upgrades.Pause}) })
				return Run(ctx, site, o)
			}
			require.Contains(t, f.run(pausing, o), "upgrades are paused")
			require.Equal(t, "21111", f.after(aWhile))
		},
		"the workstation tries no second canary": func(t *testing.T, f *fleet) {
			f.fillDisks()
			f.set("abcde", func(n *node) { n.onBoot = func() { ailing(n) } })
			require.NoError(t, f.Remember(f.ctx, strategy("canary=1", "soak=10m")))
			for range 2 {
				require.Contains(t, f.run(Run, o), "no further node was upgraded")
				require.Equal(t, "21111", f.versions())
			}
			retry := o
			retry.Retry = true
			require.Regexp(t, "a runs 2 and has a problem.*--hold a$", f.run(Run, retry))
			f.set("abcde", func(n *node) { f.keepErr, n.onBoot = nil, nil })
			require.Regexp(t, "--hold a$", f.run(Run, retry), "nor does a cluster that can drive by now")
			require.Equal(t, "21111", f.after(time.Hour))
			retry.Strategy = strategy("hold=a")
			require.Regexp(t, "<nil>$", f.run(Run, retry))
			require.Equal(t, "22222", f.versions())
		},
		"a retry does not call the failed canary up to date": func(t *testing.T, f *fleet) {
			f.set("a", func(n *node) { n.onBoot = func() { ailing(n) } })
			retry := o
			retry.Strategy = strategy("canary=1", "soak=25s")
			require.Contains(t, f.run(Run, retry), upgrades.WaysOn(true))
			retry.Retry = true
			output := f.run(Run, retry)
			require.Contains(t, output, "a: runs 2, and has yet to pass as a canary\n")
			require.Contains(t, output, "keeps restarting; no further node was upgraded; "+upgrades.WaysOn(true))
			require.Contains(t, f.state.Findings()[0].Error(), upgrades.WaysOn(true))
			require.Equal(t, "21111", f.versions())
		},
		"it says that it waits for a node in its reboot": func(t *testing.T, f *fleet) {
			quick := o
			quick.NoWait = true
			f.run(Run, quick)
			f.after(bootTime / 2)
			require.Contains(t, f.run(Run, quick), "a: does not respond in the middle of its update, and the upgrade waits for it\n")
		},
	}.run(t, 5)
}

// A driver loses its lease after some steps that it has stored, three times in a row.
func TestTheDriverIsReplacedAfterAnyStep(t *testing.T) {
	for _, isBad := range []bool{false, true} {
		for step := 1; step < 20; step += 3 {
			simulate(t, 4, func(t *testing.T, f *fleet) {
				var states []string
				f.edit(func() {
					f.check = func() {
						state := fmt.Sprint(f.state.Records, f.state.Courses)
						if !slices.Contains(states, state) {
							states = append(states, state)
						}
						f.restarts = min(len(states)/step, 3)
					}
				})
				if isBad {
					f.set("abcd", failsWith2)
				}
				require.NoError(t, f.hand("2", "canary=1", "soak=5s", "batch=2"))
				versions, reboots := f.after(aWhile), strings.Join(slices.Sorted(slices.Values(f.reboots)), "")
				if isBad {
					require.Equal(t, "1111 a", versions+" "+reboots, step)
				} else {
					require.Equal(t, "2222 abcd", versions+" "+reboots, step)
				}
			})
		}
	}
}

func TestASecondReleaseAtAnyTime(t *testing.T) {
	for delay := time.Second; delay < 2*updateTime; delay += 4 * time.Second {
		simulate(t, 5, func(t *testing.T, f *fleet) {
			f.set("de", servesWeb)
			require.NoError(t, f.hand("2", "batch=100%"))
			f.after(delay)
			require.NoError(t, f.hand("3"))
			require.Equal(t, "33333", f.after(aWhile), delay)
			require.Equal(t, 2, f.mostDown, delay)
		})
	}
}
