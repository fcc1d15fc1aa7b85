package main

import (
	"bytes"
	"errors"
	"fmt"
	"go/version"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"

	"golang.org/x/mod/modfile"
	"golang.org/x/mod/module"
	"golang.org/x/mod/semver"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/base/lists"
)

// goUpdates are the Go code that a build has beyond its commit.
type goUpdates struct {
	toolchain string            // such as go1.26.9
	modules   map[string]string // the least version, by path
}

func parseUpdates(toolchain string, list []string) goUpdates {
	u := goUpdates{toolchain: toolchain, modules: map[string]string{}}
	for _, update := range list {
		path, least, _ := strings.Cut(update, "@")
		u.modules[path] = least
	}
	return u
}

func isModuleUpdate(text string) bool {
	path, least, _ := strings.Cut(text, "@")
	return module.Check(path, least) == nil
}

// list returns each module as PATH@VERSION.
func (u goUpdates) list() []string {
	return lists.Map(slices.Sorted(maps.Keys(u.modules)), func(path string) string { return path + "@" + u.modules[path] })
}

func (u goUpdates) String() string {
	return strings.Join(append(strings.Fields(u.toolchain), u.list()...), ", ")
}

// each returns the toolchain and every module as an update of its own.
func (u goUpdates) each() []goUpdates {
	all := []goUpdates{{toolchain: u.toolchain}}
	for _, update := range u.list() {
		all = append(all, parseUpdates("", []string{update}))
	}
	return all
}

func (u goUpdates) equal(other goUpdates) bool { return u.String() == other.String() }

// with returns the higher version of each. A toolchain counts only if it is a patch release of u's.
func (u goUpdates) with(other goUpdates) goUpdates {
	merged := parseUpdates(u.toolchain, u.list())
	if version.Lang(other.toolchain) == version.Lang(u.toolchain) && version.Compare(other.toolchain, u.toolchain) > 0 {
		merged.toolchain = other.toolchain
	}
	for path, least := range other.modules {
		if semver.Compare(least, merged.modules[path]) > 0 {
			merged.modules[path] = least
		}
	}
	return merged
}

// beyondCheckout drops the modules that go.mod has caught up with, or no longer needs.
func (u goUpdates) beyondCheckout() (goUpdates, error) {
	if len(u.modules) == 0 {
		return u, nil
	}
	required, err := readRequirements()
	if err != nil {
		return u, err
	}
	needed := parseUpdates(u.toolchain, nil)
	for path, pinned := range required.modules {
		if least := u.modules[path]; semver.Compare(least, pinned) > 0 {
			needed.modules[path] = least
		}
	}
	return needed, nil
}

// readRequirements returns the modules of go.mod.
func readRequirements() (goUpdates, error) {
	all := parseUpdates("", nil)
	text, err := os.ReadFile("go.mod")
	if err != nil {
		return all, err
	}
	file, err := modfile.ParseLax("go.mod", text, nil)
	if err != nil {
		return all, err
	}
	for _, required := range file.Require {
		all.modules[required.Mod.Path] = required.Mod.Version
	}
	return all, nil
}

// borrowedMark is in go.mod from BEFORE the job changes it or go.sum, so that the next run can tell
// what a killed one has left from its owner's changes.
const borrowedMark = "\n// 'make publish' has changed this file and go.sum for one run, and restores both from git.\n"

// takeUpdates makes later commands build with these updates, and no others.
func (r *run) takeUpdates(u goUpdates) error {
	r.toolchain = u.toolchain
	if err := r.restoreModules(); err != nil || len(u.modules) == 0 {
		return err
	}
	text, err := os.ReadFile("go.mod")
	if err != nil {
		return err
	}
	if err := atomicfile.Write("go.mod", append(text, borrowedMark...), 0o644); err != nil {
		return err
	}
	return r.updateModules(".", u.list())
}

// updateModules gives the same go.mod whenever it is repeated on the same commit.
func (r *run) updateModules(dir string, list []string) error {
	if len(list) == 0 {
		return nil
	}
	r.terminal.Logf("updating %s", strings.Join(list, ", "))
	args := []string{"-C", dir, "mod", "edit"}
	for _, update := range list {
		args = append(args, "-require="+update)
	}
	if err := r.command("go", args...); err != nil {
		return err
	}
	return r.command("go", "-C", dir, "mod", "tidy")
}

// restoreModules also works after an interrupt, which has ended the context of other commands.
func (r *run) restoreModules() error {
	text, err := os.ReadFile("go.mod")
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if !bytes.Contains(text, []byte(borrowedMark)) {
		return nil
	}
	for _, name := range []string{"go.sum", "go.mod"} { // the mark goes last
		original, err := r.originalOf(name)
		if err == nil {
			err = atomicfile.Write(name, original, 0o644)
		}
		if err != nil {
			return fmt.Errorf("cannot restore %s: %w", name, err)
		}
	}
	return nil
}

// originalOf returns go.mod or go.sum as it was before the run.
func (r *run) originalOf(name string) ([]byte, error) {
	if r.moduleFiles != nil {
		return r.moduleFiles[name], nil
	}
	return exec.Command("git", "show", "HEAD:./"+name).Output()
}
