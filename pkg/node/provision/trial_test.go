package provision

import (
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/errcode"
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
	held, err := n.RevertGroups(errors.New("the operator has cancelled it"))
	if err != nil || len(held) != 1 || held["web"] != confirmed {
		t.Errorf("held: %v, %v", held, err)
	}
	n.expect("/etc/a", "<confirmed>", "/etc/b", "absent")
	n.fails(n.ConfirmGroups(trial.ID), "the operator has cancelled it")
}

func TestAResumedTrialReportsTheCauseOfItsFailure(t *testing.T) {
	n := groupNode(t, "")
	trial, cause := trialOf("web", oneFile("/etc/a", "on trial")), errcode.Cause{Code: errcode.Crashed, Service: "db"}
	n.must(n.TryGroups(t.Context(), trial))
	state, err := n.trialState()
	n.must(err)
	for _, reason := range []error{cause.Mark(errors.New("it is broken")), errors.New("the timer has expired")} {
		_, err = n.RevertGroups(reason)
		n.must(err)
	}
	_, _, ofCheck := n.checkHealth(t.Context(), &state, n.session(nil), nil)
	for _, err := range []error{n.TryGroups(t.Context(), trial), n.ConfirmGroups(trial.ID), ofCheck} {
		require.ErrorContains(t, err, "it is broken")
		require.Equal(t, cause, errcode.CauseOf(err))
	}

	// A trial that was stored without a cause still fails with its text.
	n.must(n.saveTrial(trialState{ID: trial.ID, Failure: "service db has exited with code 1"}))
	require.ErrorContains(t, n.TryGroups(t.Context(), trial), "service db has exited")
}
