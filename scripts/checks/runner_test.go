package checks

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// standIn is every program that scripts/test calls. It logs its arguments,
// runs $DO if they match $AT, and fails if they match $FAIL.
const standIn = `#!/bin/sh
call="${0##*/} $*"
case $call in
'id -u') exec echo 0 ;;
esac
echo "$call" >>build/calls
case $call in $AT) eval "$DO" ;; esac
case $call in $FAIL) exit 1 ;; esac
`

const standInCheckout = `mkdir -p bin scripts/kv/peers scripts/box/peers/moby scripts/box/peers/tools scripts/peers scripts/e2e/vm scripts/e2e/application/testdata pkg/a
for name in bin/go bin/make bin/id scripts/install-needs scripts/restore-owner scripts/released scripts/kv/peers/build scripts/e2e/application/testdata/prepare.sh \
	scripts/peers/unpack scripts/box/peers/build scripts/box/peers/moby/build scripts/box/peers/tools/build; do printf %s "$STAND_IN" >$name; done
cp "$SCRIPTS/test" "$SCRIPTS/test-steps" scripts; chmod -R +x bin scripts; echo build >.gitignore; touch Makefile
printf '//go:build full\npackage vm\nfunc TestOne() {}\nfunc TestTwo() {}\n' >scripts/e2e/vm/vm_test.go
printf '//go:build full && soak\npackage vm\nfunc TestSoak() {}\n' >scripts/e2e/vm/soak_test.go
printf 'package a\nfunc TestUntagged() {}\n' >pkg/a/a_test.go
printf '//go:build full\npackage a\nfunc TestTagged() {}\n' >pkg/a/full_test.go
git init -q; git config user.name test; git config user.email test@example.com; git add .; git commit -qm first`

// A session is commands, each with what it prints and calls.
type session []struct {
	command    string
	fails      bool
	has, lacks string // regular expressions for the output, followed by the calls
}

func (s session) run(t *testing.T) {
	t.Parallel()
	need.Long(t)
	dir := t.TempDir()
	scripts, err := filepath.Abs("..")
	require.NoError(t, err)
	shell := func(script string) (string, error) {
		cmd := exec.Command("sh", "-ec", script)
		cmd.Dir = dir
		cmd.Env = []string{"PATH=" + dir + "/bin:" + os.Getenv("PATH"), "SCRIPTS=" + scripts, "STAND_IN=" + standIn}
		output, err := cmd.CombinedOutput()
		return string(output), err
	}
	require.NoError(t, os.Mkdir(dir+"/build", 0o755))
	output, err := shell(standInCheckout)
	require.NoError(t, err, output)
	for _, c := range s {
		output, err := shell(": >build/calls; trap 'cat build/calls' EXIT; " + c.command)
		require.Equal(t, c.fails, err != nil, "%s: %v\n%s", c.command, err, output)
		require.Regexp(t, "(?s)"+c.has, output, c.command)
		require.NotRegexp(t, c.lacks, output, c.command)
	}
}

