package checks

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// standIn is every program that scripts/test calls, except scripts/inputs. It logs its arguments,
// runs $DO if they match $AT, and fails if they match $FAIL.
const standIn = `#!/bin/sh
call="${0##*/} $*"
case $call in
'id -u') exec echo 0 ;;
'go build -o '*) exec ln -s "$PWD/build/inputs" "$3" ;;
make*) echo built >>build/corebox.vdi; case $call in 'make build'*) echo built >>build/corebox ;; esac ;;
esac
echo "$call" >>build/calls
case $call in $AT) eval "$DO" ;; esac
case $call in $FAIL) exit 1 ;; esac
`

const standInCheckout = `mkdir -p bin scripts/kv/peers scripts/box/peers/moby scripts/box/peers/tools scripts/peers scripts/e2e/vm pkg/a
for name in bin/go bin/make bin/id scripts/install-needs scripts/restore-owner scripts/released scripts/kv/peers/build \
	scripts/peers/unpack scripts/kv/peers/minio scripts/box/peers/build scripts/box/peers/moby/build scripts/box/peers/tools/build; do printf %s "$STAND_IN" >$name; done
printf %s "$RUNNER" >scripts/test; chmod -R +x bin scripts; echo build >.gitignore; touch Makefile
printf 'package vm\nfunc TestOne() { one() }\nfunc TestTwo() { two() }\nfunc TestNode() {}\n' >scripts/e2e/vm/vm_test.go
printf '//go:build full && soak\npackage vm\nfunc TestSoak() {}\n' >scripts/e2e/vm/soak_test.go
printf 'package a\nfunc TestUntagged() {}\n' >pkg/a/a_test.go
printf '//go:build full\npackage a\nfunc TestTagged() {}\n' >pkg/a/full_test.go
git init -q; git add .`

// A session is commands, each with what it prints and calls.
type session []struct {
	command    string
	fails      bool
	has, lacks string // regular expressions for the output, followed by the calls
}

