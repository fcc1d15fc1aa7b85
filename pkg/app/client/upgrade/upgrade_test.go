package upgrade

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/app/client/overview"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/node/slotdir"
	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/pkg/update/bootdisk/disktest"
	"github.com/corebox-os/corebox/pkg/update/control"
)

func running(version string, changes ...func(*facts)) facts {
	f := facts{TakesDeltas: true, Status: control.Status{State: control.Unconfigured, Platform: "x86-64/default", Running: control.Slot{Version: version}}}
	for _, change := range changes {
		change(&f)
	}
	return f
}

func rejected(f *facts) { f.Status.Rejected = map[string]string{"2": "boxd failed"} }
func broken(f *facts)   { f.Status.Failed, f.Status.Error = true, "no extension" }

func underWay(state control.State, reason string) func(*facts) {
	return func(f *facts) {
		f.Status.State, f.Status.Reason, f.Status.Update = state, reason, &control.Update{Version: "2"}
	}
}

func TestDecide(t *testing.T) {
	target, waiting := slotdir.Slot{Version: "2", RootHash: "ab"}, underWay(control.Waiting, "")
	for i, c := range []struct {
		facts   facts
		options Options
		want    action
		refusal string
	}{
		{facts: running("1"), want: send},
		{facts: running("2", func(f *facts) { f.CommandLine = "roothash=ab quiet" }), want: leave},
		{facts: running("2", func(f *facts) { f.CommandLine = "roothash=abc" }), refusal: "another build"},
		{facts: running("1", func(f *facts) { f.CommandLine = "roothash=abc" }), want: send},
		{facts: running("1", waiting, func(f *facts) { f.Status.Update.Version = "1.5" }), want: send},
		{facts: running("2", waiting), want: await},
		{facts: running("1", waiting), options: Options{Retry: true}, want: send},
		{facts: running("1", rejected, waiting), options: Options{Now: true}, want: send},
		{facts: running("10"), refusal: "newer"},
		{facts: running("1", func(f *facts) { f.Status.Pin = "1" }), refusal: "pinned"},
		{facts: running("1", func(f *facts) { f.Status.Pin = "2" }), want: send},
		{facts: running("1", func(f *facts) { f.Status.State = control.Trial }), refusal: "another update"},
		{facts: running("1", rejected), refusal: "boxd failed"},
		{facts: running("1", rejected), options: Options{Retry: true}, want: send},
		{facts: running("1", rejected, waiting), want: await},
		{facts: running("1", waiting), options: Options{Now: true}, want: send},
		{facts: running("1", waiting, broken), want: send},
		{facts: running("1", underWay(control.Rebooting, "")), options: Options{Now: true}, want: await},
		{facts: running("2", underWay(control.Trial, "")), want: await},
	} {
		got, err := decide(c.facts, target, c.options)
		require.Equal(t, c.want, got, "case %d", i)
		require.Equal(t, c.refusal != "", err != nil, "case %d: %v", i, err)
		require.Contains(t, fmt.Sprint(err), c.refusal)
	}
	target.CommandLine = []string{"corebox.dev"}
	got, err := decide(running("1"), target, Options{})
	require.ErrorContains(t, err, "development image")
	require.Equal(t, leave, got)
	got, err = decide(running("1", func(f *facts) { f.CommandLine = "corebox.dev" }), target, Options{})
	require.NoError(t, err)
	require.Equal(t, send, got)
}

func TestExemption(t *testing.T) {
	require.Empty(t, facts{}.exemption())
	require.Contains(t, facts{Publisher: true}.exemption(), "its publisher")
	require.Contains(t, facts{SecureBoot: true}.exemption(), "Secure Boot")
}

// A scripted node reports one state after the other, and stays in the last. The zero state is no response.
type scripted struct {
	states []facts
	stored *registry.Status
	orders []order
	err    error // instead of no response

	sizes         []int // of the bundles
	refusal       error // of the first bundle
	confirmations int
}

func reports(states ...facts) *scripted { return &scripted{states: states} }

func (*scripted) name() string               { return "node" }
func (s *scripted) status() *registry.Status { return s.stored }

func (s *scripted) apply(_ context.Context, o order, bundle []byte, _ io.Writer) error {
	s.orders = append(s.orders, o)
	s.sizes = append(s.sizes, len(bundle))
	if len(s.orders) > 1 {
		return nil
	}
	return s.refusal
}

