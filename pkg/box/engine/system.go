package engine

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/box/image/lxc"
	"github.com/corebox-os/corebox/pkg/box/spec"
)

// How the first process of a system container ends when a person in it has called poweroff or
// reboot: reboot(2), about PID namespaces.
const (
	rebooted   = 128 + int(unix.SIGHUP)
	poweredOff = 128 + int(unix.SIGINT)
)

// personalize makes the files of a system container that its image has templates for.
func (e *Engine) personalize(r *Record) error {
	templates, err := lxc.Decode(r.Config.Labels[lxc.Label])
	if err != nil {
		return err
	}
	trigger := "start"
	if r.StartedAt.IsZero() {
		trigger = "create" // or copy: the files of both have to fit the new name
	}
	about := lxc.Container{Name: r.Name, Architecture: runtime.GOARCH, Config: r.Config.Labels}
	files := map[string]string{}
	for target, t := range templates {
		if !slices.Contains(t.When, "start") && (trigger == "start" || !slices.Contains(t.When, "create") && !slices.Contains(t.When, "copy")) {
			continue
		}
		if files[target], err = t.Render(target, trigger, about); err != nil {
			return err
		}
	}
	if len(files) == 0 {
		return nil
	}
	return Within(e.rootfs(r.ID), nil, func() error {
		for target, content := range files {
			if _, err := os.Lstat(target); err == nil && templates[target].CreateOnly {
				continue
			}
			if err := replace(target, content, templates[target], r.firstUser()); err != nil {
				return fmt.Errorf("cannot write a templated file: %w", err)
			}
		}
		return nil
	})
}

// replace writes a file anew. What the image has in its place is not opened: it could be a
// device of the machine.
func replace(path, content string, t *lxc.Template, root int) error {
	uid, gid, mode, err := t.Owner()
	if err != nil {
		return err
	}
	if err := mkdirAllAs(filepath.Dir(path), root); err != nil {
		return err
	}
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = file.WriteString(content)
	return errors.Join(err, file.Chown(root+uid, root+gid), file.Chmod(fs.FileMode(mode)), file.Close())
}

// systemFile says whether a file is a system container's own, made from a template, so that
// the engine has to leave it alone.
func systemFile(r *Record, target string) bool {
	if !spec.IsSystem(r.Host) {
		return false
	}
	templates, err := lxc.Decode(r.Config.Labels[lxc.Label])
	return err == nil && templates[target] != nil
}
