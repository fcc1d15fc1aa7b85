package bootdisk_test

import (
	"fmt"
	"testing"
)

func TestEachStepInEachState(t *testing.T) {
	const (
		refused   = "refused"
		activated = "stage 2; activate;"
		fellBack  = onTrial + "boot 2 2 1;"
	)
	installed := newNode(t, newReleases(t), 512, "1")
	for script, want := range map[string][4]string{ // the running slot, the other one, and the next version
		"":                             {refused, "good empty 1", "good empty 1", refused},
		"stage 2":                      {"good trial 2", "good staged 1", "good staged 1", refused},
		activated:                      {"good trial 2", "good staged 1", "good trial 2", refused},
		onTrial:                        {refused, "trial good 2", "good good 2", "failed good 1"},
		onTrial + "reject":             {refused, "failed good 1", refused, "failed good 1"},
		updated:                        {"good trial 1", "good good 2", "good good 2", refused},
		updated + "activate; activate": {"good trial 1", "good good 2", "good trial 1", refused},
		fellBack:                       {"good trial 2", "good failed 1", "good failed 1", refused},
		fellBack + "activate":          {"good trial 2", "good failed 1", "good trial 2", refused},

		activated + "rename 2+3-0.efi 2+2-1.efi": {"good trial 2", "good staged 1", "good failed 1", refused}, // left through the boot menu
		updated + "rename 1.efi 1+2-1.efi":       {"good trial 1", "good good 2", "good good 2", refused},
		onTrial + "reject; rename 1+3.efi":       {refused, "failed empty ", "good empty 2", refused},
	} {
		before := installed.with(installed.memory.clone()).run(script)
		for i, step := range []string{"activate", "deactivate", "bless", "reject"} {
			n, got := before.with(before.memory.clone()), refused
			if n.step(step) == nil {
				s := n.state()
				got = fmt.Sprintf("%s %s %s", s.Running.Status, s.Other.Status, s.Next)
			}
			if got != want[i] {
				t.Errorf("%s after %q: got %s, want %s", step, script, got, want[i])
			}
		}
	}
}

func TestDeactivateWithoutARecord(t *testing.T) {
	newNode(t, newReleases(t), 512, "1", "2").run("state good trial 2; deactivate; state good staged 1")
}