func (s *scripted) confirm(context.Context) error {
	s.confirmations++
	return s.err
}

func (s *scripted) observe(context.Context) (facts, error) {
	f := s.states[0]
	if len(s.states) > 1 {
		s.states = s.states[1:]
	}
	if f.Status.State == "" {
		return f, cmp.Or(s.err, errors.New("no route"))
	}
	return f, nil
}

// upgradeTo2 returns the output, and the error as its last line.
func upgradeTo2(t *testing.T, nodes ...Node) string { return interruptAfter(t, 24*time.Hour, nodes...) }

func sourceOf2(t *testing.T) *slotdir.Source {
	dir := t.TempDir()
	require.NoError(t, disktest.MakeSlot(dir, "2"))
	source, err := slotdir.Find(slotdir.Choice{Images: []string{dir}}, "", nil)
	require.NoError(t, err)
	return source
}

func interruptAfter(t *testing.T, delay time.Duration, nodes ...Node) string {
	return runWith(t, sourceOf2(t), delay, nodes...)
}

func runWith(t *testing.T, source *slotdir.Source, delay time.Duration, nodes ...Node) string {
	var err error
	var lines []string
	o := Options{Source: source, Scratch: t.TempDir(), Timeout: time.Hour, Say: func(line string) { lines = append(lines, line) }}
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), delay)
		defer cancel()
		err = Run(ctx, nodes, o)
	})
	return fmt.Sprint(strings.Join(lines, "\n"), "\n", err)
}

func TestStopsAtTheFirstFailure(t *testing.T) {
	need.Long(t)
	follower := reports(running("1", func(f *facts) { f.Publisher = true }))
	secure := reports(running("1", func(f *facts) { f.SecureBoot = true }))
	trial := running("2", underWay(control.Trial, ""))
	good := reports(running("1"), running("1", underWay(control.Waiting, ""), broken), facts{}, trial, running("2"))
	bad, last := reports(running("1"), trial, facts{}, running("1", rejected)), reports(running("1"))
	require.Contains(t, upgradeTo2(t, follower, secure, good, bad, last), "back on 1: boxd failed; no further node")
	require.Len(t, good.orders, 1)
	require.Equal(t, good.orders, bad.orders)
	for _, spared := range []*scripted{follower, secure, last} {
		require.Empty(t, spared.orders)
	}
}

func TestOneNodeHoldsUpTheOthers(t *testing.T) {
	for want, f := range map[string]facts{
		"nothing was changed: no route":    {},
		"pass --retry":                     running("1", rejected),
		"needs an image for arm64/metal":   running("1", func(f *facts) { f.Status.Platform = "arm64/metal" }),
		"within 1h0m0s (waiting: the lock": running("1", underWay(control.Waiting, "the lock is held")),
		"falls back by itself":             running("2", underWay(control.Trial, "")),
		"is halted; no further":            running("1", underWay(control.Waiting, "the rollout of 2 is halted")),
		"no extension; the node keeps":     running("1", underWay(control.Rebooting, ""), broken),
	} {
		other := reports(running("1"))
		require.Contains(t, upgradeTo2(t, other, reports(f)), want)
		require.Empty(t, other.orders, want)
	}
}

func TestAnOldNodeGoesByWayOfThePreviousRelease(t *testing.T) {
	of080 := &registry.Status{Version: "1", Compose: 7}
	for release, old := range map[string]*scripted{
		"0.5.0": {states: []facts{{}}, err: errcode.NotFound},
		"0.6.0": reports(running("1", func(f *facts) { f.TakesDeltas = false })),
		"0.8.0": {states: []facts{running("1")}, stored: of080},
	} {
		other := reports(running("1"))
		require.Regexp(t, "nothing was changed: .*by way of 0.9.0.*git checkout 92445a67", upgradeTo2(t, other, old), release)
		require.Empty(t, other.orders, release)
		require.Empty(t, old.orders, release)
	}

	ownNumber := &scripted{states: []facts{running("0.1")}, stored: &registry.Status{Version: "0.1", Compose: 8}}
	ofAPublisher := &scripted{states: []facts{running("1", func(f *facts) { f.Publisher = true })}, stored: of080}
	unreadable := &scripted{states: []facts{running("1")}, stored: registry.Unreadable()}
	require.NoError(t, Run(t.Context(), []Node{ownNumber, ofAPublisher, unreadable}, Options{Source: sourceOf2(t), DryRun: true, Say: func(string) {}}))
}

