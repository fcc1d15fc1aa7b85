package verb

import (
	"os/exec"
	"strings"
	"testing"

	ucli "github.com/urfave/cli/v2"
)

func TestBashCompletion(t *testing.T) {
	app := &ucli.App{
		Flags: []ucli.Flag{&ucli.BoolFlag{Name: "hex"}},
		Commands: []*ucli.Command{
			{Name: "get", Flags: []ucli.Flag{&ucli.BoolFlag{Name: "prefix"}}},
			{Name: "member", Subcommands: []*ucli.Command{{Name: "list"}, {Name: "add", Flags: []ucli.Flag{&ucli.BoolFlag{Name: "learner"}}}}},
		},
	}
	script, err := Completion(app, "kvctl", "bash")
	if err != nil {
		t.Fatal(err)
	}
	for line, want := range map[string]string{
		"kvctl ":                   "--hex get member",
		"kvctl g":                  "get",
		"kvctl --hex mem":          "member",
		"kvctl get --":             "--prefix --hex",
		"kvctl member ":            "--hex list add",
		"kvctl member add --l":     "--learner",
		"kvctl member --hex add l": "",
		"kvctl --user me member l": "list",
		"kvctl members l":          "",
	} {
		words := strings.Split(line, " ")
		cmd := exec.Command("bash", append([]string{"-c", script + `COMP_WORDS=("$@"); COMP_CWORD=$(($# - 1)); _kvctl; echo "${COMPREPLY[*]}"`, "bash"}, words...)...)
		out, err := cmd.CombinedOutput()
		if got := strings.TrimSpace(string(out)); err != nil || got != want {
			t.Errorf("%q: %s, %v; want %s", line, got, err, want)
		}
	}
	if _, err := Completion(app, "kvctl", "csh"); err == nil {
		t.Error("there is a completion for csh")
	}
}
