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

func TestRevertLeavesTheConfirmedGroups(t *testing.T) {
	n := groupNode(t, "")
	confirmed := oneFile("/etc/a", "confirmed")
	n.must(n.setGroups("web", confirmed))
	trial := trialOf("web", oneFile("/etc/a", "on trial"), "db", oneFile("/etc/b", "on trial"))
	n.must(n.TryGroups(t.Context(), trial))
	held, err := n.RevertGroups("the operator has cancelled it")
	if err != nil || len(held) != 1 || held["web"] != confirmed {
		t.Errorf("held: %v, %v", held, err)
	}
	n.expect("/etc/a", "<confirmed>", "/etc/b", "absent")
	n.fails(n.ConfirmGroups(trial.ID), "the operator has cancelled it")
}
