// Package roottest gives a test an empty root directory, for code that uses the fixed paths of a
// node. That code then finds only the files and devices that the test has made.
package roottest

import (
	"errors"
	"os"
	"path"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// A Root is the root directory of one goroutine. Its methods take absolute paths, and never reach
// the host's files.
type Root struct {
	Dir string // on the host

	t                 testing.TB
	files             *os.Root
	hostRoot, hostDir *os.File
	devices           int
}

// Enter changes the root directory until the test ends, and needs root. It
// affects ONLY the calling goroutine: subtests and other goroutines still see the host.
func Enter(t testing.TB) *Root {
	t.Helper()
	need.Root(t)
	r := &Root{Dir: t.TempDir(), t: t}
	// On tmpfs, requests to resize or relabel a file system cannot reach one of the host.
	r.must(unix.Mount("tmpfs", r.Dir, "tmpfs", 0, ""))
	t.Cleanup(func() { r.must(unix.Unmount(r.Dir, unix.MNT_DETACH)) })
	r.must(unix.Mount("", r.Dir, "", unix.MS_PRIVATE, ""))
	var err error
	r.files, err = os.OpenRoot(r.Dir)
	r.must(err)
	r.hostRoot, err = os.Open("/")
	r.must(err)
	r.hostDir, err = os.Open(".")
	r.must(err)
	runtime.LockOSThread() // never unlocked, so that no other goroutine gets this thread
	r.must(unix.Unshare(unix.CLONE_FS))
	r.enter()
	t.Cleanup(func() {
		r.leave()
		r.must(errors.Join(r.files.Close(), r.hostRoot.Close(), r.hostDir.Close()))
	})
	return r
}

func (r *Root) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *Root) enter() {
	r.must(unix.Chroot(r.Dir))
	r.must(unix.Chdir("/"))
}

func (r *Root) leave() {
	r.must(r.hostRoot.Chdir())
	r.must(unix.Chroot("."))
	r.must(r.hostDir.Chdir())
}

// OnHost runs do with the host's root directory, for example to start a program.
func (r *Root) OnHost(do func()) {
	r.leave()
	defer r.enter()
	do()
}

func relative(name string) string { return "./" + strings.TrimPrefix(name, "/") }

// Mkdir makes directories with their parents.
func (r *Root) Mkdir(names ...string) {
	r.t.Helper()
	for _, name := range names {
		r.must(r.files.MkdirAll(relative(name), 0o755))
	}
}

// Write makes or replaces a file, with its directories.
func (r *Root) Write(name, text string) {
	r.t.Helper()
	r.Mkdir(path.Dir(name))
	r.must(r.files.WriteFile(relative(name), []byte(text), 0o644))
}

// Sparse makes a file of zeros, which is open until the test ends.
func (r *Root) Sparse(name string, size int64) *os.File {
	r.t.Helper()
	r.Mkdir(path.Dir(name))
	f, err := r.files.Create(relative(name))
	r.must(err)
	r.t.Cleanup(func() { _ = f.Close() })
	r.must(f.Truncate(size))
	return f
}

// Symlink makes a link, with its directories.
func (r *Root) Symlink(target, name string) {
	r.t.Helper()
	r.Mkdir(path.Dir(name))
	r.must(r.files.Symlink(target, relative(name)))
}

// Remove removes files and whole directories, if they exist.
func (r *Root) Remove(names ...string) {
	r.t.Helper()
	for _, name := range names {
		r.must(r.files.RemoveAll(relative(name)))
	}
}

// Read returns the text of a file, or "" if it cannot be read.
func (r *Root) Read(name string) string {
	data, _ := r.files.ReadFile(relative(name))
	return string(data)
}

// Has reports whether a file, a directory or a link exists.
func (r *Root) Has(name string) bool {
	_, err := r.files.Lstat(relative(name))
	return err == nil
}
