package useradd

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/coreos/ignition/v2/config/v3_5/types"

	"github.com/corebox-os/corebox/pkg/base/account"
	"github.com/corebox-os/corebox/pkg/base/cli"
)

// prepareSkeleton is called BEFORE the user is added. The function that it returns copies the skeleton
// afterwards, unless the home directory was there already.
func (t *tool) prepareSkeleton(given string, user types.PasswdUser) (fill func() error, err error) {
	nothing := func() error { return nil }
	if *user.NoCreateHome && given != "" {
		return nil, cli.Usagef("-k needs -m")
	}
	skeleton := filepath.Join(t.root, cmp.Or(given, "/etc/skel"))
	if given == os.DevNull || given != "" && !filepath.IsAbs(given) {
		skeleton = given
	}
	info, err := os.Stat(skeleton)
	if err != nil && given != "" {
		return nil, cli.Cannot("read", given, err)
	}
	if *user.NoCreateHome || err != nil || !info.IsDir() { // -k /dev/null asks for an empty home
		return nothing, nil
	}
	home := "/var/home/" + user.Name
	if user.HomeDir != nil {
		home = cmp.Or(*user.HomeDir, home)
	}
	home = filepath.Join(t.root, home)
	if _, err := os.Lstat(home); err == nil {
		return nothing, nil
	}
	return func() error {
		users, err := account.Read(os.DirFS(t.root))
		if err != nil {
			return err
		}
		owner, err := users.Find(user.Name)
		if err != nil {
			return err
		}
		return copySkeleton(os.DirFS(skeleton), home, owner)
	}, nil
}

func copySkeleton(skeleton fs.FS, dir string, owner account.User) error {
	home, err := os.OpenRoot(dir) // so that no link leads out of it
	if err != nil {
		return err
	}
	defer func() { _ = home.Close() }()
	return fs.WalkDir(skeleton, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || name == "." {
			return err
		}
		if err := copyEntry(skeleton, home, name, entry); err != nil {
			return err
		}
		return home.Lchown(name, int(owner.UID), int(owner.GID))
	})
}

func copyEntry(skeleton fs.FS, home *os.Root, name string, entry fs.DirEntry) error {
	info, err := entry.Info()
	if err != nil {
		return err
	}
	switch entry.Type() {
	case fs.ModeSymlink:
		target, err := fs.ReadLink(skeleton, name)
		if err != nil {
			return err
		}
		return home.Symlink(target, name)
	case fs.ModeDir:
		err = home.Mkdir(name, 0o700)
	case 0:
		var data []byte
		data, err = fs.ReadFile(skeleton, name)
		if err == nil {
			err = home.WriteFile(name, data, 0o600)
		}
	default:
		err = errors.New(name + " is neither a file, a directory nor a link")
	}
	if err != nil {
		return err
	}
	return home.Chmod(name, info.Mode().Perm())
}
