// Package lab builds versions of corebox, publishes them with the real updatectl, and boots
// a VM that follows them. `make demo-update` and the update tests in rootfs use it.
package lab

import (
	"context"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/arch"
	"github.com/corebox-os/corebox/scripts/vm"
)

// T is the part of testing.T that a lab needs. Fatalf does not return.
type T interface {
	Name() string
	Context() context.Context
	TempDir() string
	Cleanup(func())
	Helper()
	Logf(format string, args ...any)
	Fatalf(format string, args ...any)
}

// A Lab is a repository on loopback.
type Lab struct {
	Arch       arch.Arch // of the images and the node; x86-64 unless it is changed
	Accel      string    // for vm.Config
	Production bool      // build production images instead of development ones
	Extensions string    // the image builder's -extensions, if not empty
	Lock       string    // its -lock, if not empty

	t        T
	checkout string
	dir      string
	server   *httptest.Server

	rotations int // of the boot keys
}

// New creates the repository. checkout is the top of the source tree, after `make disk`.
func New(t T, checkout string) *Lab {
	l := &Lab{Arch: arch.AMD64, t: t, dir: t.TempDir()}
	var err error
	l.checkout, err = filepath.Abs(checkout)
	l.check(err)
	l.Release("init")
	l.server = httptest.NewServer(http.FileServer(http.Dir(filepath.Join(l.dir, "repository"))))
	t.Cleanup(func() {
		l.server.CloseClientConnections()
		l.server.Close()
	})
	return l
}

func (l *Lab) check(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatalf("%v", err)
	}
}

// Command runs a program in the checkout and returns its standard output.
func (l *Lab) Command(program string, args ...string) string {
	l.t.Helper()
	var messages strings.Builder
	cmd := exec.CommandContext(l.t.Context(), program, args...)
	cmd.Dir, cmd.Stderr = l.checkout, &messages
	cmd.Env = append(cmd.Environ(), "COREBOX_RELEASE_REPO="+l.dir+"/repository", "COREBOX_RELEASE_KEYS="+l.dir+"/keys", "COREBOX_RELEASE_PASSPHRASE=throwaway keys",
		"COREBOX_RELEASE_ALLOW_DEVELOPMENT=true")
	output, err := cmd.Output()
	if err != nil {
		l.t.Fatalf("%s %s: %v\n%s%s", program, strings.Join(args, " "), err, output, &messages)
	}
	return strings.TrimSpace(string(output))
}

// Release runs `updatectl release`.
func (l *Lab) Release(args ...string) string {
	l.t.Helper()
	return l.Command("build/corebox", slices.Concat([]string{"updatectl", "release"}, args)...)
}

// Root is the path of the trusted root.
func (l *Lab) Root() string { return filepath.Join(l.dir, "repository/root.json") }

// Files go over the root of a version, by path.
type Files map[string]string

// build returns the output directory of a version that follows this repository.
func (l *Lab) build(version, formats string, files Files) string {
	l.t.Helper()
	flags := []string{"-arch", string(l.Arch)}
	if l.Extensions != "" {
		flags = append(flags, "-extensions", l.Extensions)
	}
	if l.Lock != "" {
		flags = append(flags, "-lock", l.Lock)
	}
	return l.buildFrom(l.checkout, version, formats, files, flags...)
}

// buildFrom runs the image builder of a source tree.
func (l *Lab) buildFrom(tree, version, formats string, files Files, flags ...string) string {
	l.t.Helper()
	over, out := l.t.TempDir(), l.t.TempDir()
	for _, set := range []Files{{"usr/lib/corebox/update.conf.d/10-lab.conf": "CHECK_INTERVAL=10s\nREBOOT_DELAY=2s\n"}, files} {
		for name, text := range set {
			l.check(os.MkdirAll(filepath.Dir(filepath.Join(over, name)), 0o755))
			l.check(os.WriteFile(filepath.Join(over, name), []byte(text), 0o644))
		}
	}
	builder := []string{
		"-C", tree, "run", "./scripts/image", "-dev=" + strconv.FormatBool(!l.Production), "-out", out, "-version", version, "-over", over,
		"-formats", formats, "-update-url", "http://" + vm.HostAddress, "-update-root", l.Root(),
	}
	l.Command("go", append(builder, flags...)...)
	return out
}

// Disk publishes a version and returns the disk image that has it installed.
func (l *Lab) Disk(version string) string {
	l.t.Helper()
	out := l.build(version, "raw", nil)
	l.Release("add", "--channel", "stable", filepath.Join(out, "slot"))
	return filepath.Join(out, "corebox.raw")
}

// ReleasedDisk is Disk for an earlier release, which is built and published by its own programs.
func (l *Lab) ReleasedDisk(version string) string {
	l.t.Helper()
	built := l.Command("scripts/released", "disk", version)
	out := l.buildFrom(filepath.Dir(built), version, "raw", nil)
	l.Command(filepath.Join(built, "corebox"), "updatectl", "release", "add", "--channel", "stable", filepath.Join(out, "slot"))
	return filepath.Join(out, "corebox.raw")
}

// Add builds a version and adds it to the repository, on no channel, with a delta from
// another version unless that is "".
func (l *Lab) Add(version, from string, files Files) string {
	l.t.Helper()
	out := l.build(version, "", files)
	args := []string{"add", "--deltas", "0", filepath.Join(out, "slot")}
	if from != "" {
		args = append(args, "--from", from)
	}
	report := l.Release(args...)
	l.check(os.RemoveAll(out))
	return report
}

// Promote offers a version to the nodes.
func (l *Lab) Promote(version string) {
	l.t.Helper()
	l.Release("promote", version, "stable")
}

// Breaking returns the files of a release in which a service cannot start. Its health gate
// gives up soon after the boot has finished, instead of after minutes.
func Breaking(service string) Files {
	const units = "usr/lib/systemd/system/"
	return Files{
		units + service + ".d/broken.conf":                "[Service]\nExecStart=\nExecStart=/usr/bin/false\nRestart=no\n",
		units + "corebox-health.service.d/impatient.conf": "[Unit]\nAfter=multi-user.target\n[Service]\nExecStart=\nExecStart=/usr/bin/updatectl boot gate --timeout 10s\n",
	}
}
