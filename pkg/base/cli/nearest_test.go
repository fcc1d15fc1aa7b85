package cli

import (
	"strings"
	"testing"
)

func harmfulTable() (all Table) {
	for name := range strings.FieldsSeq(harmful) {
		all = append(all, Applet{Name: name})
	}
	return all
}

func TestAWordThatOnlyReadsLeadsToNothingHarmful(t *testing.T) {
	const reading = `top htop atop ps ls ll dir df du rg nm cat get show stat stats list log logs look info inspect report review
		read more less tree diff desc describe display dump watch view find mount locks lsmod recent result rev stow stap sop ttop`
	for typed := range strings.FieldsSeq(reading) {
		if near := harmfulTable().NearestCommand(typed); near != "" {
			t.Errorf("%s leads to %s", typed, near)
		}
	}
}

func TestASlipIsStillCorrected(t *testing.T) {
	all := append(harmfulTable(), Applet{Name: "status"}, Applet{Name: "logs"})
	for typed, want := range map[string]string{"stpo": "stop", "stp": "stop", "stopp": "stop", "delte": "delete", "rolback": "rollback", "statsu": "status", "log": "logs"} {
		if near := all.NearestCommand(typed); near != want {
			t.Errorf("%s leads to %q, want %s", typed, near, want)
		}
	}
}
