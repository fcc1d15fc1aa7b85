package nodeapi

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/events"
)

// The rows have different types, so this reads their source.
func TestEveryRouteThatActsHasAnEvent(t *testing.T) {
	excused := []string{
		"KeepBundle", "OrderUpgrade", // the order is stored with its event
		"PlanRestart", "PassGate", "Preview", "Foresee", "Losses", "ConfirmVersion", // they change nothing that runs
		"BackUp",   // the client records one that an operator has asked for
		"Repair",   // it is the last look of every deploy, and starts only what the revision says
		"Transfer", // the node records the requests on it that move data, a restore stores a revision, and the client records a job
	}
	text, err := os.ReadFile("routes.go")
	require.NoError(t, err)
	var lacking []string
	for line := range strings.Lines(string(text)) {
		if verb := regexp.MustCompile(`Event: "(.*?)"`).FindStringSubmatch(line); verb != nil {
			require.Contains(t, events.NodeVerbs(), verb[1])
		} else if regexp.MustCompile(`Pattern: "(POST|PUT|PATCH|DELETE) `).MatchString(line) {
			lacking = append(lacking, strings.Fields(line)[0])
		}
	}
	require.ElementsMatch(t, excused, lacking, "give the row an Event, or excuse it")
}
