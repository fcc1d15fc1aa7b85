package updatectl

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/cli"
	"github.com/corebox-os/corebox/pkg/secureboot"
	"github.com/corebox-os/corebox/pkg/uki"
	"github.com/corebox-os/corebox/pkg/update/manifest"
	"github.com/corebox-os/corebox/pkg/update/payload"
	"github.com/corebox-os/corebox/pkg/update/release"
)

func (r releaseCall) signRelease() error {
	schedule, err := r.schedule(r.flags.StringSlice("channel"))
	if err != nil {
		return err
	}
	o := secureboot.SignOptions{AddArguments: r.words("kernel-argument"), RemoveArguments: r.words("remove-kernel-argument")}
	if err := o.Check(); err != nil {
		return cli.ExitWith(cli.ExitUsage, err)
	}
	published, err := r.checkOutputs()
	if err != nil {
		return err
	}
	keys, err := r.unlockBootKeys()
	if err != nil {
		return err
	}
	ctx, stop := r.interruptible()
	defer stop()
	work, err := os.MkdirTemp("", "corebox-sign-")
	if err != nil {
		return fmt.Errorf("cannot create a temporary directory: %w", err)
	}
	defer func() { _ = os.RemoveAll(work) }()
	source, original, err := r.obtain(ctx, filepath.Join(work, "source"), published)
	if err != nil {
		return err
	}
	if err := r.checkProduction(source); err != nil {
		return err
	}
	slot, err := keys.SignSlot(source, work, o)
	if err != nil {
		return err
	}
	r.repo.Log(fmt.Sprintf("signed %s as %q", original.Image.Version, keys.Name()))
	// The disk comes second: deltas do not fit a node whose image differs from the published one.
	if !r.flags.Bool("no-publish") {
		if err := r.publish(ctx, slot.Dir, schedule, original.Required || r.flags.Bool("required")); err != nil {
			return err
		}
	}
	if !r.flags.IsSet("disk") {
		return nil
	}
	if err := slot.WriteDisk(r.flags.String("disk")); err != nil {
		return err
	}
	r.printf("wrote %s\n", r.flags.String("disk"))
	return nil
}

// checkOutputs finds mistakes before the slow part, and returns what is published already.
func (r releaseCall) checkOutputs() (manifest.Manifest, error) {
	var none manifest.Manifest
	if disk := r.flags.String("disk"); disk != "" {
		if _, err := os.Lstat(disk); err == nil {
			return none, cli.Cannot("write", disk, os.ErrExist)
		}
		if !isDirectory(filepath.Dir(disk)) {
			return none, cli.Cannot("write", disk, os.ErrNotExist)
		}
	}
	if !r.flags.Bool("no-publish") {
		status, err := release.Read(r.repo.Dir)
		return status.Manifest, err
	}
	if !r.flags.IsSet("disk") {
		return none, cli.Usagef("cannot use --no-publish without --disk: nothing would be written")
	}
	for _, name := range []string{"channel", "deltas", "from", "required", "waves", "start", "new-channel"} {
		if r.flags.IsSet(name) {
			return none, cli.Usagef("cannot use --%s with --no-publish", name)
		}
	}
	return none, nil
}

func (r releaseCall) unlockBootKeys() (*secureboot.Keys, error) {
	dir, err := r.bootKeyDir()
	if err != nil {
		return nil, err
	}
	if release.Inside(r.repo.Dir, dir) {
		return nil, fmt.Errorf("cannot use the keys in %s: they are inside the repository, and would be served too", dir)
	}
	keys, err := secureboot.Open(dir, r.bootAccess(r.repo.Keys.Passphrase))
	if err != nil {
		return nil, err
	}
	return keys, keys.Unlock()
}

// obtain returns the slot directory that the operands name, which it may download to dir.
func (r releaseCall) obtain(ctx context.Context, dir string, published manifest.Manifest) (string, manifest.Release, error) {
	source, version := r.operands[0], r.flags.Args().Get(1)
	if _, err := os.Stat(filepath.Join(source, "corebox.efi")); err == nil {
		if version != "" || r.flags.IsSet("root") || r.flags.IsSet("platform") {
			return "", manifest.Release{}, cli.Usagef("cannot use a version, --root or --platform with a slot directory")
		}
		image, err := payload.Describe(source)
		return source, manifest.Release{Image: image}, err
	}
	if isDirectory(filepath.Join(source, "repository")) { // all files of a release
		source = filepath.Join(source, "repository")
	}
	root, err := r.trustedRoot()
	if err != nil {
		return "", manifest.Release{}, err
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		return "", manifest.Release{}, err
	}
	platform := cmp.Or(r.repo.Platform, manifest.DefaultPlatform)
	review := func(chosen manifest.Release, all manifest.Manifest) error {
		r.repo.Log("downloading " + release.Name(platform, chosen.Image.Version))
		return release.CheckRepublishes(published.For(platform), all, chosen.Image.Version)
	}
	original, err := release.Download(ctx, source, dir, release.DownloadOptions{Root: root, Platform: platform, Version: version, Review: review})
	return dir, original, err
}

// checkProduction refuses an image that would give a root shell on every host with the keys.
func (r releaseCall) checkProduction(slotDir string) error {
	image, err := os.ReadFile(filepath.Join(slotDir, "corebox.efi"))
	if err != nil {
		return err
	}
	line, err := uki.Read(bytes.NewReader(image), ".cmdline")
	if err != nil {
		return err
	}
	if slices.Contains(strings.Fields(string(line)), "corebox.dev") && !r.flags.Bool("allow-development") {
		return errors.New("cannot sign a development image: its console needs no login, so it would open every node that trusts these keys; build it with 'make image', or pass --allow-development")
	}
	return nil
}
