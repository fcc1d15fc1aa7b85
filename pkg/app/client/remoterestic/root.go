//go:build !client

package remoterestic

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/app/backup/restic"
	"github.com/corebox-os/corebox/pkg/app/client/apps"
)

// This file runs restic once, in a chroot.

const (
	// repositoryDir is where restic finds a repository that is a directory of the server.
	repositoryDir = "/repository"
	// maxRetries is how often restic may try again.
	maxRetries = 3
	// patience bounds a run, because restic waits long for a server that accepts a connection and sends nothing.
	patience = 15 * time.Minute
)

// A root is a directory with the layers of an image in "merged", below the files of one run.
type root struct{ dir string }

func (r root) merged() string { return r.dir + "/merged" }

// newRoot takes the lowest layer first. The caller removes the root, also after an error.
func newRoot(layers []string, run apps.ResticRun) (r root, err error) {
	r.dir, err = os.MkdirTemp(scratch, "run")
	if err != nil {
		return r, err
	}
	upper, work := r.dir+"/upper", r.dir+"/work"
	for _, dir := range []string{r.merged(), work, upper + "/dev", upper + "/proc", upper + "/tmp", upper + repositoryDir} {
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return r, err
		}
	}
	if err := writeFiles(upper, run.Files); err != nil {
		return r, fmt.Errorf("cannot give restic its files: %w", err)
	}
	slices.Reverse(layers)
	options := fmt.Sprintf("lowerdir=%s,upperdir=%s,workdir=%s", strings.Join(layers, ":"), upper, work)
	if err := unix.Mount("overlay", r.merged(), "overlay", 0, options); err != nil {
		return r, fmt.Errorf("cannot mount restic's image with overlayfs: %w", err)
	}
	for _, dir := range []string{"/dev", "/proc"} {
		if err := unix.Mount(dir, r.merged()+dir, "", unix.MS_BIND|unix.MS_REC, ""); err != nil {
			return r, fmt.Errorf("cannot mount %s for restic: %w", dir, err)
		}
	}
	if !path.IsAbs(run.Repository) {
		return r, nil
	}
	return r, r.mountRepository(run.Repository)
}

// writeFiles adds the server's files for DNS. The directory has no links, so no path leads out of it.
func writeFiles(dir string, given map[string][]byte) error {
	files := map[string][]byte{}
	for _, name := range []string{"/etc/resolv.conf", "/etc/hosts"} {
		files[name], _ = os.ReadFile(name) // restic reports a name that it cannot resolve
	}
	maps.Copy(files, given)
	for name, text := range files {
		name = dir + path.Join("/", name)
		if err := os.MkdirAll(path.Dir(name), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(name, text, 0o600); err != nil {
			return err
		}
	}
	return nil
}

// mountRepository leaves it to restic to report one that does not exist in a directory that does.
func (r root) mountRepository(dir string) error {
	if _, err := os.Stat(path.Dir(dir)); err != nil {
		return fmt.Errorf("the server has no directory %s; copy the backups there, or mount their disk", path.Dir(dir))
	}
	target := r.merged() + repositoryDir
	err := unix.Mount(dir, target, "", unix.MS_BIND, "")
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		err = unix.Mount("", target, "", unix.MS_BIND|unix.MS_REMOUNT|unix.MS_RDONLY, "")
	}
	if err != nil {
		return fmt.Errorf("cannot mount %s for restic: %w", dir, err)
	}
	return nil
}

// remove deletes nothing below merged, where the server's own directories may still be mounted.
func (r root) remove() {
	if r.dir != "" && unix.Unmount(r.merged(), unix.MNT_DETACH) == nil {
		_ = os.RemoveAll(r.dir + "/upper") // it is in memory, and ends with the process
	}
}

// find searches the PATH of an image's environment.
func (r root) find(environment []string) (string, error) {
	dirs := "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
	for _, entry := range environment {
		if value, isPath := strings.CutPrefix(entry, "PATH="); isPath {
			dirs = value
		}
	}
	for _, dir := range filepath.SplitList(dirs) {
		program := path.Join("/", dir, "restic")
		if _, err := os.Lstat(r.merged() + program); err == nil {
			return program, nil
		}
	}
	return "", errors.New("the image has no restic in its PATH")
}

func (r root) run(ctx context.Context, ofImage []string, run apps.ResticRun) apps.ResticResult {
	repository := run.Repository
	if path.IsAbs(repository) {
		repository = repositoryDir
	}
	environment := slices.Concat([]string{"PATH=/usr/local/bin:/usr/bin:/bin", "HOME=/root"}, ofImage, []string{"RESTIC_REPOSITORY=" + repository})
	for name, value := range run.Environment {
		environment = append(environment, name+"="+value)
	}
	program, err := r.find(ofImage)
	if err != nil {
		return apps.ResticResult{Failure: err.Error()}
	}
	ctx, cancel := context.WithTimeoutCause(ctx, patience, fmt.Errorf("restic has not ended within %v", patience))
	defer cancel()
	ctx, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)
	output := &restic.Output{Verb: run.Args[0], Limit: maxOutput, GiveUp: giveUp}
	said := &restic.Complaints{GiveUp: giveUp, MaxRetries: maxRetries}
	cmd := exec.CommandContext(ctx, program, run.Args...)
	cmd.Env, cmd.Dir, cmd.Stdout, cmd.Stderr, cmd.WaitDelay = environment, "/", output, said, time.Second
	cmd.SysProcAttr = &syscall.SysProcAttr{Chroot: r.merged(), Cloneflags: unix.CLONE_NEWPID} // its ssh ends with it
	err = cmd.Run()
	switch {
	case ctx.Err() != nil:
		return apps.ResticResult{Failure: context.Cause(ctx).Error()}
	case err != nil && cmd.ProcessState == nil:
		return apps.ResticResult{Failure: err.Error()}
	case err != nil:
		code := cmd.ProcessState.ExitCode()
		return apps.ResticResult{Code: max(0, code), Failure: cmp.Or(said.Explain(run.Args[0], code), err).Error()}
	}
	return apps.ResticResult{Output: output.Content, HasIgnored: said.HasIgnored}
}
