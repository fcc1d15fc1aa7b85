// Command refresh is `make refresh`: it turns Debian's current packages into a signed release
// that has booted and updated a node in QEMU. It publishes nothing unless every step succeeds,
// and nothing if no component has changed. docs/releases.md describes its settings.
package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/erofs/go-erofs"

	"github.com/corebox-os/corebox/pkg/arch"
	"github.com/corebox-os/corebox/pkg/update/manifest"
	"github.com/corebox-os/corebox/pkg/update/release"
	"github.com/corebox-os/corebox/scripts/update/lab"
)

const (
	workDir     = "build/refresh"
	newDir      = workDir + "/new"
	previousDir = workDir + "/previous"
)

// options are the variables of the make target.
type options struct {
	repository            string
	channel, waves        string
	version               string // "" for the next one, if anything has changed
	arch                  arch.Arch
	flavor, extra         string
	updateURL, updateRoot string
}

// A refresh is one run.
type refresh struct {
	options
	plan
	terminal *lab.Terminal
}

func main() {
	o := options{arch: arch.Host()}
	flag.Func("arch", "architecture of the image (default: the host's)", func(name string) (err error) {
		o.arch, err = arch.Parse(name)
		return err
	})
	flag.StringVar(&o.channel, "channel", "", "channel to publish to")
	flag.StringVar(&o.waves, "waves", "", "schedule of the rollout (default: all at once)")
	flag.StringVar(&o.version, "version", "", "publish this version, even if no component has changed")
	flag.StringVar(&o.flavor, "flavor", "default", "flavor of the image")
	flag.StringVar(&o.extra, "extra", "", "directory of extra files")
	flag.StringVar(&o.updateURL, "update-url", "", "URL of the repository (default: that in the previous release)")
	flag.StringVar(&o.updateRoot, "update-root", "", "root that nodes trust (default: the repository's)")
	flag.Parse()
	o.repository = os.Getenv("COREBOX_RELEASE_REPO")
	r := refresh{options: o, terminal: lab.NewTerminal("refresh")}
	if err := r.run(); err != nil {
		r.terminal.Fatalf("%v", err)
	}
	r.terminal.Exit(0)
}

func (r *refresh) run() error {
	if err := r.prepare(); err != nil {
		return err
	}
	r.step("Pinning Debian's current packages")
	if err := r.command("go", "run", "./scripts/image", "lock"); err != nil {
		return err
	}
	r.step("Building %s", r.next)
	if err := r.build(); err != nil {
		return err
	}
	needed, err := r.review()
	if err != nil || !needed {
		return err
	}
	r.bootTest()
	r.step("Publishing %s on %s", r.next, r.channel)
	if err := r.command("build/corebox", slices.Concat([]string{"updatectl", "release"}, r.addArguments())...); err != nil {
		return err
	}
	r.terminal.Logf("\nPublished %s. Commit the locks in rootfs if they have changed, and update your mirrors.", r.next)
	return nil
}

// prepare chooses the versions, and unpacks the previous release.
func (r *refresh) prepare() error {
	if r.repository == "" || r.channel == "" {
		return errors.New("cannot publish without a repository and a channel: run make refresh COREBOX_RELEASE_REPO=DIRECTORY CHANNEL=beta")
	}
	if release.Inside(workDir, r.repository) {
		return fmt.Errorf("cannot use a repository in %s, which each run replaces", workDir)
	}
	if err := r.claimWorkDir(); err != nil {
		return err
	}
	published, err := release.Read(r.repository)
	if err != nil {
		return err
	}
	treeVersion, err := os.ReadFile("VERSION")
	if err != nil {
		return err
	}
	r.plan, err = choose(published.Manifest, r.options, strings.TrimSpace(string(treeVersion)))
	if err != nil || r.first() {
		return err
	}
	if err := release.Extract(r.terminal.Context(), r.repository, r.previous, previousDir+"/slot"); err != nil {
		return err
	}
	if r.updateURL == "" {
		r.updateURL, err = builtInURL(previousDir + "/slot")
	}
	return err
}

