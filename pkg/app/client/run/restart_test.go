package run

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/client/plan"
)

func TestTheLastRestartOnANodeWatchesTheOthers(t *testing.T) {
	restart := func(service string, nodes ...string) plan.Step {
		return plan.Step{Action: plan.RestartOn, Services: []string{service}, Nodes: nodes}
	}
	steps := []plan.Step{restart("db", "n1"), restart("web", "n1", "n2"), restart("cache", "n2"), restart("api", "n1", "n2"), restart("worker", "n1")}
	for i, want := range []string{"[] true", "[] false", "[] false", "[] false", "[db] false"} {
		require.Equal(t, want, fmt.Sprint(sharingTheWatch(steps, steps[i].Services[0], steps[i].Nodes)), steps[i].Services)
	}
}
