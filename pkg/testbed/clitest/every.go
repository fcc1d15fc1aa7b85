package clitest

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/base/cli"
)

// EveryApplet holds what all applets of a table have in common: the table is sorted,
// --help shows a usage line and an example, --version the version, and a script in some
// testdata folder calls the applet.
func EveryApplet(t *testing.T, applets string, table cli.Table) {
	if !slices.IsSortedFunc(table, func(a, b cli.Applet) int { return strings.Compare(a.Name, b.Name) }) {
		t.Error("the table is not sorted by name")
	}
	files, err := filepath.Glob(filepath.Join(applets, "*/*/testdata/*.txt*"))
	if err != nil {
		t.Fatal(err)
	}
	var scripts []byte
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		scripts = append(scripts, text...)
	}
	for _, a := range table {
		t.Run(a.Name, func(t *testing.T) {
			help, err := exec.Command(a.Name, "--help").CombinedOutput()
			if err != nil || !strings.HasPrefix(string(help), "Usage: "+a.Name) || !strings.Contains(string(help), "\nExample") {
				t.Errorf("%s --help: %v\n%s", a.Name, err, help)
			}
			version, err := exec.Command(a.Name, "--version").CombinedOutput()
			prefix := a.Name + " (corebox) "
			if a.Name == "docker" { // installers parse Docker's form
				prefix = "Docker version "
			}
			if err != nil || !strings.HasPrefix(string(version), prefix) {
				t.Errorf("%s --version: %v\n%s", a.Name, err, version)
			}
			if !regexp.MustCompile(`(?m)(^|\W)` + regexp.QuoteMeta(a.Name) + `(\W|$)`).Match(scripts) {
				t.Errorf("no script under applets/*/*/testdata calls %s", a.Name)
			}
		})
	}
}
