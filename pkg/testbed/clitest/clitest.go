// Package clitest runs the contracts of the applets: the scripts in
// applets/<name>/testdata. Only tests import it.
//
//   - *.txtar is a testscript (see the documentation of rogpeppe/go-internal/testscript):
//     the applet's own promises, errors and exit codes among them.
//   - same.txt is run twice, with corebox's tools and with Debian's, and must print the
//     same and end with the same code. It is a txtar too: commands for /bin/sh, a line
//     each, then the files they find.
package clitest

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"
	"github.com/rogpeppe/go-internal/txtar"

	"github.com/corebox-os/corebox/pkg/base/cli"
)

const debianPath = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

// Main is the TestMain of a package with a table: PATH finds the test binary under every
// name of the table first, and it then does what run does with its arguments.
//
// testscript.Main would do the same, but take the scripts' own cp, mkdir and chmod away.
func Main(m *testing.M, table cli.Table, run func(argv []string) int) {
	_, linked := table.FollowLinks(os.Args[0])
	if _, ok := table.Find(filepath.Base(os.Args[0])); ok || linked {
		os.Exit(run(os.Args))
	}
	bin, err := install(table)
	code := 1
	if err != nil {
		fmt.Fprintln(os.Stderr, "cannot put the applets on PATH:", err)
	} else {
		os.Setenv("PATH", bin+":"+os.Getenv("PATH"))
		code = m.Run()
	}
	os.RemoveAll(bin)
	os.Exit(code)
}

// install links the test binary to the names of table, in a new folder beside it.
func install(table cli.Table) (dir string, err error) {
	self, err := os.Executable()
	if err != nil {
		return "", err
	}
	if dir, err = os.MkdirTemp(filepath.Dir(self), "bin"); err != nil {
		return "", err
	}
	for _, a := range table {
		if err := os.Link(self, filepath.Join(dir, a.Name)); err != nil {
			return dir, err
		}
	}
	return dir, os.Chmod(dir, 0o755)
}

// Files returns the files in applets/<name>/testdata that match pattern, for every name
// of the table. applets is the path of that folder.
func Files(t *testing.T, applets string, table cli.Table, pattern string) []string {
	var files []string
	for _, a := range table {
		name, _, _ := strings.Cut(strings.ReplaceAll(a.Name, "-", ""), ".") // docker-init, mkfs.ext4
		dir := filepath.Join(applets, a.Group, name, "testdata")            // not a pattern: there is an applet [
		found, err := fs.Glob(os.DirFS(dir), pattern)
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range found {
			files = append(files, filepath.Join(dir, name))
		}
	}
	slices.Sort(files)
	return slices.Compact(files)
}

// Scripts runs the testscripts. Lines that begin with [root] need to be root.
func Scripts(t *testing.T, files []string) {
	testscript.Run(t, testscript.Params{
		Files:              files,
		RequireUniqueNames: true,
		Setup: func(env *testscript.Env) error {
			env.Setenv("LC_ALL", "C")
			env.Setenv("TZ", "UTC")
			env.Setenv("TERM", "dumb")
			return nil
		},
		Condition: func(name string) (bool, error) {
			if name != "root" {
				return false, fmt.Errorf("unknown condition %s", name)
			}
			return os.Getuid() == 0, nil
		},
	})
}

// compare calls prepare in the goroutine of each file's test.
func compare(t *testing.T, files []string, prepare func(*testing.T)) {
	for _, file := range files {
		archive, err := txtar.ParseFile(file)
		if err != nil {
			t.Fatal(err)
		}
		t.Run(filepath.Base(filepath.Dir(filepath.Dir(file))), func(t *testing.T) {
			t.Parallel()
			prepare(t)
			for command := range strings.Lines(string(archive.Comment)) {
				command = strings.TrimSpace(command)
				if command == "" || strings.HasPrefix(command, "#") {
					continue
				}
				ours := run(t, command, archive, os.Getenv("PATH"))
				theirs := run(t, command, archive, debianPath)
				if ours != theirs {
					t.Errorf("%s\n--- corebox\n%s\n--- Debian\n%s", command, ours, theirs)
				}
			}
		})
	}
}

// run gives what a command printed and how it ended, in a fresh folder that holds the
// archive's files. Messages on standard error are each tool's own business.
func run(t *testing.T, command string, archive *txtar.Archive, path string) string {
	dir := t.TempDir()
	if err := txtar.Write(archive, dir); err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	cmd := exec.Command("/bin/sh", "-c", command)
	cmd.Dir, cmd.Stdout = dir, &out
	cmd.Env = []string{"PATH=" + path, "HOME=" + dir, "LC_ALL=C", "TZ=UTC", "TERM=dumb"}
	if err := cmd.Run(); err != nil {
		out.WriteString("\n" + err.Error())
	}
	return out.String()
}
