package data

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/helper/internal/reconcile/state"
	"github.com/corebox-os/corebox/pkg/app/transfer"
)

// The engine mounts the data of a live backup by its path, which a container that writes to a directory above it can
// redirect. A copy might not fit, so the snapshot is checked afterwards. See docs/adr/0155-distrust.md.

// isWritable reports whether a container can write to a directory. A container that has a directory of the system is trusted.
func isWritable(f *state.Facts, dir string) bool {
	var mounts []spec.Place
	for _, c := range slices.Concat(f.Containers, f.Others) {
		mounts = append(mounts, c.Mounts...)
	}
	for _, d := range f.Record.Data {
		if d.SettledIn == "" { // the service is still on the node, but may have no container now
			mounts = append(mounts, d.Places...)
		}
	}
	return slices.ContainsFunc(mounts, func(m spec.Place) bool {
		return m.Path != "" && !m.ReadOnly && !m.IsSystem && spec.IsBelow(m.Path, dir)
	})
}

func (b *backup) noteInodes() error {
	b.inodes = map[string]uint64{}
	for _, l := range b.data {
		if !l.isExposed || b.isCopied(l) {
			continue
		}
		inode, err := inodeOf(l.place.Path)
		if err != nil {
			return fmt.Errorf("cannot read %s: %w", l.Name, err)
		}
		b.inodes[transfer.FilesPath+stagedName(l.Target)] = inode
	}
	return nil
}

// inodeOf follows no link.
func inodeOf(name string) (uint64, error) {
	fd, err := unix.Openat2(unix.AT_FDCWD, name, &unix.OpenHow{Flags: unix.O_PATH | unix.O_CLOEXEC, Resolve: unix.RESOLVE_NO_SYMLINKS})
	if err != nil {
		return 0, err
	}
	defer func() { _ = unix.Close(fd) }() // nothing was written
	var info unix.Stat_t
	err = unix.Fstat(fd, &info)
	return info.Ino, err
}

// checkInodes deletes a snapshot that has other directories than noteInodes has seen.
func (b *backup) checkInodes(ctx context.Context) error {
	if len(b.inodes) == 0 {
		return nil
	}
	wasReplaced := false
	args := []string{"ls", "--json", "--no-lock", b.snapshot.ID, path.Clean(transfer.FilesPath)}
	err := b.restic(ctx, run{args: args, stdout: &lines{each: func(line string) {
		var saved struct {
			Path  string
			Inode uint64 // an old restic lists no inodes
		}
		_ = json.Unmarshal([]byte(line), &saved) // any other line counts for nothing
		want, isNoted := b.inodes[saved.Path]
		if isNoted && saved.Inode != 0 && saved.Inode != want {
			wasReplaced = true
		}
	}}})
	if !wasReplaced {
		return err
	}
	undeleted := b.do(ctx, "forget", "--prune", b.snapshot.ID)
	return errors.Join(errors.New("its data was replaced during the backup, perhaps by a container that can write to a directory above it"), undeleted)
}
