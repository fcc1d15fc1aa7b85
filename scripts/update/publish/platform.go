package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/arch"
	"github.com/corebox-os/corebox/pkg/update/manifest"
	"github.com/corebox-os/corebox/pkg/update/payload"
	"github.com/corebox-os/corebox/pkg/update/release"
)

const (
	filesDir   = workDir + "/files"
	signedDisk = newDir + "/signed.raw"
)

// A platformJob is the part of a job that makes one platform's next release.
type platformJob struct {
	*job
	next     *refresh
	platform manifest.Platform
}

func (r *run) publishPlatform() error {
	j, err := r.newJob()
	if err != nil {
		return err
	}
	r.channel, r.extra, r.updateURL = beta, j.settings.Extra, j.settings.URL
	p := platformJob{job: j, next: &refresh{run: r, repeatable: true}}
	p.platform, err = r.platform()
	if err != nil {
		return err
	}
	if err := p.next.prepare(); err != nil {
		return err
	}
	needed, err := p.isNeeded()
	if err != nil {
		return err
	}
	last := p.next.previous.Image.Version
	if p.followsLast() { // also if it gets a successor: it is promoted first, which needs its signed copy
		if err := p.addSignedIfMissing(last, previousDir+"/slot"); err != nil {
			return err
		}
	}
	if !needed {
		p.terminal.Logf("%s is up to date.", release.Name(p.platform, last))
		return nil
	}
	for _, step := range []func() error{p.build, p.test, p.collectFiles, p.add} {
		if err := step(); err != nil {
			return err
		}
	}
	return p.verifyRelease(p.platform, p.next.next)
}

// followsLast is false if there is no release, or if a person has asked for a new one.
func (p platformJob) followsLast() bool {
	isAsked := p.next.named && p.next.next != p.next.previous.Image.Version
	return !p.next.first() && !isAsked
}

// isNeeded builds the checkout under the last release's version and date. Builds are reproducible, so other
// bytes mean that something has changed: a package, Go, the code, a file of the image. The manual has no part in them.
func (p platformJob) isNeeded() (bool, error) {
	if !p.followsLast() {
		return true, nil
	}
	last := p.next.previous.Image
	p.step("Comparing the checkout with %s", release.Name(p.platform, last.Version))
	if err := p.next.buildBinary(last.Version); err != nil {
		return false, err
	}
	date, _ := readFromSlot(previousDir+"/slot", sourceDateFile) // without it the bytes differ, which is the safe side
	if err := useSourceDate(date); err != nil {
		return false, err
	}
	built, err := p.buildSlot(".", newDir, last.Version, p.settings.Extra)
	if err == nil && built != last && p.next.named {
		err = fmt.Errorf("cannot use the version %s: it has been published with other contents", last.Version)
	}
	return built != last, err
}

// buildSlot runs the image builder of a source tree, which has its binary.
func (r *run) buildSlot(tree, out, version, extra string) (payload.Image, error) {
	out, err := filepath.Abs(out)
	if err != nil {
		return payload.Image{}, err
	}
	err = r.command("go", "-C", tree, "run", "./scripts/image", "-arch", string(r.arch), "-flavor", r.flavor, "-extra", extra, "-version", version, "-out", out, "-formats", "")
	if err != nil {
		return payload.Image{}, err
	}
	return payload.Describe(filepath.Join(out, "slot"))
}

func (p platformJob) build() error {
	p.step("Building %s", release.Name(p.platform, p.next.next))
	if err := p.next.buildBinary(p.next.next); err != nil {
		return err
	}
	if err := p.useCheckoutsDate(); err != nil {
		return err
	}
	if err := p.command("go", "run", "./scripts/image", "-arch", string(p.arch), "-flavor", p.flavor, "-extra", p.extra, "-version", p.next.next, "-out", newDir, "-formats", "raw"); err != nil {
		return err
	}
	p.next.named = true // so review only looks for packages that went back
	if _, err := p.next.review(); err != nil || !p.settings.SecureBoot {
		return err
	}
	return p.updatectl("secure-boot", "sign", "--no-publish", "--disk", signedDisk, newDir+"/slot")
}

func (p platformJob) test() error { return p.bootTests(p) }

func (p platformJob) boot() error {
	p.next.bootTest()
	if p.settings.SecureBoot && p.arch == arch.AMD64 { // there is no such firmware for arm64 VMs
		p.next.secureBootTest(signedDisk)
	}
	return nil
}

func (p platformJob) add() error {
	p.step("Publishing %s on beta", release.Name(p.platform, p.next.next))
	args := slices.Concat([]string{"release"}, p.next.addArguments(), []string{"--files", filesDir})
	if p.settings.HasSite() {
		args = append(args, "--site", p.settings.URL)
	}
	if err := p.updatectl(args...); err != nil {
		return err
	}
	return p.addSignedIfMissing(p.next.next, newDir+"/slot")
}

// addSignedIfMissing also completes a run that was interrupted after the unsigned release.
func (p platformJob) addSignedIfMissing(version, slotDir string) error {
	present := false
	err := p.at(func(published release.Summary) error {
		_, present = published.For(p.platform.Signed()).Find(version)
		return nil
	})
	if err != nil || present || !p.settings.SecureBoot {
		return err
	}
	p.step("Signing %s for Secure Boot", release.Name(p.platform, version))
	return p.updatectl(slices.Concat([]string{"secure-boot", "sign"}, p.dropArguments(), []string{slotDir})...)
}

// collectFiles fills filesDir with what people download.
func (p platformJob) collectFiles() error {
	commit, err := p.commit()
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filesDir, 0o777); err != nil {
		return err
	}
	// An architecture's tools go with the first of its platforms, and the clients with the first of all.
	first := slices.IndexFunc(p.settings.Platforms, func(other manifest.Platform) bool { return other.Architecture() == p.platform.Architecture() })
	cmd := p.prepareCommand("scripts/release/files", newDir, filesDir, p.next.next, string(p.arch), p.flavor)
	cmd.Env = append(cmd.Env, "EXTRA="+p.extra, fmt.Sprint("TOOLS=", p.settings.Platforms[first] == p.platform))
	cmd.Env = append(cmd.Env, fmt.Sprint("WITH_CLIENTS=", p.settings.Platforms[0] == p.platform))
	if p.settings.SecureBoot {
		cmd.Env = append(cmd.Env, "SIGNED_DISK="+signedDisk, "BOOT_KEYS="+filepath.Join(p.keys.dir, bootKeys))
	}
	if err := execute(cmd); err != nil {
		return err
	}
	return p.writeProvenance(commit)
}

// commit returns that of the checkout. Only what a release records may differ from it: the locks, and
// the job's updates of modules.
func (r *run) commit() (string, error) {
	args := []string{"status", "--porcelain", "--", ".", ":!rootfs/packages*.lock"}
	if len(r.modules) > 0 {
		args = append(args, ":!go.mod", ":!go.sum")
	}
	changed, err := r.output("git", args...)
	if err != nil {
		return "", err
	}
	if changed != "" {
		first, _, _ := strings.Cut(changed, "\n")
		return "", fmt.Errorf("cannot publish a checkout with uncommitted changes, which nobody could rebuild: %s", first)
	}
	return r.output("git", "rev-parse", "HEAD")
}
