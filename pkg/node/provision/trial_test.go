package provision

import (
	"os"
	"strings"
	"testing"
)

func TestUnstoredTrialSetsNoTimer(t *testing.T) {
	n := groupNode(t, "")
	trial := trialOf("web", oneFile("/etc/a", "a")+service)
	// Asking systemd about the units is the last step before the trial is stored.
	n.Output = func(...string) (string, error) { return "", os.MkdirAll(n.path(trialFile+"/in-the-way"), 0o700) }
	n.fails(n.TryGroups(t.Context(), trial), "cannot store the trial")
	if strings.Contains(n.commands.String(), revertUnit) {
		t.Errorf("the timer was touched:\n%s", &n.commands)
	}
	n.expect("/etc/a", "absent")
}
