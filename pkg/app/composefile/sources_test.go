package composefile

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/project"
)

// inProject makes a directory with some files the working directory.
func inProject(t *testing.T, files map[string]string) {
	t.Chdir(t.TempDir())
	for name, text := range files {
		require.NoError(t, os.MkdirAll(filepath.Dir(name), 0o755))
		require.NoError(t, os.WriteFile(name, []byte(text), 0o644))
	}
}

// everyKindOfFile is a project that reads a file in each way that Compose has.
func everyKindOfFile() map[string]string {
	return map[string]string{
		"compose.yaml": `
include: ["${PART}/compose.yaml", {path: [b/one.yaml, b/two.yaml], env_file: b.env}]
services: {web: {extends: {file: base/web.yaml, service: web}, env_file: web.env, label_file: web.labels}}`,
		".env": "PART=a", "web.env": "", "web.labels": "",
		"base/web.yaml": "services: {web: {extends: {file: root.yaml, service: root}}}", "base/root.yaml": "services: {root: {image: a}}",
		"a/compose.yaml": "include: [$DEEP]", "a/.env": "DEEP=deep/compose.yaml",
		"a/deep/compose.yaml": "services: {deep: {image: a, env_file: deep.env}}", "a/deep/deep.env": "",
		"b/one.yaml": "services: {b: {image: a}}", "b/two.yaml": "services: {b: {image: b}}", "b.env": "",
	}
}

func TestNoFileIsReadWithoutALimit(t *testing.T) {
	inProject(t, everyKindOfFile())
	request := project.LoadRequest{Files: []string{"compose.yaml"}}
	loaded, err := testReader(t, request).read(t.Context())
	require.NoError(t, err)
	require.Len(t, loaded.Services, 3)
	for name, text := range everyKindOfFile() {
		for kind, replace := range map[string]func() error{
			"5 GB":     func() error { require.NoError(t, os.WriteFile(name, nil, 0o644)); return os.Truncate(name, 5<<30) },
			"a device": func() error { return os.Symlink("/dev/zero", name) },
			"a pipe":   func() error { return syscall.Mkfifo(name, 0o644) },
		} {
			require.NoError(t, os.Remove(name))
			require.NoError(t, replace())
			ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
			_, err := testReader(t, request).read(ctx)
			cancel()
			require.Regexp(t, name+`[a-z ]*: it is (larger than 1 MiB|a pipe or a device)`, err, kind)
		}
		require.NoError(t, os.Remove(name))
		require.NoError(t, os.WriteFile(name, []byte(text), 0o644))
	}
}

func TestAPipeIsReadOnce(t *testing.T) {
	inProject(t, map[string]string{"compose.yaml": `services: {web: {image: "${TAG:?}", env_file: .env}, db: {image: a, env_file: [.env, /dev/null]}}`})
	require.NoError(t, syscall.Mkfifo(".env", 0o600))
	for text, want := range map[string]string{"TAG=piped": "<nil>", "": "a pipe that is empty"} {
		written := make(chan error)
		go func() { written <- os.WriteFile(".env", []byte(text), 0o600) }()
		loaded, err := testReader(t, project.LoadRequest{Files: []string{"compose.yaml"}}).read(t.Context())
		require.NoError(t, <-written)
		require.Contains(t, fmt.Sprint(err), want)
		for _, s := range loaded.Services {
			require.JSONEq(t, `{"TAG": "piped"}`, string(s.Definition["environment"]))
		}
	}
}

func TestASmallFileDoesNotExpandWithoutALimit(t *testing.T) {
	const web = "services: {web: {image: a, env_file: web.env}}\n"
	nest := func(first, next, use, separator string) string {
		for i := range 12 {
			first += fmt.Sprintf(next, i+1, strings.Repeat(fmt.Sprintf(use, i)+separator, 9)+fmt.Sprintf(use, i))
		}
		return first
	}
	aliases := nest("x-0: &a0 [a]\n", "x-%d: &a%[1]d [%s]\n", "*a%d", ",")
	variables, large := nest("A0=text\n", "A%d=%s\n", "$A%d", ""), strings.Repeat("a", 500_000)
	for name, files := range map[string]map[string]string{
		"aliases":           {"compose.yaml": web + aliases},
		"included aliases":  {"compose.yaml": web + "include: [other.yaml]", "other.yaml": aliases},
		"merges":            {"compose.yaml": web + nest("x-0: &a0 {a: b}\n", "x-%d: &a%[1]d {<<: [%s]}\n", "*a%d", ",")},
		"a cycle":           {"compose.yaml": web + "x-a: &a [*a]"},
		"a large alias":     {"compose.yaml": web + "x-a: &a " + large + "\nx-b: [" + strings.Repeat("*a,", 1000) + "]"},
		"variables":         {"compose.yaml": web, ".env": variables},
		"those of env_file": {"compose.yaml": web, "web.env": variables},
		"a large variable":  {"compose.yaml": web + "x-a: " + strings.Repeat("$A", 1000), ".env": "A=" + large},
	} {
		_, _, err := read(t, files)
		require.ErrorContains(t, err, "16 MiB", name)
	}
}

