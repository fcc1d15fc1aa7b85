package updatectl

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/disk/secureboot"
	"github.com/corebox-os/corebox/pkg/disk/uki"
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
		if err := r.publishSigned(ctx, slot.Dir, schedule, original, published); err != nil {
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

// publishSigned adds the signed copy of a release. It goes beside the unsigned one if the repository
// has that, or has done so before, and otherwise takes its place.
func (r releaseCall) publishSigned(ctx context.Context, slotDir string, schedule release.Schedule, original manifest.Release, published manifest.Manifest) error {
	osRelease, err := readSection(slotDir, ".osrel")
	if err != nil {
		return err
	}
	platform, err := manifest.PlatformOf(osRelease)
	if err != nil {
		return err
	}
	signed, err := payload.Describe(slotDir)
	if err != nil {
		return err
	}
	unsigned, _ := published.For(platform).Find(original.Image.Version)
	hasUnsigned := unsigned.Image == original.Image && unsigned.Image != signed
	if hasUnsigned {
		original = unsigned
	}
	if hasUnsigned && len(schedule.Channels) == 0 {
		schedule.Channels = slices.Collect(maps.Keys(unsigned.Channels))
	}
	schedule.Source = original.Channels
	beside := hasUnsigned || len(published.For(platform.Signed()).Releases) > 0
	return r.publish(ctx, slotDir, release.AddOptions{Schedule: schedule, Required: original.Required, Beside: beside})
}

func readSection(slotDir, name string) ([]byte, error) {
	image, err := os.ReadFile(filepath.Join(slotDir, "corebox.efi"))
	if err != nil {
		return nil, err
	}
	return uki.Read(bytes.NewReader(image), name)
}

// checkOutputs finds mistakes before the slow part, and returns what is published already.
func (r releaseCall) checkOutputs() (manifest.Manifest, error) {
	var none manifest.Manifest
	if disk := r.flags.String("disk"); disk != "" {
		if _, err := os.Lstat(disk); err == nil {
			return none, cli.Cannot("write", disk, os.ErrExist)
		}
		if !cli.IsDirectory(filepath.Dir(disk)) {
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
	for _, name := range []string{"channel", "deltas", "from", "required", "waves", "start", "new-channel", "allow-dropping"} {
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
	if cli.IsDirectory(filepath.Join(source, "repository")) { // all files of a release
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
		return cmp.Or(
			release.CheckRepublishes(published.For(platform), all, chosen.Image.Version),
			release.CheckRepublishes(published.For(platform.Signed()), all, chosen.Image.Version),
		)
	}
	o := release.DownloadOptions{Root: root, Platform: platform, Version: version, Review: review}
	if !r.flags.Bool("no-publish") {
		o.Read = func(all manifest.Manifest) error { return r.repo.Follow(platform, all) }
	}
	original, err := release.Download(ctx, source, dir, o)
	if err == nil && !r.flags.Bool("no-publish") {
		err = release.DownloadExtensions(ctx, source, dir, root)
	}
	return dir, original, err
}

// checkProduction refuses an image that would give a root shell on every host with the keys.
func (r releaseCall) checkProduction(slotDir string) error {
	line, err := readSection(slotDir, ".cmdline")
	if err != nil {
		return err
	}
	if slices.Contains(strings.Fields(string(line)), "corebox.dev") && !r.flags.Bool("allow-development") {
		return errors.New("cannot sign a development image: its console needs no login, so it would open every node that trusts these keys; build it with 'make image', or pass --allow-development")
	}
	return nil
}