// claimWorkDir empties the work directory, and keeps other runs out of it until this one exits.
func (r *refresh) claimWorkDir() error {
	if err := os.MkdirAll(workDir, 0o777); err != nil {
		return err
	}
	dir, err := os.Open(workDir)
	if err != nil {
		return err
	}
	r.terminal.Cleanup(func() { _ = dir.Close() })
	if err := syscall.Flock(int(dir.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		return fmt.Errorf("cannot lock %s, so another run is using this checkout: %w", workDir, err)
	}
	if err := os.RemoveAll(previousDir); err != nil {
		return err
	}
	return os.RemoveAll(newDir)
}

// builtInURL returns the repository that a slot follows by default, or "". A release that
// lacked it would be the last one that such nodes ever install.
func builtInURL(slotDir string) (string, error) {
	image, err := os.Open(filepath.Join(slotDir, "root.erofs"))
	if err != nil {
		return "", err
	}
	defer func() { _ = image.Close() }()
	root, err := erofs.Open(image)
	if err != nil {
		return "", fmt.Errorf("cannot read the previous release: %w", err)
	}
	config, err := fs.ReadFile(root, "usr/lib/corebox/update.conf")
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", fmt.Errorf("cannot read the previous release: %w", err)
	}
	url := ""
	for line := range strings.Lines(string(config)) {
		if value, ok := strings.CutPrefix(strings.TrimSpace(line), "REPOSITORY="); ok {
			url = value
		}
	}
	return url, nil
}

func (r *refresh) build() error {
	if err := r.command("make", "--no-print-directory", "build", "ARCH="+string(r.arch), "VERSION="+r.next); err != nil {
		return err
	}
	// This renews the metadata, and finds a missing key or a stale copy BEFORE the slow steps.
	if err := r.command("build/corebox", "updatectl", "release", "refresh", "--targets"); err != nil {
		return err
	}
	return r.command("go", "run", "./scripts/image", "-arch", string(r.arch), "-out", newDir, "-formats", "raw", "-version", r.next, "-flavor", r.flavor, "-extra", r.extra,
		"-update-url", r.updateURL, "-update-root", cmp.Or(r.updateRoot, filepath.Join(r.repository, release.RootFile)))
}

// review says whether the new image is to be published.
func (r *refresh) review() (bool, error) {
	if r.first() {
		return true, nil
	}
	changes, err := release.ChangesSince(r.previous.Image.Version, previousDir+"/slot", newDir+"/slot")
	if err != nil {
		return false, err
	}
	r.step("Changed since %s: %s", changes.Since, changes.Summary())
	for _, change := range slices.Concat(changes.Packages, changes.Modules) {
		r.terminal.Logf("  %s", change)
	}
	needed, err := r.judge(changes, strings.Fields(os.Getenv("COREBOX_DEBIAN_DOWNGRADE")))
	if err == nil && !needed {
		r.terminal.Logf("There is nothing to publish. To release other changes, name a version with VERSION=.")
	}
	return needed, err
}

// addArguments are the same for the trial repository and for the real one.
func (r *refresh) addArguments() []string {
	args := []string{"add", "--channel", r.channel}
	if r.waves != "" {
		args = append(args, "--waves", r.waves)
	}
	return append(args, newDir+"/slot")
}

func (r *refresh) step(format string, args ...any) { r.terminal.Logf("\n== "+format, args...) }

// command leaves the terminal to the program, which may ask for a passphrase.
func (r *refresh) command(program string, args ...string) error {
	cmd := exec.CommandContext(r.terminal.Context(), program, args...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	cmd.Env = append(cmd.Environ(), "COREBOX_DEBIAN_EXACT=1")
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("cannot run %s %s: %w", program, strings.Join(args[:min(len(args), 3)], " "), err)
	}
	return nil
}

func (o options) platform() (manifest.Platform, error) {
	return manifest.ParsePlatform(string(cmp.Or(o.arch, arch.AMD64)) + "/" + o.flavor)
}