func TestFilesOfVariablesAndLabels(t *testing.T) {
	t.Setenv("SHELL_WINS", "shell")
	services, _, err := read(t, map[string]string{
		"compose.yaml": `
services:
  web:
    image: a
    env_file: [first.env, windows.env, {path: raw.env, format: raw}, {path: missing.env, required: false}]
    environment: {OWN: written, PASSED: , BOTH: $SHELL_WINS}
    label_file: web.labels
    labels: {own: written}`,
		".env":        "SHELL_WINS=file\nPASSED=project",
		"first.env":   "OWN=file\nA=1\nB=${A}-${OWN}-${PASSED}",
		"windows.env": "\xff\xfeA\x00=\x002\x00\r\x00\n\x00",
		"raw.env":     `RAW="a$b"`,
		"web.labels":  "own=file\nother=file",
	})
	require.NoError(t, err)
	require.JSONEq(t, `{"OWN": "written", "PASSED": "project", "BOTH": "shell", "A": "2", "B": "1-written-project", "RAW": "\"a$b\""}`, string(services["web"].Definition["environment"]))
	require.JSONEq(t, `{"own": "written", "other": "file", "io.corebox.egress": "no-metadata"}`, string(services["web"].Definition["labels"]))
	for want, files := range map[string]map[string]string{
		"web.env: no such file":                {},
		"web.env: the value of A is not UTF-8": {"web.env": "A=caf\xe9"},
	} {
		files["compose.yaml"] = "services: {web: {image: a, env_file: web.env}}"
		_, _, err := read(t, files)
		require.ErrorContains(t, err, want)
	}
}

func TestAMistakeInTheSettingsGetsTheRightSpelling(t *testing.T) {
	web := func(keys string) string { return "services: {web: {image: a, " + keys + "}}\n" }
	for text, want := range map[string]string{
		web("") + "x-corebox.context: staging":                          "compose.yaml:2: x-corebox.context would be ignored; nest the keys, as in 'x-corebox: {context: ...}'",
		web("") + "x-corebox.selector: &unused a=b":                     "'x-corebox: {selector: ...}'",
		web("x-corebox.backup.keep.daily: 7"):                           "'x-corebox: {backup: {keep: {daily: ...}}}'",
		"services: {x-ray: {image: a, x-corebox.https: a}}":             "x-corebox.https would be ignored",
		"# nothing\n---\n":                                              "cannot read the Compose project",
		web("X-Corebx.https: a"):                                        "'x-corebox: {https: ...}'",
		web("x-corebox/https: a"):                                       "'x-corebox: {https: ...}'",
		web("x-corebox-auto-update: daily"):                             "'x-corebox: {auto-update: ...}'",
		web("x-corebox_backup: {}"):                                     "'x-corebox: {backup: ...}'",
		"x-a: &a {x-corebox.https: a}\n" + web("<<: [*a]"):              "compose.yaml:1: x-corebox.https would be ignored",
		web("deploy: {x-corebox.standby: true}"):                        "services.web.deploy.x-corebox.standby would be ignored here",
		web("labels: {x-corebox.https: a}"):                             "services.web.labels.x-corebox.https would be ignored here",
		web("labels: [x-corebox.https=a]"):                              "services.web.labels.x-corebox.https would be ignored here",
		web("") + "volumes: {data: {x-corebox.backup: {}}}":             "volumes.data.x-corebox.backup would be ignored here",
		web("extends: {file: base.yaml, service: base}"):                "base.yaml:2: services.base.deploy.x-corebox would be ignored here",
		"include: [middle.yaml]":                                        "base.yaml:1: x-corebox would be ignored here",
		web("x-corebox: {backup.repository: /nas}"):                     "'backup: {repository: ...}'",
		web("x-corebox: {backup: {keep.daily: 7}}"):                     "'keep: {daily: ...}'",
		web("x-corebox: {backup: {keep: 7}}"):                           "keep takes a number for each period, such as {daily: 7",
		web("x-corebox: {backup: {environment: [A=b]}}"):                "environment takes a mapping such as {NAME: VALUE}",
		web("\n x-corebox: {standby: true},\n x-corebox: {ttl: 6s}"):    "compose.yaml:3: x-corebox is also in line 2, and YAML allows a key only once; keep one x-corebox",
		"x-corebox.backup: &b {standby: true}\n" + web("x-corebox: *b"): "<nil>",
		"x-corebox-notes: text\n" + web("x-other.https: a"):             "<nil>",
	} {
		_, _, err := read(t, map[string]string{
			"compose.yaml": text, "middle.yaml": "include: [base.yaml]",
			"base.yaml": "x-corebox: {}\nservices: {base: {image: a, deploy: {x-corebox: {}}}}",
		})
		require.Contains(t, fmt.Sprint(err), want, text)
	}
}

