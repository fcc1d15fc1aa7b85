package install

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/corebox-os/corebox/applets/internal/replace"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/filemode"
	"github.com/corebox-os/corebox/pkg/base/owner"
)

// files are the options of coreutils' install.
type files struct {
	mode, user, group, target                          string
	directories, parents, noTarget, keepTimes, verbose bool
	backup                                             replace.Backup
}

func (f *files) declare(o *cli.Options) {
	o.Value(&f.mode, 'm', "mode", "MODE", "set the mode, as chmod does (default: 755)")
	o.Value(&f.user, 'o', "owner", "USER", "set the owner")
	o.Value(&f.group, 'g', "group", "GROUP", "set the group")
	o.Flag(&f.directories, 'd', "directory", "create the operands as directories")
	o.Flag(&f.parents, 'D', "", "create the directories that lead to DEST")
	o.Value(&f.target, 't', "target-directory", "DIR", "copy all operands into DIR")
	o.Flag(&f.noTarget, 'T', "no-target-directory", "treat DEST as a file")
	o.Flag(&f.keepTimes, 'p', "preserve-timestamps", "keep the times of the source")
	o.Flag(&f.verbose, 'v', "verbose", "print each copy")
	f.backup.Declare(o)
	o.Flag(new(bool), 'c', "", "copy (always the case)")
}

func (f files) run(c *cli.Call, operands []string) error {
	finish, err := f.attributes()
	if err != nil {
		return err
	}
	syscall.Umask(0o022) // parents are 755, whatever the caller's mask
	if f.directories {
		for _, dir := range operands {
			if err = os.MkdirAll(dir, 0o755); err == nil {
				err = finish(dir)
			}
			if err != nil {
				c.Warn(cli.Cannot("create", dir, err))
			}
		}
		return nil
	}
	destination, into := f.target, f.target != ""
	if last := len(operands) - 1; !into {
		destination, operands = operands[last], operands[:last]
		into = !f.noTarget && cli.IsDirectory(destination)
	}
	if !into && len(operands) != 1 || len(operands) == 0 {
		return errors.New("cannot copy: expected SOURCE DEST, or SOURCE... DIRECTORY")
	}
	made := replace.Made{}
	for _, from := range operands {
		to := destination
		if into {
			to = filepath.Join(to, filepath.Base(from))
		}
		if err := made.Check(from, to); err != nil {
			c.Warn(err)
			continue
		}
		made[to] = true
		if err := f.copy(from, to, finish); err != nil {
			c.Warn(cli.Cannot("copy", from+" to "+to, err))
		} else if f.verbose {
			_, _ = fmt.Fprintf(c.Out, "'%s' -> '%s'\n", from, to) // the final flush reports an error
		}
	}
	return nil
}

// attributes returns a function that sets the owner and then the mode of a path.
func (f files) attributes() (func(path string) error, error) {
	mode, uid, gid := uint32(0o755), ^uint32(0), ^uint32(0)
	if f.mode != "" {
		change, err := filemode.Parse(f.mode)
		if err != nil {
			return nil, err
		}
		if mode = 0; f.directories {
			mode = syscall.S_IFDIR
		}
		mode = change.Apply(mode, 0) & filemode.Permissions
	}
	var userErr, groupErr error
	if f.user != "" {
		uid, userErr = owner.UserID(f.user)
	}
	if f.group != "" {
		gid, groupErr = owner.GroupID(f.group)
	}
	return func(path string) error {
		if err := os.Chown(path, int(uid), int(gid)); err != nil {
			return err
		}
		return syscall.Chmod(path, mode)
	}, errors.Join(userErr, groupErr)
}

// copy replaces the destination by a rename, so that a running program can be replaced.
func (f files) copy(from, to string, finish func(string) error) error {
	r, err := os.Open(from)
	if err != nil {
		return err
	}
	defer func() { _ = r.Close() }()
	info, err := r.Stat()
	if err != nil {
		return err
	}
	if there, err := os.Lstat(to); err == nil && os.SameFile(info, there) {
		return errors.New("they are the same file")
	}
	if f.parents {
		if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
			return err
		}
	}
	w, err := os.CreateTemp(filepath.Dir(to), ".install")
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(w.Name()) }() // gone after the rename
	// By descriptor: another user may be able to write to the directory.
	self := fmt.Sprintf("/proc/self/fd/%d", w.Fd())
	if _, err = io.Copy(w, r); err == nil && f.keepTimes {
		err = os.Chtimes(self, time.Unix(info.Sys().(*syscall.Stat_t).Atim.Unix()), info.ModTime())
	}
	if err = errors.Join(err, finish(self), w.Close()); err != nil {
		return err
	}
	return f.backup.Around(from, to, func() error { return os.Rename(w.Name(), to) })
}