func TestANodeThatHasBegun(t *testing.T) {
	trial := running("2", underWay(control.Trial, "check db: refused"))
	trial.Status.Until = time.Date(2030, 1, 1, 3, 4, 0, 0, time.UTC)
	require.Regexp(t, "^node: runs 2 on trial\n.*by 03:04 UTC or the node falls back: check db: refused\n", upgradeTo2(t, reports(trial)))
	require.Contains(t, upgradeTo2(t, reports(running("1", underWay(control.Waiting, "")))), "runs 1, and its update to 2 is under way")
}

func TestANodeThatRespondsWithAnError(t *testing.T) {
	require.Contains(t, upgradeTo2(t, reports(facts{})), "no route; bring it back")
	for _, err := range []error{nodeapi.Failure{Text: "invalid"}.Err(), nodeapi.Failure{Text: "invalid", Code: errcode.Other}.Err()} {
		require.Contains(t, upgradeTo2(t, &scripted{states: []facts{{}}, err: err}), "invalid; correct that")
		later := &scripted{states: []facts{running("1", underWay(control.Waiting, "")), {}}, err: err}
		require.Contains(t, upgradeTo2(t, later), "node: waiting: invalid")
	}
	rebooting := reports(running("1", underWay(control.Waiting, "")), facts{})
	rebooting.err = nodeapi.Failure{Text: "down", Code: errcode.Of(control.ErrNotRunning)}.Err()
	require.Contains(t, upgradeTo2(t, rebooting), "node: waiting for updated.service to start\n")
}

func TestOnlyACurrentNodeIsConfirmed(t *testing.T) {
	current, refused := reports(running("2")), reports(running("1", rejected))
	require.NoError(t, Run(t.Context(), []Node{current}, Options{Source: sourceOf2(t), DryRun: true, Say: func(string) {}}))
	require.NoError(t, Run(t.Context(), []Node{current}, Options{Source: sourceOf2(t), LacksFixes: true, Say: func(string) {}}))
	require.Zero(t, current.confirmations)
	current.err = errors.New("disk full")
	require.Contains(t, upgradeTo2(t, current, refused), "cannot record that it is up to date: disk full")
	require.Equal(t, 1, current.confirmations)
	require.Zero(t, refused.confirmations)
}

func TestInterruption(t *testing.T) {
	require.Regexp(t, "\ninterrupted, and nothing was changed.*repeat", interruptAfter(t, 0, reports(facts{})))
	require.Regexp(t, "\ninterrupted; .*goes on by itself.*repeat", interruptAfter(t, time.Minute, reports(running("2", underWay(control.Trial, "")))))
}

func TestThePlanNamesChecksThatFailAlready(t *testing.T) {
	o := Options{Source: sourceOf2(t), DryRun: true, Problems: []overview.Problem{
		{Node: "other", Topic: overview.HealthTopic, Text: "web"},
		{Node: "node", Topic: "disk /var", Text: "full"},
		{Node: "node", Topic: overview.HealthTopic, Text: "db, mail"},
	}}
	plan := func(f facts) (output string) {
		o.Say = func(line string) { output += line + "\n" }
		require.NoError(t, Run(t.Context(), []Node{reports(f)}, o))
		return output
	}
	require.Regexp(t, "^node: runs 1, and gets 2\nnode: warning: .* fail already: db, mail;.*\n$", plan(running("1")))
	require.NotContains(t, plan(running("2")), "warning")
	require.NotContains(t, plan(running("2", underWay(control.Trial, ""))), "warning")
}

func TestNothingIsPreparedAfterTheHealthGate(t *testing.T) {
	n := reports(running("2", underWay(control.Trial, "")), running("2", underWay(control.Preparing, "")),
		running("2", underWay(control.Preparing, "running the post-reboot hooks")), running("2"))
	require.Equal(t, "node: runs 2 on trial\nnode: running the post-reboot hooks\nnode: runs 2\n<nil>", upgradeTo2(t, n))
}
