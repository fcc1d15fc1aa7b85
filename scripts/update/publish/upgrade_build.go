package main

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/arch"
	"github.com/corebox-os/corebox/pkg/update/payload"
)

// imageDir is where an upgrade builds the image of an architecture.
func imageDir(a arch.Arch) string { return "build/images/" + string(a) }

// installWith installs a new version if these updates, the locks or the source change the image.
func (u *upgrade) installWith(updates goUpdates) error {
	if err := u.takeUpdates(updates); err != nil {
		return err
	}
	input, err := u.hashInput()
	if err != nil {
		return err
	}
	required, err := readRequirements()
	if err != nil {
		return err
	}
	next := u.last
	shipped := updates.with(required).with(parseUpdates(u.last.Go, u.last.Modules)) // also those that today's go.mod does not need
	next.Input, next.Go, next.Modules = input, shipped.toolchain, shipped.list()
	isNeeded, err := u.isNeeded(input)
	if err != nil {
		return err
	}
	if !isNeeded {
		u.step("Nothing has changed since %s", u.last.Version)
		return next.write(u.prefix)
	}
	next.Version, next.SourceDate = u.nextVersion(), u.sourceDate
	u.step("Building %s with %s", next.Version, updates)
	next.Images, err = u.build(next, "qcow2")
	if err != nil {
		return err
	}
	if err := u.boot(next.Version); err != nil {
		return err
	}
	u.step("Installing %s under %s", next.Version, u.prefix)
	if err := u.install(); err != nil {
		return err
	}
	return next.write(u.prefix)
}

// hashInput returns the hash of all that a release is made of, except for its version and its source's date.
func (u *upgrade) hashInput() (string, error) {
	sum := sha256.New()
	_, _ = fmt.Fprintln(sum, u.toolchain, u.architectures, u.imageOptions()) // a hash takes every write
	const script = `tar -c -P --sort name --mtime @0 --owner 0 --group 0 --numeric-owner ` + sourceFiles + ` ${1:+"$1/."}
		[ -z "$2" ] || cat "$2"`
	cmd := u.prepareCommand("sh", "-ec", script, "sh", u.extra, u.updateRoot)
	cmd.Stdout = sum
	if err := cmd.Run(); err != nil {
		return "", fmt.Errorf("cannot read the files to build from: %w", err)
	}
	return hex.EncodeToString(sum.Sum(nil)), nil
}

// isNeeded says whether the installed release differs from what the input gives. Builds are reproducible, so if
// only a test or a comment has changed, a build under the last version has the same bytes, and no node reboots.
func (u *upgrade) isNeeded(input string) (bool, error) {
	isMissing := slices.ContainsFunc(u.architectures, func(a arch.Arch) bool { return u.installedVersion(a) != u.last.Version })
	if isMissing || !strings.HasPrefix(u.last.Version, u.base+".") {
		return true, nil
	}
	if input == u.last.Input {
		return false, nil
	}
	u.step("Comparing the checkout and the fixes with %s", u.last.Version)
	images, err := u.build(u.last, "")
	return !maps.Equal(images, u.last.Images), err
}

// installedVersion returns "" if scripts/release/install has put no image for that architecture under the prefix.
func (u *upgrade) installedVersion(a arch.Arch) string {
	dir := filepath.Join(u.prefix, "share/corebox")
	if a != arch.Host() {
		dir = filepath.Join(dir, string(a))
	}
	text, _ := os.ReadFile(dir + "/slot/version")
	return strings.TrimSpace(string(text))
}

// nextVersion ends in the time, so that a new workstation needs no counter.
func (u *upgrade) nextVersion() string {
	const layout = "20060102150405"
	now := time.Now().UTC()
	last, err := time.Parse(layout, strings.TrimPrefix(u.last.Version, u.base+"."))
	if err == nil && now.Sub(last) < time.Second { // the clock may have gone back
		now = last.Add(time.Second)
	}
	return u.base + "." + now.Format(layout)
}

func (u *upgrade) imageOptions() []string {
	options := []string{"-flavor", u.flavor, "-extra", u.extra, "-update-url", u.updateURL, "-update-root", u.updateRoot}
	if u.extensions != "" {
		options = append(options, "-extensions", u.extensions)
	}
	return options
}

// build makes the image of each architecture, with the version and the source's date of a shipment.
func (u *upgrade) build(as shipment, formats string) (map[arch.Arch]payload.Image, error) {
	target := u.architectures[len(u.architectures)-1] // a cross build makes the host's binary too
	if err := u.command("make", "--no-print-directory", "build", "ARCH="+string(target), "VERSION="+as.Version); err != nil {
		return nil, err
	}
	if err := useSourceDate(as.SourceDate); err != nil {
		return nil, err
	}
	images := map[arch.Arch]payload.Image{}
	for _, a := range u.architectures {
		args := []string{"run", "./scripts/image", "-arch", string(a), "-version", as.Version, "-out", imageDir(a), "-formats", formats}
		if err := u.command("go", append(args, u.imageOptions()...)...); err != nil {
			return nil, err
		}
		image, err := payload.Describe(imageDir(a) + "/slot")
		if err != nil {
			return nil, err
		}
		images[a] = image
		if formats != "" {
			formats = "raw" // only the host's disk is installed, and the boot test needs no more
		}
	}
	return images, nil
}

// boot gives each image a process, because a failed boot test exits.
func (u *upgrade) boot(version string) error {
	if !u.boots {
		u.terminal.Logf("WARNING: with BOOT=no, the nodes get %s untested.", version)
		return nil
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	for _, a := range u.architectures {
		if u.command(self, "boot", "-arch", string(a), "-version", version) != nil {
			return fmt.Errorf("%s has failed its boot test for %s; the reason is above", version, a)
		}
	}
	return nil
}

func (u *upgrade) install() error {
	for _, a := range u.architectures {
		if err := u.command("scripts/release/install", u.prefix, imageDir(arch.Host())+"/corebox.qcow2", imageDir(a)+"/slot"); err != nil {
			return err
		}
	}
	return nil
}
