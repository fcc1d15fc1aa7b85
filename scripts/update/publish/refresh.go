package main

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/erofs/go-erofs"

	"github.com/corebox-os/corebox/pkg/base/arch"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/update/manifest"
	"github.com/corebox-os/corebox/pkg/update/release"
)

const (
	workDir     = "build/refresh"
	newDir      = workDir + "/new"
	previousDir = workDir + "/previous"
	rootFile    = workDir + "/root.json"
)

// options are the variables of the make target.
type options struct {
	repository            string
	channel, waves        string
	version               string // "" for the next one, if anything has changed
	ifChanged             string // that next one, if a job has chosen it for all platforms
	arch                  arch.Arch
	flavor, extra         string
	extensions            string
	updateURL, updateRoot string
	allowDropping         []string
	modules               []string // see goUpdates.list
	chosenGo              string
	prefix                string
	nodectlOptions        []string
}

// A refresh turns Debian's current packages into a signed release that has booted and updated a
// node in QEMU. It publishes nothing unless every step succeeds.
type refresh struct {
	*run
	plan
	repeatable bool // a named version may be the last release
}

func (r *run) refresh() error { return (&refresh{run: r}).publish() }

func (r *refresh) publish() error {
	if err := r.prepare(); err != nil {
		return err
	}
	if err := r.pinPackages(); err != nil {
		return err
	}
	r.step("Building %s", r.next)
	if err := r.useCheckoutsDate(); err != nil {
		return err
	}
	if err := r.build(); err != nil {
		return err
	}
	needed, err := r.review()
	if err != nil || !needed {
		return err
	}
	r.bootTest()
	r.step("Publishing %s on %s", r.next, r.channel)
	if err := r.updatectl(append([]string{"release"}, r.addArguments()...)...); err != nil {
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
	var repository release.Repository
	return repository.At(r.terminal.Context(), r.repository, func() error { return r.read(&repository) })
}

func (r *refresh) read(repository *release.Repository) error {
	published, err := release.Read(repository.Dir)
	if err != nil {
		return err
	}
	root, err := os.ReadFile(filepath.Join(repository.Dir, release.RootFile))
	if err != nil {
		return err
	}
	if err := os.WriteFile(rootFile, root, 0o666); err != nil {
		return err
	}
	treeVersion, err := readTreeVersion()
	if err != nil {
		return err
	}
	r.plan, err = choose(published.Manifest, r.options, treeVersion)
	if r.repeatable && r.named && r.next == r.previous.Image.Version {
		err = nil
	}
	if err != nil || r.first() {
		return err
	}
	if err := repository.Extract(r.terminal.Context(), r.previous, previousDir+"/slot"); err != nil {
		return err
	}
	if r.updateURL == "" {
		r.updateURL, err = builtInURL(previousDir + "/slot")
	}
	return err
}

// claimWorkDir empties the work directory, and keeps other runs out of it until this one exits.
func (r *refresh) claimWorkDir() error {
	if err := r.lockDir(workDir); err != nil {
		return err
	}
	for _, made := range []string{previousDir, newDir, filesDir} {
		if err := os.RemoveAll(made); err != nil {
			return err
		}
	}
	return nil
}

// lockDir creates a directory, and keeps other runs out of it until this one exits.
func (r *run) lockDir(name string) error {
	if err := os.MkdirAll(name, 0o777); err != nil {
		return err
	}
	dir, err := os.Open(name)
	if err != nil {
		return err
	}
	r.terminal.Cleanup(func() { _ = dir.Close() })
	if err := syscall.Flock(int(dir.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		return fmt.Errorf("cannot lock %s, so another run is using this checkout: %w", name, err)
	}
	return nil
}

// builtInURL returns the repository that a slot follows by default, or "". A release that
// lacked it would be the last one that such nodes ever install.
func builtInURL(slotDir string) (string, error) {
	config, err := readFromSlot(slotDir, "usr/lib/corebox/update.conf")
	url := ""
	for line := range strings.Lines(config) {
		if value, ok := strings.CutPrefix(strings.TrimSpace(line), "REPOSITORY="); ok {
			url = value
		}
	}
	return url, err
}

// readFromSlot returns the text of a file in a slot's root, or "" if there is no such file.
func readFromSlot(slotDir, name string) (string, error) {
	image, err := os.Open(filepath.Join(slotDir, "root.erofs"))
	if err != nil {
		return "", err
	}
	defer func() { _ = image.Close() }()
	root, err := erofs.Open(image)
	if err != nil {
		return "", fmt.Errorf("cannot read the previous release: %w", err)
	}
	text, err := fs.ReadFile(root, name)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", fmt.Errorf("cannot read the previous release: %w", err)
	}
	return strings.TrimSpace(string(text)), nil
}

// buildBinary also installs what the architecture's VMs and packages need.
func (r *refresh) buildBinary(version string) error {
	return r.command("make", "--no-print-directory", "needs-demo", "needs-release", "build", "ARCH="+string(r.arch), "VERSION="+version)
}

func (r *refresh) build() error {
	if err := r.buildBinary(r.next); err != nil {
		return err
	}
	// This renews the metadata, and finds a missing key or a stale copy BEFORE the slow steps.
	if err := r.updatectl("release", "refresh", "--targets"); err != nil {
		return err
	}
	args := []string{
		"run", "./scripts/image", "-arch", string(r.arch), "-out", newDir, "-formats", "raw", "-version", r.next, "-flavor", r.flavor, "-extra", r.extra,
		"-update-url", r.updateURL, "-update-root", cmp.Or(r.updateRoot, rootFile),
	}
	if r.extensions != "" {
		args = append(args, "-extensions", r.extensions)
	}
	return r.command("go", args...)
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
	args := append([]string{"add", "--channel", r.channel}, r.dropArguments()...)
	if r.waves != "" {
		args = append(args, "--waves", r.waves)
	}
	return append(args, newDir+"/slot")
}

func (o options) dropArguments() []string {
	return lists.FlatMap(o.allowDropping, func(name string) []string { return []string{"--allow-dropping", name} })
}

func (o options) platform() (manifest.Platform, error) {
	return manifest.ParsePlatform(string(cmp.Or(o.arch, arch.AMD64)) + "/" + o.flavor)
}
