//go:build full

package quadlet_test

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/box/quadlet"
)

// podmanProgram stands in the commands of podman's generator, which tells them from a file's own.
const podmanProgram = "/generated/podman"

// podmanDir has the files of Debian's package.
var podmanDir = sync.OnceValues(func() (string, error) {
	cmd := exec.Command("go", "run", "./scripts/peers", "podman")
	cmd.Dir, cmd.Stderr = "../../..", os.Stderr
	out, err := cmd.Output()
	return strings.TrimSpace(string(out)), err
})

func ofPodman(t *testing.T, name string) string {
	dir, err := podmanDir()
	require.NoError(t, err)
	return filepath.Join(dir, name)
}

// files are the texts of Quadlet files and drop-ins, by their paths in a unit directory.
type files map[string]string

func (f files) String() (text string) {
	for _, name := range slices.Sorted(maps.Keys(f)) {
		text += fmt.Sprintf("-- %s --\n%s\n", name, f[name])
	}
	return text
}

// A verdict is about files that have no difference without a name.
type verdict struct {
	named    map[string]bool // the files with an error or a warning
	refused  map[string]bool // those with an error
	compared map[string]bool // those whose service is podman's, once the named lines are gone
}

// judge fails the test unless our services are podman's, but for the lines that our messages name.
// It removes those lines and compares again, so that a warning excuses nothing else.
func judge(t *testing.T, given files) verdict {
	t.Helper()
	v, current := verdict{map[string]bool{}, map[string]bool{}, map[string]bool{}}, maps.Clone(given)
	dir := t.TempDir()
	for isFirst := true; ; isFirst = false {
		write(t, dir+"/in", current)
		services, warnings, failures := generate(dir + "/in")
		theirs, log := runPodman(t, dir)
		messages := slices.Concat(failures, warnings)
		if len(messages) == 0 {
			differences := compare(services, theirs)
			require.Empty(t, differences, "given:\n%s\nwithout the named lines:\n%s\npodman says:\n%s", given, current, log)
			for _, s := range services {
				v.compared[strings.TrimPrefix(s.Source, dir+"/in/")] = true
			}
			return v
		}
		before := maps.Clone(current)
		for i, message := range messages {
			file, part, number := locate(t, dir+"/in/", message)
			if isFirst {
				v.named[file], v.refused[file] = true, v.refused[file] || i < len(failures)
			}
			if number > 0 {
				removeLine(current, before[part], part, number)
				continue
			}
			isRefusedByBoth := !slices.ContainsFunc(theirs, func(s quadlet.Service) bool { return s.Source == dir+"/in/"+file })
			require.True(t, isRefusedByBoth || slices.Contains(quadlet.Unsupported, filepath.Ext(file)), "no line in %q for\n%s", message, before)
			delete(current, file)
		}
		require.NotEqual(t, before, current, "the messages name empty lines: %q", messages)
	}
}

func write(t *testing.T, dir string, f files) {
	require.NoError(t, os.RemoveAll(dir))
	for name, text := range f {
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
	}
}

type hostTree struct{}

func (hostTree) ReadDir(name string) ([]fs.DirEntry, error) { return os.ReadDir(name) }
func (hostTree) ReadFile(name string) ([]byte, error)       { return os.ReadFile(name) }

func generate(dir string) (services []quadlet.Service, warnings, failures []string) {
	found, warnings, readErr := quadlet.Read(hostTree{}, []string{dir})
	services, err := quadlet.Convert(found)
	for _, s := range services {
		warnings = append(warnings, s.Warnings...)
	}
	if err := errors.Join(readErr, err); err != nil {
		for line := range strings.Lines(err.Error()) {
			if strings.Contains(line, dir) { // the others continue a value
				failures = append(failures, line)
			}
		}
	}
	return services, warnings, failures
}

func runPodman(t *testing.T, dir string) (services []quadlet.Service, log string) {
	out := dir + "/out"
	require.NoError(t, os.RemoveAll(out))
	cmd := exec.Command(ofPodman(t, "usr/libexec/podman/quadlet"), "-no-kmsg-log", out)
	cmd.Env = []string{"QUADLET_UNIT_DIRS=" + dir + "/in", "PODMAN=" + podmanProgram}
	text, err := cmd.CombinedOutput()
	if _, hasRefused := errors.AsType[*exec.ExitError](err); !hasRefused {
		require.NoError(t, err)
	}
	links := map[string][]string{}
	for _, pattern := range []string{"*/*", "*"} {
		names, _ := filepath.Glob(out + "/" + pattern) // the pattern is valid
		for _, name := range names {
			if target, err := os.Readlink(name); err == nil {
				links[filepath.Base(target)] = append(links[filepath.Base(target)], strings.TrimPrefix(name, out+"/"))
			} else if unit, err := os.ReadFile(name); err == nil {
				source := lastOf(readUnit(string(unit))["Unit.SourcePath"])
				services = append(services, quadlet.Service{Name: filepath.Base(name), Text: string(unit), Source: source})
			}
		}
	}
	for i, s := range services {
		services[i].Links = links[s.Name]
	}
	return services, string(text)
}

func compare(ours, theirs []quadlet.Service) (differences []string) {
	for _, s := range theirs {
		i := slices.IndexFunc(ours, func(our quadlet.Service) bool { return our.Name == s.Name })
		if i < 0 {
			differences = append(differences, "only podman has "+s.Name)
			continue
		}
		our, their := meaningOf(ours[i].Text, ours[i].Links, false), meaningOf(s.Text, s.Links, true)
		allowances(our, their)
		both := maps.Clone(our)
		maps.Copy(both, their)
		for fact := range both {
			if !slices.Equal(our[fact], their[fact]) {
				differences = append(differences, fmt.Sprintf("%s, %s: ours %q, podman's %q", s.Name, fact, our[fact], their[fact]))
			}
		}
	}
	if len(ours) > len(theirs) {
		differences = append(differences, "podman refuses a file")
	}
	return differences
}

// locate returns the file that a message is about, the file or drop-in that has the line, and its number or 0.
func locate(t *testing.T, dir, message string) (file, part string, number int) {
	in := regexp.QuoteMeta(dir)
	found := regexp.MustCompile(in + `([^:]+):(?:(\d+):| (?:` + in + `([^,]+), )?line (\d+):)?`).FindStringSubmatch(message)
	require.NotNil(t, found, "the message names no file: %s", message)
	file, part = found[1], found[1]
	if found[3] != "" {
		part = found[3]
	}
	number, _ = strconv.Atoi(found[2] + found[4])
	return file, part, number
}

// removeLine empties a line and those that continue it, so that the others keep their numbers.
func removeLine(f files, original, name string, number int) {
	text, exists := f[name]
	if !exists {
		return
	}
	rows, originals := strings.Split(text, "\n"), strings.Split(original, "\n")
	afterEmptyRow := false
	for i := number - 1; i < len(rows); i++ {
		row := strings.TrimSpace(originals[i])
		if row == "" || strings.ContainsAny(row[:1], "#;") {
			afterEmptyRow = afterEmptyRow || row == ""
			continue
		}
		if afterEmptyRow && strings.HasPrefix(originals[i], row) {
			break
		}
		rows[i], afterEmptyRow = "", false
		if !strings.HasSuffix(row, `\`) {
			break
		}
	}
	f[name] = strings.Join(rows, "\n")
}
