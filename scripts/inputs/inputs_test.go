package main

import (
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"
	"github.com/stretchr/testify/require"
)

const all = "lint one program three two"

var commands = map[string]string{
	"one":     "go test ./scripts/vm -run '^TestOne$'",
	"two":     "go test ./scripts/vm -run '^TestTwo$/^part$'",
	"three":   "go test ./scripts/vm -run '^(TestThree|TestFour)$' # docs/table.md",
	"program": "go run ./scripts/program",
	"lint":    "go vet ./...",
}

func TestWhatAnEditVoids(t *testing.T) {
	archive, err := txtar.ParseFile("testdata/checkout.txt")
	require.NoError(t, err)
	files := map[string]file{}
	for _, f := range archive.Files {
		files[f.Name] = newFile(string(f.Data), 0)
	}
	before := newCheckout(files)
	for _, edit := range []struct{ file, old, new, voids string }{
		// The product.
		{"main.go", "", "", all},
		{"pkg/used/used.go", "", "", all},
		{"pkg/used/new.go", "", "package used", all},
		{"pkg/used/embedded.txt", "", "", all},
		{"pkg/replaced/replaced.go", "", "", all},
		{"scripts/internal/builder/builder.go", "", "", all},
		{"rootfs/usr/share/README.md", "", "", all},
		{"scripts/tool", "", "", all},
		{"go.sum", "", "", all},
		{"of-an-unknown-kind", "", "", all},
		// What no step but lint reads.
		{"pkg/used/used_test.go", "", "", "lint"},
		{"pkg/used/testdata/other", "", "", "lint"},
		{"pkg/unused/unused.go", "", "", "lint"},
		{"scripts/test", "", "", "lint"},
		{"scripts/mutate/guards.txt", "", "", "lint"},
		{"README.md", "", "```\n```", "lint"},
		// The manual.
		{"docs/recipe.md", "Prose", "Words", "lint"},
		{"docs/recipe.md", "echo", "printf", "lint two"},
		{"docs/recipe.md", "Heading", "Title", "lint two"},
		{"docs/table.md", "", "", "lint three"},
		// Declarations.
		{"scripts/vm/a_test.go", "first", "changed", "lint one"},
		{"scripts/vm/a_test.go", "", "func TestNew() {}", "lint"},
		{"scripts/vm/a_test.go", `import "os"`, `import os "syscall"`, "lint one"},
		{"scripts/vm/a_test.go", `import "os"`, `import "os"; import _ "embed"`, "lint one three two"},
		{"scripts/vm/helpers_test.go", "rand/v2", "rand/v3", "lint one three two"},
		{"scripts/vm/new_test.go", "", `package vm; import "math/rand/v2"; func TestNew() { rand.Int() }`, "lint"},
		{"scripts/vm/a_test.go", "go:build full", "go:build soak", "lint one three two"},
		{"scripts/vm/a_test.go", "child", "changed", "lint three"},
		{"scripts/vm/helpers_test.go", "shared", "changed", "lint one two"},
		{"scripts/vm/helpers_test.go", "called", "changed", "lint two"},
		{"scripts/vm/helpers_test.go", "implicit", "changed", "lint one two"},
		{"scripts/vm/helpers_test.go", "unreached", "changed", "lint"},
		{"scripts/vm/helpers_test.go", "zero = iota", "minus = iota; zero", "lint three"},
		{"scripts/vm/helpers_test.go", "initial", "changed", "lint one three two"},
		{"scripts/vm/helpers_test.go", "main", "changed", "lint one three two"},
		{"scripts/vm/helpers_test.go", "", "func init() {}", "lint one three two"},
		{"scripts/vm/helpers_test.go", "", "func {", "lint one three two"},
		// What the package imports, has and names.
		{"scripts/lab/lab.go", "", "", "lint one program three two"},
		{"scripts/lab/lab_test.go", "", "", "lint"},
		{"scripts/vm/testdata/new", "", "", "lint one three two"},
		{"pkg/used/testdata/sample-1", "", "", "lint one"},
		{"scripts/program/main.go", "", "", "lint program two"},
		{"scripts/scripted/main.go", "", "", "lint one"},
		{"scripts/scripted/main_test.go", "", "func TestNew() {}", "lint one"},
		{"scripts/made/main.go", "", "", "lint three"},
	} {
		text := files[edit.file].text + edit.new + "\n"
		if edit.old != "" {
			require.Contains(t, files[edit.file].text, edit.old)
			text = strings.Replace(files[edit.file].text, edit.old, edit.new, 1)
		}
		edited := maps.Clone(files)
		edited[edit.file] = newFile(text, 0)
		after := newCheckout(edited)
		voided := slices.DeleteFunc(slices.Sorted(maps.Keys(commands)), func(name string) bool {
			return before.inputsOf(commands[name]).key() == after.inputsOf(commands[name]).key()
		})
		require.Equal(t, edit.voids, strings.Join(voided, " "), "%+v", edit)
	}
	require.NotEqual(t, before.inputsOf(commands["one"]).key(), before.inputsOf(commands["one"]+" -short").key())
}

func TestKeysFollowWhatGitKeeps(t *testing.T) {
	t.Chdir(t.TempDir())
	previous := ""
	for _, c := range []struct {
		command string
		changes bool
	}{
		{"git init -q; echo build >.gitignore; echo a >file", true},
		{"git add .; touch build; chmod g+w file; touch -d 2001-01-01 file", false},
		{"chmod +x file", true},
		{"mv file renamed", true},
		{"git add -A", false},
		{"ln -s nowhere link", true},
		{"ln -sf elsewhere link", true},
		{"mkdir docs; echo a >docs/other.txt", true},
		{"echo b >docs/other.txt", true},
		{"echo a >docs/test-passes.txt", true},
		{"echo b >docs/test-passes.txt", false},
		{"rm docs/test-passes.txt", true},
	} {
		cmd := exec.Command("sh", "-ec", c.command)
		cmd.Env = []string{"PATH=" + os.Getenv("PATH")}
		require.NoError(t, cmd.Run(), c.command)
		files, err := readCheckout()
		require.NoError(t, err)
		key := newCheckout(files).inputsOf(commands["lint"]).key()
		require.Equal(t, c.changes, key != previous, c.command)
		previous = key
	}
}
