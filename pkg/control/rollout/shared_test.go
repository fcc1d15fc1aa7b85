package rollout

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/errcode"
)

// takeTurns ends all turns until none is due, and returns each as its node and its groups. fail returns the cause of a failure.
func (w *world) takeTurns(fail func(node string, groups []string) (errcode.Cause, bool)) (turns []string) {
	for {
		for w.step() {
			continue
		}
		at := slices.IndexFunc(w.Nodes, func(n Node) bool { return n.Progress.Turn != nil })
		if at < 0 {
			return turns
		}
		n := &w.Nodes[at]
		groups := slices.Sorted(maps.Keys(n.Progress.Turn.Moves))
		turns = append(turns, fmt.Sprint(n.Name, ":", strings.Join(groups, "")))
		if cause, fails := fail(n.Name, groups); fails {
			n.Progress = new(n.Progress.End(n.Name, n.Progress.Held, "it has failed", cause))
		} else {
			w.end(n, "")
		}
	}
}

func withConfigs(t *testing.T, nodes int) *world {
	w := newWorld(t, nodes)
	for at, group := range []string{"x", "y", "z"} {
		w.set(group, group+"1", "", 1)
		w.Groups[group].Revisions[0].Time = time.Unix(int64(at), 0)
	}
	return w
}

func (w *world) phases() []Phase {
	return []Phase{w.Rollouts["x"].Phase, w.Rollouts["y"].Phase, w.Rollouts["z"].Phase}
}

func TestConfigsShareATurnAndFailApart(t *testing.T) {
	for culprit, want := range map[string]string{"": "a:xyz a:x a:y a:z", "y": "a:xyz a:xz", "unknown": "a:xyz a:x a:y a:z"} {
		w := withConfigs(t, 1)
		turns := w.takeTurns(func(_ string, groups []string) (errcode.Cause, bool) {
			return errcode.Cause{Group: culprit}, slices.Contains(groups, "y")
		})
		require.Equal(t, want, strings.Join(turns, " "))
		require.Equal(t, []Phase{Done, Reverted, Done}, w.phases())
		require.Empty(t, w.Nodes[0].Progress.Shared)
	}
}

func TestEachNodeGetsTheConfigsOfADirectoryInTheirOrder(t *testing.T) {
	w := withConfigs(t, 2)
	later := map[string]Group{"y": w.Groups["y"], "z": w.Groups["z"]}
	delete(w.Groups, "y")
	delete(w.Groups, "z")
	for w.step() {
		continue
	}
	maps.Copy(w.Groups, later)
	turns := w.takeTurns(func(string, []string) (errcode.Cause, bool) { return errcode.Cause{}, false })
	require.Equal(t, "a:x a:yz b:x b:yz", strings.Join(turns, " "))
}

func TestANodeThatLacksAConsentHoldsUpNoOther(t *testing.T) {
	for nodes, want := range map[int]Phase{1: Reverted, 3: Done} {
		w := newWorld(t, nodes)
		w.set("x", "x1", "", 1)
		w.takeTurns(func(node string, _ []string) (errcode.Cause, bool) {
			return errcode.Cause{Code: errcode.NeedsConsent}, node == "a"
		})
		require.Equal(t, want, w.Rollouts["x"].Phase)
		current, _ := w.Status("x").Count()
		require.Equal(t, nodes-1, current)
	}
}