func TestASyntaxErrorFromPastingNamesItsCause(t *testing.T) {
	for text, want := range map[string]string{
		"services:\n\tweb: {image: a}":         "line 2 is indented with a tab",
		"name:\u00a0shop\nservices: {}":        "line 1 has a no-break",
		"```yaml\nservices: {web: {image: a}}": "line 1 is a code fence",
	} {
		inProject(t, map[string]string{"compose.yaml": text})
		request := project.LoadRequest{Files: []string{"compose.yaml"}}
		_, err := testReader(t, request).identify(t.Context())
		require.ErrorContains(t, err, want)
		_, err = testReader(t, request).read(t.Context())
		require.ErrorContains(t, err, want)
	}
}

// A command such as `appctl rm` reads no more than this, and would go to the current context.
func TestADottedContextIdentifiesNoProject(t *testing.T) {
	inProject(t, map[string]string{"compose.yaml": "x-corebox.context: staging\nservices: {web: {image: a}}"})
	_, err := testReader(t, project.LoadRequest{}).identify(t.Context())
	require.ErrorContains(t, err, "x-corebox.context would be ignored")
}

func TestAListThatAnOverrideFileAddsToIsNamed(t *testing.T) {
	const production = `services: {web: {image: a, x-corebox: {https: ["shop.test:80"], private-ports: [1], backup: {repository: /nas, password: a, dump: [a], restore: [b]}}}}`
	for settings, want := range map[string]string{
		`https: ["staging.test:80"]`:                 "staging.yaml:1 adds to an earlier x-corebox.https, which gives [shop.test:80 staging.test:80]; to replace the list, write 'https: !override [...]'",
		`private-ports: [2]`:                         "x-corebox.private-ports, which gives [1 2]",
		`backup: {dump: [canary]}`:                   "x-corebox.backup.dump, which gives one command of both",
		`https: "staging.test:80"`:                   "write !override before the later one",
		`https: !override "staging.test:80"`:         "",
		`https: !override ["staging.test:80"]`:       "",
		`https: ["shop.test:80", "staging.test:80"]`: "",
	} {
		inProject(t, map[string]string{"compose.yaml": production, "staging.yaml": "services: {web: {x-corebox: {" + settings + "}}}"})
		r := testReader(t, project.LoadRequest{Files: []string{"compose.yaml", "staging.yaml"}})
		loaded, err := r.read(t.Context())
		said := fmt.Sprint(r.warnings, err)
		require.Contains(t, said, want)
		if want == "" {
			require.NotContains(t, said, "!override")
			require.Len(t, loaded.Services[0].Routes, strings.Count(settings, ":80"))
		}
	}
}

func TestAScheduleIsStoredAsEarlierReleasesReadIt(t *testing.T) {
	services, _, err := read(t, map[string]string{"compose.yaml": `
services:
  db: {image: a, x-corebox: {backup: {repository: /nas, password: a, schedule: 0 3 * * mon-sun}}}
  job: {image: a, x-corebox: {schedule: 0 3 * * SAT-SUN}}`})
	require.NoError(t, err)
	require.Equal(t, "0 3 * * mon-7", services["db"].Tasks().Backup.Schedule)
	require.Equal(t, "0 3 * * SAT-7", services["job"].Tasks().Job.Schedule)
}
