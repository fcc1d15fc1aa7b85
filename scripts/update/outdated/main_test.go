//go:build full

package main

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/base/arch"
	"github.com/corebox-os/corebox/scripts/image/debian"
	"github.com/corebox-os/corebox/scripts/internal/debiantest"
)

func write(t *testing.T, dir string, files map[string]string) string {
	for name, text := range files {
		file := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// database has one made-up vulnerability, in a function of the standard library.
func database(t *testing.T, pkg, function string) string {
	const date = "2000-01-01T00:00:00Z"
	return write(t, t.TempDir(), map[string]string{
		"index/db.json":      `{"modified": "` + date + `"}`,
		"index/modules.json": `[{"path": "stdlib", "vulns": [{"id": "GO-2000-0001", "modified": "` + date + `"}]}]`,
		"ID/GO-2000-0001.json": `{"id": "GO-2000-0001", "modified": "` + date + `", "details": "Made up for a test.",
			"database_specific": {"url": "https://example.com"},
			"affected": [{"package": {"name": "stdlib", "ecosystem": "Go"}, "ranges": [{"type": "SEMVER", "events": [{"introduced": "0"}]}],
			"ecosystem_specific": {"imports": [{"path": "` + pkg + `", "symbols": ["` + function + `"]}]}}]}`,
	})
}

func TestGenericAndTrivialFunctionsAreFound(t *testing.T) {
	t.Setenv("GOFLAGS", "-buildvcs=false -trimpath")
	dir := write(t, t.TempDir(), map[string]string{
		"go.mod": "module example.com/node\n\ngo 1.21\n",
		"main.go": `package main; import ("runtime"; "slices"; "sync/atomic")
			func main() { println(runtime.Version(), slices.Index([]int{1}, 1), new(atomic.Pointer[struct{ A []int "tag" }]).Swap(nil)) }`,
	})
	for function, isFound := range map[string]bool{"runtime Version": true, "slices Index": true, "sync/atomic Pointer.Swap": true, "slices Repeat": false} {
		pkg, name, _ := strings.Cut(function, " ")
		var out strings.Builder
		err := check{dir: dir, database: database(t, pkg, name), out: &out}.modules()
		if isFound != strings.Contains(fmt.Sprint(err), "has vulnerable code") || !isFound && err != nil {
			t.Errorf("%s: got %v\n%s", function, err, &out)
		}
	}
}

func TestOutdated(t *testing.T) {
	mirror := debiantest.New(t)
	mirror.Add(debiantest.Updates, "libssl", "3", "")
	mirror.Add(debiantest.Main, "libssl", "2", "")
	dir := write(t, t.TempDir(), map[string]string{
		"go.mod":     "module example.com/node\n\ngo 1.21\n",
		"main.go":    "//go:build tagged\n\npackage main\n\nimport \"strings\"\n\nfunc main() { println(strings.ToUpper(\"a\")) }\n",
		"rootfs/doc": "",
	})
	for _, a := range arch.All() {
		if err := debian.ArchiveIn(t.TempDir(), a).Relock(dir+"/"+debian.LockFile(a), "", []string{"libssl", "systemd"}, io.Discard); err != nil {
			t.Fatal(err)
		}
	}
	expect := func(db string, passes bool, pattern string) {
		t.Helper()
		var out strings.Builder
		err := check{dir: dir, tags: "tagged", database: db, out: &out}.run()
		if got := fmt.Sprint(out.String(), err); (err == nil) != passes || !regexp.MustCompile("(?s)"+pattern).MatchString(got) {
			t.Errorf("got %s\nwant %s", got, pattern)
		}
	}
	harmless, harmful := database(t, "strings", "ToTitle"), database(t, "strings", "ToUpper")
	expect(harmless, true, "All 2 packages are current.*No vulnerabilities found")
	expect(harmful, false, "GO-2000-0001.*has vulnerable code")
	expect(t.TempDir(), false, "cannot use .* as the vulnerability database")

	mirror.Clear(debiantest.Updates)
	expect(harmless, false, "the mirror may be out of date")
	mirror.Add(debiantest.Security, "libssl", "4", "")
	expect(harmless, false, `libssl 3 -> 4 \(security\).*behind Debian in 1 of 2 packages for x86-64.*in 1 of 2 packages for arm64`)
	mirror.SecurityDown.Store(true)
	expect(harmful, false, "GO-2000-0001.*cannot read Debian's security archive")
}