func (s session) run(t *testing.T, inputs string) {
	t.Parallel()
	dir := t.TempDir()
	shell := func(script string) (string, error) {
		cmd := exec.Command("sh", "-ec", script)
		cmd.Dir = dir
		cmd.Env = []string{"PATH=" + dir + "/bin:" + os.Getenv("PATH"), "RUNNER=" + read(t, "scripts/test"), "STAND_IN=" + standIn}
		output, err := cmd.CombinedOutput()
		return string(output), err
	}
	require.NoError(t, os.Mkdir(dir+"/build", 0o755))
	require.NoError(t, os.Symlink(inputs, dir+"/build/inputs"))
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
	inputs := t.TempDir() + "/inputs"
	output, err := exec.Command("go", "build", "-o", inputs, "../inputs").CombinedOutput()
	require.NoError(t, err, "%s", output)
	const (
		vm  = " scripts/test --resume vm"
		one = " STEPS=One" + vm
	)
	for name, s := range map[string]session{
		"make test stops at a failure, and records nothing": {
			{"FAIL='*-distant' scripts/test kv boot", true, "-distant", "robust"},
			{"FAIL='*TestUpdate*' scripts/test boot", true, "TestNode", "passed"},
			{"FAIL='*TestNode*' scripts/test boot", true, "TestUpdate", "passed"},
			{"echo 'func TestDockerHost() {}' >>scripts/e2e/vm/vm_test.go; scripts/test vm", false, "\nbuild \n.*TestDockerHost", "grep"},
			{"scripts/test boot; scripts/test boot", false, "make disk.*TestNode.*make disk.*TestNode", "have passed"},
		},
		"make test takes no result from go's cache": {
			{"scripts/test unit boot", false, `-count=1[^\n]*pkg/kv/server.*-count=1[^\n]*TestUpdate`, "go test -vet=off -[^c]"},
		},
		"make test-full goes on, and resumes": {
			{"FAIL='make build*' STEPS='compat|pkg/a' scripts/test --resume kv slow", true, "kv FAILED to prepare.*slow FAILED to prepare", "go run"},
			{"FAIL='*-distant' STEPS='distant|robust' scripts/test --resume kv", true, "kv/distant FAILED.*kv/robust passed in", "compat"},
			{"STEPS='distant|robust' scripts/test --resume kv", false, "-distant", "robust|make"},
			{"STEPS='distant|robust' scripts/test --resume kv", false, "have passed", "go run|make|build \n"},
			{"STEPS=pkg/a scripts/test --resume slow", false, `-run \^\(TestTagged\)\$`, "Untagged"},
			{"STEPS=nothing" + vm, true, "no step matches", "make build"},
			{"JOBS=0" + vm, true, "give a number", "make"},
			{"list=1 scripts/test boot", true, "are for make test-full", "go test"},
			{"truncate -s -1 build/passed.txt;" + one + "; scripts/test --list vm", false, "TestOne +passed", "FAILED"},
		},
		"files that are not in git": {
			{"AT='go test*' DO='date | tee -a full.log >>nohup.out'" + one, false, "TestOne passed", "not in git"},
			{"touch notes.txt; STEPS=One scripts/test --list vm; rm notes.txt", false, "notes.txt is not in git.*TestOne +not passed", "log is not"},
			{"mkdir rootfs; touch rootfs/build; STEPS=One scripts/test --list vm", false, "rootfs/build is not in git.*TestOne +not passed", "notes"},
			{"git rm -qf scripts/e2e/vm/*.go pkg/a/*.go; echo 'package  a' >new.go; STEPS=gofmt scripts/test --resume lint", true, "would change: new.go", "passed in"},
			{"git add new.go; rm new.go; echo 'package a' >renamed.go; STEPS=gofmt scripts/test --resume lint", false, "gofmt passed", "FAILED"},
		},
		"a pass lasts as long as its inputs": {
			{vm, false, "make build.*make -o build disk.*make -o build image", "TestNode|TestSoak"},
			{"sed -i s/one/uno/ scripts/e2e/vm/vm_test.go; echo prose >README.md; scripts/test --list vm", false,
				`TestOne +not passed with these files; last took \d+ s\nvm/TestTwo +passed in \d+ s\n1 passed in \d+ s; 1 not passed`, "make|go test|install"},
			{vm, false, "TestOne passed", "TestTwo|make"},
			{"mkdir -p build/clone/build; tar -c --exclude ./build . | tar -x -C build/clone; (cd build/clone; cp -P ../inputs build; " +
				"cat ../passed.txt ../passed.txt >build/passed.txt; scripts/test --list vm)", false, "2 passed", "these files"},
			{"echo >>Makefile; JOBS=1" + vm, false, "TestOne passed.*TestTwo passed.*make build", "FAILED"},
		},
		"only a whole run against the current build is a pass": {
			{"AT='go test*' DO='echo --- SKIP: TestOne'" + one, true, "SKIPPED", "passed in"},
			{"AT='go test*' DO='echo testing: warning: no tests to run'" + one, true, "SKIPPED", "passed in"},
			{"AT='go test*' DO='echo >>build/corebox' JOBS=1" + vm, true, "TestOne NOT RECORDED.*TestTwo DID NOT RUN", "make"},
			{"AT='go test*' DO='sed -i s/one/uno/ scripts/e2e/vm/vm_test.go'" + one, true, "NOT RECORDED.*make build", "DID NOT"},
			{"rm build/corebox.vdi; AT='make*' DO='echo >>Makefile'" + one, true, "sources changed", "go test"},
			{"AT='go test* -v *' DO='echo --- SKIP: TestUntagged' scripts/test --resume unit", true, "unit SKIPPED", "passed in"},
			{`AT='go test*' DO='echo "    --- SKIP: TestOne/part"'` + one, false, "SKIP: TestOne/part.*TestOne passed", "SKIPPED"},
		},
		"a run fails unless each step has a pass at its end": {
			{"AT='*TestTwo*' DO='sed -i s/one/uno/ scripts/e2e/vm/vm_test.go' JOBS=1" + vm, true, "TestOne passed.*did not pass: vm/TestOne\n", "FAILED"},
			// No job can take the step, as when /tmp is full.
			{`printf '#!/bin/sh\ncase $1 in *taken-*) exit 1; esac; exec /bin/mkdir "$@"' >bin/mkdir; chmod +x bin/mkdir;` + one,
				true, "did not pass: vm/TestOne\n", "go test"},
		},
		"steps and runs side by side": {
			// Each test waits for the other to start.
			{`AT='go test*' DO='touch build/began$$; timeout 60 sh -c "until [ \$(ls build/began* | wc -l) = 2 ]; do sleep 0.01; done" || exit 1'` + vm,
				false, "-parallel 1", "FAILED"},
			// Ctrl-C reaches the whole process group. cat waits for the last job to exit.
			{"echo >>Makefile; { AT='go test*' DO='kill -INT 0' setsid -w" + vm + " 2>&1 || echo stopped; } | cat",
				false, "-- vm/Test.*stopped", "FAILED|DID NOT|passed in"},
			// SIGTERM reaches only the runner.
			{"mkfifo build/started; { AT='go test*' DO='echo >build/started; sleep 60; echo survived >>build/calls' JOBS=1" + vm + " 2>&1 & " +
				"cat build/started; kill $!; wait $! || echo stopped; } | cat", false, "-- vm/TestOne.*stopped", "survived|TestTwo|passed in"},
			{"echo >>Makefile;" + one + " & " + one + "; wait $!",
				false, "make build.*go test", "(?s)make build.*make build|go test.*go test"},
		},
	} {
		t.Run(name, func(t *testing.T) { s.run(t, inputs) })
	}
}

func TestTheNightlyWorkflowRunsEveryLongPart(t *testing.T) {
	runner := regexp.MustCompile(`(?m)^all="\$quick (.*)"$`).FindStringSubmatch(read(t, "scripts/test"))
	require.NotNil(t, runner)
	require.Contains(t, read(t, ".github/workflows/nightly.yml"), "part: ["+strings.ReplaceAll(runner[1], " ", ", ")+"]")
}
