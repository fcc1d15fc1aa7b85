package applets

import (
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/scripts/checks"
)

// try runs a command in an empty directory, with no store or engine to reach.
func try(t *testing.T, argv ...string) (string, error) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), argv[0], argv[1:]...)
	cmd.Dir = t.TempDir()
	nowhere := "unix://" + cmd.Dir + "/none"
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + cmd.Dir, "KVCTL_ENDPOINTS=" + nowhere, "DOCKER_HOST=" + nowhere}
	output, err := cmd.CombinedOutput()
	return string(output), err
}

// ownVerbs returns the commands whose command line is ours, not Docker's.
func ownVerbs(t *testing.T) (all []checks.Command) {
	for _, name := range []string{"appctl", "nodectl", "kvctl", "updatectl", "vm", "live"} {
		all = append(all, allHelp(t)[name].All()...)
	}
	return all
}

func usageLine(command checks.Command) string {
	line, _, _ := strings.Cut(command.Help, "\n")
	return line
}

func TestEveryWayToAskForHelp(t *testing.T) {
	want := func(command checks.Command, argv ...string) {
		if got, err := try(t, argv...); err != nil || got != command.Help {
			t.Errorf("%s does not print the help of %s (%v):\n%.300s", argv, command, err, got)
		}
	}
	for _, name := range programs() {
		command := allHelp(t)[name]
		want(command, name, "-h")
		want(command, name, "help")
	}
	for _, name := range []string{"become", "boxgenerator", "boxnet", "busd", "guestd", "install", "toolbox"} {
		want(allHelp(t)[name], name, "-h")
	}
	want(allHelp(t)["kvd"], "corebox", "help", "kvd")
	for _, command := range ownVerbs(t) {
		if !strings.HasSuffix(usageLine(command), " COMMAND [OPTION...]") {
			continue
		}
		first := command.Commands[0]
		want(command, slices.Concat(command.Path, []string{"help"})...)
		want(first, slices.Concat(first.Path, []string{"-h"})...)
		want(first, slices.Insert(slices.Clone(first.Path), 1, "help")...)
	}
}

func TestStrayOperandsAreErrors(t *testing.T) {
	complaint := regexp.MustCompile(`stray|operand|argument`)
	commands := ownVerbs(t)
	for _, daemon := range []string{"kvd", "boxd", "updateserver"} {
		commands = append(commands, allHelp(t)[daemon])
	}
	tried := 0
	for _, command := range commands {
		if !strings.HasSuffix(usageLine(command), " [OPTION...]") {
			continue
		}
		tried++
		output, err := try(t, slices.Concat(command.Path, []string{"stray"})...)
		if err == nil || !complaint.MatchString(output) {
			t.Errorf("%s stray: got %v, want a complaint about the operand:\n%.300s", command, err, output)
		}
	}
	if tried < 50 {
		t.Errorf("tried only %d commands", tried)
	}
}

func TestListsTakeJSON(t *testing.T) {
	for _, command := range ownVerbs(t) {
		flags := slices.Concat(command.Flags, allHelp(t)[command.Path[0]].Flags)
		if strings.HasPrefix(command.Summary, "List ") && !slices.Contains(flags, "-o") {
			t.Errorf("%s lists something: give it -o json", command)
		}
	}
}

func TestOutputOptionBeforeTheVerb(t *testing.T) {
	for line, want := range map[string]string{
		"nodectl -o json ticket --new --peers 10.0.0.1": `{"`,
		"vm --output=json status":                       `[]`,
		"box -o json context ls":                        `{"`,
		"box -c default --output=json context ls":       `{"`,
	} {
		if got, err := try(t, strings.Fields(line)...); err != nil || !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %v, want JSON:\n%.300s", line, err, got)
		}
	}
}

func TestErrorsSpellOptionsAsTyped(t *testing.T) {
	for _, name := range programs() {
		for _, option := range []string{"--no-such-option", "--y"} {
			if output, err := try(t, name, option); err == nil || !strings.Contains(output, option) {
				t.Errorf("%s %s: got %v:\n%.300s", name, option, err, output)
			}
		}
	}
}
