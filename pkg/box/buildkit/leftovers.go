package buildkit

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/containerd/containerd/v2/core/mount"
	"github.com/moby/sys/mountinfo"
	"github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/box/runtime"
)

// runcRoot is where runc keeps its state by default. BuildKit cannot be told another directory.
const runcRoot = "/run/runc"

// removeSteps kills and removes the containers of builds that died with an earlier engine, and
// what was mounted for them.
func (b *Builder) removeSteps() error {
	entries, err := os.ReadDir(b.bundles())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, entry := range entries {
		if entry.IsDir() {
			err = errors.Join(err, b.removeStep(entry.Name()))
		}
	}
	return errors.Join(err, mount.UnmountRecursive(b.sharedMounts(), unix.MNT_DETACH), b.unmountSnapshots())
}

func (b *Builder) removeStep(id string) error {
	if _, err := os.Stat(filepath.Join(runcRoot, id)); err == nil {
		if err := (runtime.Runtime{Root: runcRoot}).Delete(id, true); err != nil {
			return fmt.Errorf("cannot remove build container %s: %w", id, err)
		}
	}
	bundle := filepath.Join(b.bundles(), id)
	var spec specs.Spec
	if text, err := os.ReadFile(filepath.Join(bundle, "config.json")); err == nil && json.Unmarshal(text, &spec) == nil {
		for _, m := range spec.Mounts { // secrets among them
			if err := removeTemporary(m.Source); err != nil {
				return err
			}
		}
	}
	if err := mount.UnmountRecursive(bundle, unix.MNT_DETACH); err != nil {
		return err
	}
	return os.RemoveAll(bundle)
}

// unmountSnapshots removes the temporary mounts of this build cache, through which BuildKit
// copies files. Other engines may have theirs in the same directory.
func (b *Builder) unmountSnapshots() error {
	mounts, err := mountinfo.GetMounts(mountinfo.PrefixFilter(filepath.Clean(os.TempDir())))
	for _, m := range mounts {
		const snapshots = "/snapshots/snapshots/"
		// dir is relative to its file system, whose top may be below our root directory or above it.
		dir, _, isBind := strings.Cut(m.Root, snapshots)
		isOurDir := dir != "" && strings.HasSuffix(b.dir, dir) || strings.HasSuffix(dir, b.dir)
		if isBind && isOurDir || strings.Contains(m.VFSOptions, "="+b.dir+snapshots) {
			err = errors.Join(err, removeTemporary(m.Mountpoint))
		}
	}
	return err
}

// removeTemporary removes the temporary directory of BuildKit that a path is in, if it is in one.
func removeTemporary(path string) error {
	inside, ok := strings.CutPrefix(path, filepath.Clean(os.TempDir())+"/")
	name, _, _ := strings.Cut(inside, "/")
	if !ok || !slices.Contains([]string{"buildkit-secrets", "buildkit-mount", ".buildkit-ssh-sock", "containerd-mount"}, strings.TrimRight(name, "0123456789")) {
		return nil
	}
	dir := filepath.Join(os.TempDir(), name)
	if err := mount.UnmountRecursive(dir, unix.MNT_DETACH); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return os.RemoveAll(dir)
}
