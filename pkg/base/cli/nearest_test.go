package cli

import (
	"strings"
	"testing"
)

const changingVerbs = `apply ca del delete deploy import install lock move promote put reboot remove reset restart restore revert
rollback set start stop update upgrade`

func tableOf(names string) (all Table) {
	for name := range strings.FieldsSeq(names) {
		all = append(all, Applet{Name: name})
	}
	return all
}

func TestAWordThatOnlyReadsLeadsToNothingHarmful(t *testing.T) {
	const words = `top htop atop ps ls ll dir df du rg nm cat get show stats list log logs look info inspect report review
		read more less tree diff desc describe display dump watch view find mount locks lsmod recent result rev stow stap sop ttop
		restarts restores resets stops installs updates upgraded remote out`
	for typed := range strings.FieldsSeq(words) {
		if near := tableOf(harmful).NearestCommand(typed) + tableOf(changingVerbs).NearestVerb(typed); near != "" {
			t.Errorf("%s leads to %s", typed, near)
		}
	}
}

func TestASlipIsStillCorrected(t *testing.T) {
	all := tableOf(changingVerbs + " status logs")
	for typed, want := range map[string]string{
		"stpo": "stop", "stp": "stop", "stopp": "stop", "delte": "delete", "rolback": "rollback", "statsu": "status", "log": "logs", "stat": "status",
	} {
		if near := all.NearestVerb(typed); near != want {
			t.Errorf("%s leads to %q, want %s", typed, near, want)
		}
	}
	if near := tableOf(harmful).NearestCommand("rebot"); near != "reboot" {
		t.Errorf("rebot leads to %q", near)
	}
}