func TestTheRunner(t *testing.T) {
	const (
		vm   = " scripts/test --resume vm"
		one  = " STEPS=One" + vm
		soak = " STEPS=faults scripts/test --resume soak"
	)
	for name, s := range map[string]session{
		"make test stops at a failure, and records nothing": {
			{"FAIL='*-distant' scripts/test kv boot", true, "-distant", "robust"},
			{"scripts/test boot; scripts/test unit boot", false, "make disk.*e2e/vm.*make disk.*e2e/vm", "have passed|go test -vet=off -[^c]"},
		},
		"only make test fixes the seeds": {
			{"AT='go test*' DO='echo seed=$COREBOX_TEST_SEED' scripts/test boot", false, "seed=1", "FAILED"},
			{"AT='go *' DO='env >>build/calls' STEPS='faults|damage' scripts/test --resume kv soak", false, "COREBOX_TEST_TIME=10m", `SEED=1\n|-seed 1 `},
			{"COREBOX_TEST_SEED=7 COREBOX_TEST_TIME=1h STEPS=faults scripts/test --resume kv", false, "-seed 7 -for 1h", "FAILED"},
			{"COREBOX_TEST_TIME=10" + vm, true, "such as 10m", "make"},
			{"COREBOX_TEST_TIME=1..m" + vm, true, "such as 10m", "make"},
			{"COREBOX_TEST_SEED=12345678901234567890" + vm, true, "18 digits", "make"},
			{"part=kv" + soak, true, "has no parts", "go run"},
		},
		"a step keeps its seed until it passes": {
			{"FAIL='go run*'" + soak + " || cp build/calls build/first", false, `FAILED with seed=\d+`, "passed in"},
			{soak + "; cmp build/calls build/first", false, "passed in", "FAILED"},
			{soak + "; ! cmp build/calls build/first", false, "passed in", "FAILED"},
		},
		"the soak finds the generators": {
			{`mkdir scripts/kv/damage; printf 'func TestOther() {\n}\nfunc TestMembers() {\n\tsequence.Run(t)\n}\n' >scripts/kv/damage/a_test.go
			STEPS=damage scripts/test --resume soak`, false, `-run \^\(TestMembers\)\$`, "TestOther"},
		},
		"areas select steps": {
			{"AREA=kv,pairs scripts/test --list kv vm pairs", false, "kv/same +kv +not passed.*pairs/bios", "TestOne|make"},
			{`for dir in pkg/app/node/follower pkg/app/client/apps pkg/model/project; do mkdir -p $dir; cp pkg/a/full_test.go $dir; done
			AREA=applications scripts/test --list slow`, false, "client/apps +applications.*follower +applications.*project +applications", "slow/pkg/a "},
			{"AREA=kv,vms" + vm, true, "unknown area vms", "make"},
		},
		"installing for the tests enables no service": {
			{`cp "$SCRIPTS/install-needs" scripts; echo 'new # tests: a server' >scripts/needs
			for name in apt-get dpkg-query systemctl; do cp bin/go bin/$name; done
			export DPKG_ROOT=$PWD WANTS=$PWD/etc/systemd/system/multi-user.target.wants
			mkdir -p $WANTS run/systemd/system; touch $WANTS/old.service; ln -s ../build scripts
			AT='apt-get*install*' DO='touch $WANTS/new.service' scripts/install-needs tests; echo "[$(ls $WANTS)]"`,
				false, `\[old.service\].*disable --now new.service`, "now old"},
		},
		"installing keeps the host's browser": {
			{`cp "$SCRIPTS/install-needs" scripts; printf '%s # tests: a program\n' chromium chromium-driver new >scripts/needs
			for name in apt-get dpkg-query chromedriver; do cp bin/go bin/$name; done; ln -s ../build scripts
			DPKG_ROOT=$PWD scripts/install-needs tests`, false, "installing new", "chromium"},
		},
		"installing waits for another apt, and for nothing else": {
			{`cp "$SCRIPTS/install-needs" scripts; echo 'new # build: a library' >scripts/needs
			for name in apt-get dpkg-query sleep; do cp bin/go bin/$name; done; ln -s ../build scripts
			AT='apt-get*' DO='mkdir build/$2 2>/dev/null || exit 0; echo "E: Could not get lock" >&2; exit 100' scripts/install-needs build`,
				false, `waiting for another apt.*update\nsleep.*update\n.*install[^\n]*\nsleep.*install`, "Could not"},
			{`AT='apt-get*' DO='echo "E: No space" >&2; exit 100' scripts/install-needs build`, true, "E: No space", "sleep"},
		},
		"make test-full goes on, and resumes": {
			{"FAIL='make*' STEPS='compat|pkg/a' scripts/test --resume kv slow", true, "kv FAILED to prepare.*slow FAILED to prepare", "go run"},
			{"FAIL='*-distant' STEPS='distant|robust' scripts/test --resume kv", true, "kv/distant FAILED.*kv/robust passed in", "compat"},
			{"STEPS='distant|robust' scripts/test --resume kv", false, "-distant", "robust"},
			{"STEPS='distant|robust' scripts/test --resume kv", false, "have passed", "go run|make|build \n"},
			{"STEPS=pkg/a scripts/test --resume slow", false, `-run \^\(TestTagged\)\$`, "Untagged"},
			{"STEPS=nothing" + vm, true, "no step matches", "make build"},
			{"JOBS=0" + vm, true, "give a number", "make"},
			{"list=1 scripts/test boot", true, "are for make test-full", "go test"},
		},
		"a pass lasts until the source changes": {
			{vm, false, "make image.*TestOne", "TestSoak"},
			{"touch nohup.out; scripts/test --list vm", false, "TestOne +system +passed in", "not passed|make"},
			{"echo >>Makefile;" + one, false, "TestOne passed", "TestTwo"},
			{"git commit -qam second;" + one, false, "TestOne passed", "TestTwo"},
			{"touch pkg/a/new.go;" + one, false, "TestOne passed", "TestTwo"},
			{"AT='go test*' DO='touch pkg/a/edit.go'" + vm + "; rm pkg/a/edit.go; scripts/test --list vm", false, "TestTwo +system +not passed", "FAILED"},
		},
		"a skip is no pass": {
			{"AT='go test*' DO='echo --- SKIP: TestOne'" + one, true, "SKIPPED.*did not pass: vm/TestOne", "passed in"},
			{"AT='go test*' DO='echo testing: warning: no tests to run'" + one, true, "SKIPPED", "passed in"},
		},
		"steps and runs side by side": {
			// Each test waits for the other to start.
			{`AT='go test*' DO='touch build/began$$; timeout 60 sh -c "until [ \$(ls build/began* | wc -l) = 2 ]; do sleep 0.01; done" || exit 1'` + vm,
				false, "-parallel 1", "FAILED"},
			// Ctrl-C reaches the whole process group. cat waits for the last job to exit.
			{"echo >>Makefile; { AT='go test*' DO='kill -INT 0' setsid -w" + vm + " 2>&1 || echo stopped; } | cat",
				false, "-- vm/Test.*stopped", "FAILED|passed in"},
			// SIGTERM reaches only the runner.
			{"mkfifo build/started; { AT='go test*' DO='echo >build/started; sleep 60; echo survived >>build/calls' JOBS=1" + vm + " 2>&1 & " +
				"cat build/started; kill $!; wait $! || echo stopped; } | cat", false, "-- vm/TestOne.*stopped", "survived|TestTwo|passed in"},
			{"echo >>Makefile;" + one + " & " + one + "; wait $!",
				false, "make image.*go test", "(?s)make image.*make image|go test.*go test"},
		},
	} {
		t.Run(name, s.run)
	}
}

func TestTheNightlyWorkflowRunsEveryAreaAndGenerator(t *testing.T) {
	require.Contains(t, read(t, ".github/workflows/nightly.yml"), "make -s nightly-jobs")
	list := exec.Command("make", "-s", "--no-print-directory", "nightly-jobs")
	list.Dir = "../.."
	text, err := list.Output()
	require.NoError(t, err)
	type job struct{ Goal, Area, Run string }
	var all []job
	require.NoError(t, json.Unmarshal([]byte(strings.TrimPrefix(string(text), "jobs=")), &all))

	steps := read(t, "scripts/test-steps")
	for area := range strings.FieldsSeq(regexp.MustCompile(`(?m)^areas='(.*) generators'$`).FindStringSubmatch(steps)[1]) {
		require.Contains(t, all, job{"test-full", area, ""})
	}
	generators := regexp.MustCompile(`(?m)^\t(?:generators |step soak/)(\w+) `).FindAllStringSubmatch(steps, -1)
	require.NotEmpty(t, generators)
	for _, name := range generators {
		require.Contains(t, all, job{"soak", "generators", "^soak/" + name[1] + "$"})
	}
}
