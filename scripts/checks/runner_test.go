package checks

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// standIn is every program that scripts/test calls. It logs its arguments, and fails if they match
// $FAIL. As the tests of scripts/box/same, it passes one and then fails another.
const standIn = `#!/bin/sh
call="${0##*/} $*"
[ "$call" != "id -u" ] || { echo 0; exit; }
echo "$call" >>build/calls
case $call in *box/same) echo '--- PASS: TestOne (1s)' ;; esac
case $call in $EDIT) echo more >>Makefile ;; esac
case $call in $FAIL) exit 1 ;; esac
`

func TestOnlyTheLongSuitesResume(t *testing.T) {
	dir := t.TempDir()
	shell := func(script string) (string, error) {
		cmd := exec.Command("sh", "-ec", script)
		cmd.Dir = dir
		cmd.Env = append(os.Environ(), "PATH="+dir+"/bin:"+os.Getenv("PATH"), "RUNNER="+read(t, "scripts/test"), "STAND_IN="+standIn,
			"GIT_CONFIG_GLOBAL=/dev/null", "GIT_AUTHOR_NAME=a", "GIT_AUTHOR_EMAIL=a", "GIT_COMMITTER_NAME=a", "GIT_COMMITTER_EMAIL=a")
		output, err := cmd.CombinedOutput()
		return string(output), err
	}
	output, err := shell(`mkdir -p bin build scripts/kv/peers scripts/box/peers/moby
		for name in bin/go bin/make bin/id scripts/install-needs scripts/restore-owner scripts/released scripts/kv/peers/build \
			scripts/kv/peers/minio scripts/box/peers/build scripts/box/peers/moby/build; do printf %s "$STAND_IN" >$name; done
		printf %s "$RUNNER" >scripts/test; chmod -R +x bin scripts; echo build >.gitignore; touch Makefile
		git init -q; git add .; git commit -qm first`)
	if err != nil {
		t.Fatal(err, output)
	}
	for _, c := range []struct {
		command    string
		fails      bool
		has, lacks string // of the calls
	}{
		{"FAIL='*-distant' scripts/test kv boot", true, "-distant", "robust"},
		{"FAIL='make build' scripts/test --resume kv boot", true, "TestNode", "kv/compat"},
		{"FAIL='*-distant' scripts/test --resume kv boot", true, "robust", "TestNode"},
		{"scripts/test --resume kv", false, "-distant", "robust"},
		{`scripts/test --resume kv boot; grep ' kv [0-9]*s$' build/passed.txt`, false, "", "make"},
		{"scripts/test boot", false, "TestNode", "robust"},
		{"FAIL='*TestUpdate*' scripts/test boot", true, "TestNode", "robust"},
		{"FAIL='*TestNode*' scripts/test boot", true, "TestUpdate", "robust"},
		{"FAIL='*box/same' scripts/test --resume box", true, "-skip ^(TestKubelet)$", "TestOne"},
		{"scripts/test --resume box", false, "-skip ^(TestKubelet|TestOne)$", "robust"},
		{"echo a >new; scripts/test --resume boot", false, "TestNode", "robust"},
		{"echo b >new; scripts/test --resume boot", false, "TestNode", "robust"},
		{"git add new; git commit -qm second; scripts/test --resume boot", false, "", "TestNode"},
		{"echo prose >page.md; scripts/test --resume boot", false, "", "TestNode"},
		{"printf '```\\nrecipe\\n```\\n' >>page.md; scripts/test --resume boot", false, "TestNode", "robust"},
		{"ln -s nowhere link; scripts/test --resume boot", false, "TestNode", "robust"},
		{"chmod +x new; scripts/test --resume boot", false, "TestNode", "robust"},
		{"echo c >new; EDIT='make disk' scripts/test --resume boot", false, "TestNode", "robust"},
		{"git checkout Makefile; scripts/test --resume boot", false, "TestNode", "robust"},
	} {
		output, err := shell(": >build/calls; " + c.command)
		calls, _ := os.ReadFile(dir + "/build/calls") // the command has made it
		if (err != nil) != c.fails || !strings.Contains(string(calls), c.has) || strings.Contains(string(calls), c.lacks) {
			t.Fatalf("%s: %v; want a call with %q, and none with %q\n%s\n%s", c.command, err, c.has, c.lacks, calls, output)
		}
	}
}

func TestTheNightlyWorkflowRunsEveryLongPart(t *testing.T) {
	runner := regexp.MustCompile(`(?m)^all="\$quick (.*)"$`).FindStringSubmatch(read(t, "scripts/test"))
	require.NotNil(t, runner)
	require.Contains(t, read(t, ".github/workflows/nightly.yml"), "part: ["+strings.ReplaceAll(runner[1], " ", ", ")+"]")
}
