// Package need lets a test state its prerequisites. With -short, a test that lacks one is skipped,
// so that anybody can run `go test -short ./...`. Without -short it fails, so that `make test`
// cannot pass by leaving tests out.
//
// It is for the tests of this repository only.
package need

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// Missing ends a test that lacks something, such as "loop devices".
func Missing(t testing.TB, what string) {
	t.Helper()
	if testing.Short() {
		t.Skip("this test needs " + what)
	}
	t.Fatalf("this test needs %s: run `make test`, or skip such tests with `go test -short`", what)
}

// Long skips, with -short, a test that takes seconds, compiles a program or downloads something.
func Long(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("this test takes too long for -short")
	}
}

// LongPackage is Long for all tests of a package. TestMain calls it before its set-up.
func LongPackage() {
	flag.Parse()
	if testing.Short() {
		fmt.Println("the tests of this package take too long for -short")
		os.Exit(0)
	}
}

// Root ends the test unless root runs it.
func Root(t testing.TB) {
	t.Helper()
	if os.Getuid() != 0 {
		Missing(t, "root")
	}
}

// Programs ends the test unless all are on PATH. Their packages belong in scripts/needs.
func Programs(t testing.TB, names ...string) {
	t.Helper()
	for _, name := range names {
		if _, err := exec.LookPath(name); err != nil {
			Missing(t, "the program "+name)
		}
	}
}

// Build returns the absolute path of build/, which `make disk` fills. It skips the test with
// -short, where a build that is present may be older than the source.
func Build(t testing.TB) string {
	t.Helper()
	if testing.Short() {
		Missing(t, "a current build")
	}
	goMod, err := exec.Command("go", "env", "GOMOD").Output()
	if err != nil {
		t.Fatalf("cannot find the repository: %v", err)
	}
	dir := filepath.Join(filepath.Dir(string(goMod)), "build")
	if _, err := os.Stat(filepath.Join(dir, "corebox")); err != nil {
		Missing(t, "what `make disk` builds")
	}
	return dir
}
