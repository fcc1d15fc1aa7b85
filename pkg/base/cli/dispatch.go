package cli

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// A Table holds applets sorted by name.
type Table []Applet

// Find returns the applet with exactly this name.
func (t Table) Find(name string) (Applet, bool) {
	i, ok := slices.BinarySearchFunc(t, name, func(a Applet, name string) int {
		return strings.Compare(a.Name, name)
	})
	if !ok {
		return Applet{}, false
	}
	return t[i], true
}

// Called splits a process's arguments into the name it was called by and the rest.
// A login shell's name begins with a dash, which is dropped. "corebox ls -l" is a call
// of ls.
func Called(argv []string) (name string, args []string) {
	if len(argv) == 0 {
		return "corebox", nil
	}
	name, args = filepath.Base(strings.TrimPrefix(argv[0], "-")), argv[1:]
	if name == "corebox" && len(args) > 0 && !strings.HasPrefix(args[0], "-") {
		name, args = filepath.Base(args[0]), args[1:]
	}
	return name, args
}

// Take does the work of the process and ends it, if the table has the applet that it was called
// as. An init function calls it, so that what comes later is not initialised first.
func (t Table) Take() {
	if os.Getenv("_LIBCONTAINER_INITPIPE") != "" {
		return // this is the first process of a container, whatever it is called: see pkg/box/runtime
	}
	name, args := Called(os.Args)
	if applet, ok := t.Find(name); ok {
		os.Exit(applet.Run(name, args))
	}
}

// TakeUnlocked is Take in a goroutine of its own. The one that initialises packages is locked to its thread, which
// would slow an applet that waits for other goroutines.
func (t Table) TakeUnlocked() {
	declined := make(chan struct{})
	go func() {
		t.Take()
		close(declined)
	}()
	<-declined
}

// FollowLinks looks for an applet along the chain of symlinks that a program was called
// through: with "list -> ls -> corebox", list is ls. path is argv[0].
func (t Table) FollowLinks(path string) (Applet, bool) {
	if !strings.Contains(path, "/") {
		for _, dir := range filepath.SplitList(os.Getenv("PATH")) {
			if _, err := os.Lstat(filepath.Join(dir, path)); err == nil {
				path = filepath.Join(dir, path)
				break
			}
		}
	}
	for range 40 { // as many links as the kernel follows
		target, err := os.Readlink(path)
		if err != nil {
			return Applet{}, false
		}
		if !filepath.IsAbs(target) {
			target = filepath.Join(filepath.Dir(path), target)
		}
		if a, ok := t.Find(filepath.Base(target)); ok && a.Name != "corebox" {
			return a, true
		}
		path = target
	}
	return Applet{}, false
}
