package provision

import (
	"context"
	"errors"
	"fmt"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/base/drainer"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/update/health"
)

const fanCheck = "/etc/corebox/health.d/fan"

// withFan returns a node whose check has some outcomes, one for each run: it passes, fails or hangs. The last one stays.
func withFan(t *testing.T, outcomes string) *testNode {
	n := groupNode(t, "")
	n.Probes = health.Builtins{"fan": func(context.Context) error { return nil }}
	n.must(n.setGroups("base", oneFile(fanCheck, "fan")))
	n.Probes = health.Builtins{"fan": func(ctx context.Context) error {
		outcome := outcomes[0]
		if len(outcomes) > 1 {
			outcomes = outcomes[1:]
		}
		switch outcome {
		case 'p':
			return nil
		case 'h':
			<-ctx.Done()
		}
		return errors.New("the fan stands still")
	}}
	return n
}

func TestACheckThatFailedBeforeIsExcusedWhileItLasts(t *testing.T) {
	unrelated := []string{"web", oneFile("/etc/notice", "two")}
	for name, test := range map[string]struct {
		outcomes string
		change   []string
		isKept   bool
	}{
		"keeps failing":             {"f", unrelated, true},
		"keeps hanging":             {"h", unrelated, true},
		"recovers":                  {"fp", unrelated, true},
		"is broken by the config":   {"pf", unrelated, false},
		"recovers, and fails again": {"fpf", unrelated, false},
		"is changed by the config":  {"f", []string{"base", oneFile(fanCheck, "# The fan.\nfan")}, false},
		"is removed by the config":  {"f", []string{"base", oneFile("/etc/a", "")}, true},
		"hides no other check":      {"f", []string{"web", oneFile("/etc/corebox/health.d/other", "fan")}, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				trial := trialOf(test.change...)
				trial.Timeout, trial.Settle = 10*time.Second, 2*time.Second
				n, began := withFan(t, test.outcomes), time.Now()
				err := n.TryGroups(t.Context(), trial)
				if !test.isKept {
					require.ErrorContains(t, err, "the fan stands still")
					require.NotContains(t, err.Error(), "`fan`", "the command may have a secret")
					return
				}
				require.NoError(t, err)
				require.Less(t, time.Since(began), trial.Timeout*2/3)
			})
		})
	}
}

func TestATrialKeepsItsExcuses(t *testing.T) {
	for name, test := range map[string]struct {
		outcomes  string
		interrupt func(*testNode)
		isKept    bool
	}{
		"noded restarts":                  {"f", func(*testNode) {}, true},
		"the node reboots":                {"f", func(n *testNode) { n.must(n.boot("")) }, true},
		"noded restarts after a recovery": {"fpf", func(*testNode) {}, false},
		"it fails since the reboot":       {"ppf", func(n *testNode) { n.must(n.boot("")) }, false},
		"it was stored without them": {"f", func(n *testNode) {
			state, err := n.trialState()
			n.must(err)
			n.must(n.saveTrial(trialState{ID: state.ID, Attempts: 1, Active: true}))
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n, trial := withFan(t, test.outcomes), trialOf("web", oneFile("/etc/notice", "two"))
				trial.Timeout = 3 * time.Second
				n.must(n.TryGroups(t.Context(), trial))
				test.interrupt(n)
				err := n.TryGroups(t.Context(), trial)
				require.Equal(t, test.isKept, err == nil, err)
			})
		})
	}
}

func TestAProjectsTrialExcusesChecksToo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := withFan(t, "f")
		n.must(os.Mkdir(n.path("/etc/corebox/health.d/unreadable"), 0o755))
		n.must(n.Project("shop").TryGroups(t.Context(), trialOf("shop", oneFile("/etc/notice", "two"))))
	})
}

func TestAServiceThatFailedBeforeIsExcusedWhileItLasts(t *testing.T) {
	works := drainer.Result{Kind: drainer.Service, ID: "db", Name: "db"}
	fails := works
	fails.Problem = "refused"
	g := serviceGate{Before: []drainer.Result{fails}}
	require.False(t, g.noteRecoveries([]drainer.Result{fails}))
	require.NoError(t, g.judge([]drainer.Result{fails}))
	require.True(t, g.noteRecoveries([]drainer.Result{works}))
	require.ErrorContains(t, g.judge([]drainer.Result{fails}), "refused")
}

// Each start of a container gives its services another version, and between two starts they are not registered.
func TestAContainerThatKeptCrashingIsExcusedUnlessTheTrialTouchesIt(t *testing.T) {
	n := groupNode(t, "")
	n.write(project.AssignmentPath("shop"), `{"services": [{"name": "web", "changed": true}, {"name": "db"}]}`)
	deploy, restart := trialState{Projects: []string{"shop"}}, trialState{Services: serviceGate{Units: []string{"a.service"}}}
	for name, test := range map[string]struct {
		state          trialState
		group, service string
		isExcused      bool
	}{
		"a file changes":                 {trialState{}, "", "", true},
		"a unit, which may run it":       {restart, "", "", false},
		"a unit, beside its project":     {restart, "shop", "db", true},
		"another service of a project":   {deploy, "shop", "db", true},
		"its own service":                {deploy, "shop", "web", false},
		"its project, maybe its service": {deploy, "shop", "", false},
	} {
		old := drainer.Result{Kind: drainer.Service, ID: "c:80", Container: true, Version: "1", Problem: "refused", Group: test.group, Port: drainer.Port{Service: test.service}}
		now := old
		now.Version = "2"
		for _, before := range [][]drainer.Result{{old}, nil} {
			test.state.Services.Before = before
			err := n.judgeServices(test.state, []drainer.Result{now})
			require.Equal(t, test.isExcused, err == nil, "%s: %v", name, err)
		}
	}
}

func TestTheReasonOfAFailedTrialLacksTheOutputOfACheck(t *testing.T) {
	n := groupNode(t, "")
	failures := health.Run(t.Context(), []health.Check{{Name: "shop", Reason: "It is closed.", Commands: []string{"echo hunter2; false"}}})
	failure := checkError{failures[0]}
	require.EqualError(t, failure, "health check shop: exit status 1 (It is closed.)")
	for _, hasProjects := range []bool{false, true} {
		trial := trialOf("web", oneFile("/etc/a", "one"))
		n.keepLastOutput(trial, time.Now(), fmt.Errorf("not healthy in time: %w", failure), hasProjects)
		output, _ := ReadLastOutput(n.Root, "web")
		require.Equal(t, LastOutput{Digest: trial.Documents[0].Digest, Unit: "shop", Text: "hunter2"}, output)

		n.keepLastOutput(trial, time.Now(), nil, hasProjects)
		_, exists := ReadLastOutput(n.Root, "web")
		require.False(t, exists)
	}
}
