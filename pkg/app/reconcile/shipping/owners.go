package shipping

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"syscall"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// setOwner gives a file the owner and the permissions that the project has for it.
func (s delivery) setOwner(root roots, name string, f project.File) error {
	owner, hasOwner := s.owners[f.Path]
	if !hasOwner {
		owner = project.Owner{UID: os.Getuid(), GID: os.Getgid(), Perm: f.Mode.Perm()}
	}
	if err := root.Lchown(name, owner.UID, owner.GID); err != nil || f.Mode.Type() == fs.ModeSymlink {
		return err
	}
	return root.Chmod(name, owner.Perm)
}

// stillHas reports whether a file is there, and no service has given it another owner.
func stillHas(root roots, name string, owner project.Owner) bool {
	info, err := root.Lstat(name)
	if err != nil {
		return false
	}
	stat := info.Sys().(*syscall.Stat_t)
	return int(stat.Uid) == owner.UID && int(stat.Gid) == owner.GID
}

// updateOwners changes the owners that a revision has changed, in place, so that no service restarts for it. It
// leaves the other owners, which a service may have chosen.
func (s delivery) updateOwners(root roots, concerns func(name string) bool) error {
	before := maps.Clone(s.given)
	for name, f := range s.files {
		owner, hasOwner := s.owners[name]
		if !concerns(name) || owner == s.given[name] {
			continue
		}
		wasInitial := !hasOwner && s.given[name].Initial
		if !owner.Initial && !wasInitial && stillHas(root, name, s.given[name]) {
			if err := s.setOwner(root, name, f); err != nil {
				return fmt.Errorf("cannot change the owner of %s: %w", s.local.Path(project.FilesDir, name), err)
			}
		} else if !stillHas(root, name, owner) {
			continue
		}
		s.given[name] = owner
		if !hasOwner {
			delete(s.given, name)
		}
	}
	if maps.Equal(before, s.given) {
		return nil
	}
	return state.Write(s.local, ownersFile, spec.Encode(s.given))
}
