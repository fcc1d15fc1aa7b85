//go:build full

package dashboard

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/testbed/webdriver"
)

func TestARolloutTo200NodesFitsAScreen(t *testing.T) {
	f := newFixture(t)
	for i := range 200 {
		name, progress := fmt.Sprintf("n%03d", i), rollout.Progress{Held: map[string]project.AssignmentRef{"web": {Document: "old"}}}
		switch {
		case i < 100:
			progress.Held["web"] = project.AssignmentRef{Document: "new"}
		case i < 150:
			progress.Turn = &rollout.Turn{Moves: map[string]rollout.Move{"web": {Revision: 8, Assignment: project.AssignmentRef{Document: "new"}}}}
		case i == 199:
			progress.Failures = map[string]rollout.Failure{"web": {Revision: 8, Assignment: project.AssignmentRef{Document: "new"}, Reason: "it is odd"}}
		}
		putJSON(f, layout.Nodes+name, registry.Node{Name: name})
		putJSON(f, layout.Live+name, registry.Status{Compose: project.OwnAbility})
		putJSON(f, layout.Progress+name, progress)
	}
	putJSON(f, layout.GroupRollouts+"web", rollout.Rollout{Target: f.revision(8, "new", ""), Stable: f.revision(7, "old", ""), Phase: rollout.Rolling})
	putJSON(f, layout.Pauses+"web", rollout.Pause{Digest: "new"})
	b := webdriver.New(t, 1280, 800)
	b.Open(f.server.URL())
	b.Sees("#group-web", "100 current, 50 applying, 49 waiting, 1 failed")
	b.Sees("#group-web .badge", "Paused")
	b.Sees("#group-web .chip.bad", "n199 failed")
	var height float64
	f.must(b.Send("POST", "/execute/sync", webdriver.Object{"script": `return document.querySelector("#group-web").offsetHeight`, "args": []string{}}, &height))
	require.Less(t, height, 600.0)
}
