//go:build !client

// Package templater keeps files rendered from templates, and reloads the units that read them.
package templater

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/sirupsen/logrus"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/base/owner"
	"github.com/corebox-os/corebox/pkg/cluster/discovery/internal/probe"
	"github.com/corebox-os/corebox/pkg/node/helpercall"
	"github.com/corebox-os/corebox/pkg/node/nodedconf"
	"github.com/corebox-os/corebox/pkg/node/nodedconf/render"
)

const (
	// reloadGap keeps restarts under systemd's default limit of 5 in 10 s.
	reloadGap     = 2500 * time.Millisecond
	renderGap     = 200 * time.Millisecond
	maxRetryDelay = 30 * time.Second
	checkTimeout  = time.Minute
	reloadTimeout = 5 * time.Minute
)

// A Job is one template.
type Job struct {
	nodedconf.Template
	Text string
	Root string // the node's root directory
	// Pending is a file that exists while a reload is owed, so that a restart of noded loses none.
	Pending string
	Secrets Secrets
}

// Run keeps the job's destination up to date until ctx ends, and reports each outcome. After
// a failure the destination keeps its last content.
func (j Job) Run(ctx context.Context, client *clientv3.Client, node string, log *logrus.Entry, report func(error)) {
	for delay := time.Second; ; {
		snapshot := NewSnapshot(ctx, client)
		content, err := render.Expand(filepath.Base(j.Source), j.Text, node, withSecrets{snapshot, j.Secrets})
		retry, gap := false, renderGap
		if err == nil {
			var reloaded bool
			reloaded, err = j.apply(ctx, content, log)
			if reloaded {
				gap = reloadGap
			}
			retry = err != nil
		}
		if ctx.Err() != nil {
			return
		}
		report(err)
		earliest := time.After(gap)
		if retry { // the cause may be outside the store
			limited, cancel := context.WithTimeout(ctx, delay)
			snapshot.await(limited)
			cancel()
			delay = min(2*delay, maxRetryDelay)
		} else {
			snapshot.await(ctx)
			delay = time.Second
		}
		select {
		case <-ctx.Done():
			return
		case <-earliest:
		}
	}
}

func (j Job) apply(ctx context.Context, content []byte, log *logrus.Entry) (reloaded bool, err error) {
	uid, gid := owner.None, owner.None
	if j.Owner != "" {
		uid, gid, err = owner.Parse(j.Owner)
		if err != nil {
			return false, fmt.Errorf("OWNER: %w", err)
		}
	}
	if !j.current(content, uid, gid) {
		if err := j.install(ctx, content, uid, gid); err != nil {
			return false, err
		}
		log.WithField("file", j.Destination).Info("rendered a template")
	}
	if _, err := os.Stat(j.Pending); errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if j.Reload != "" {
		ctx, cancel := context.WithTimeout(ctx, reloadTimeout)
		defer cancel()
		if err := helpercall.AwaitRestartable(ctx, j.Root, os.Stderr, strings.Fields(j.Reload)...); err != nil {
			return true, fmt.Errorf("cannot reload %s: %w", j.Reload, err)
		}
		if err := probe.Run(ctx, nil, append([]string{"systemctl", "try-reload-or-restart"}, strings.Fields(j.Reload)...)...); err != nil {
			return true, fmt.Errorf("cannot reload %s: %w", j.Reload, err)
		}
	}
	return j.Reload != "", os.Remove(j.Pending)
}

func (j Job) current(content []byte, uid, gid uint32) bool {
	info, err := os.Stat(j.Destination)
	if err != nil || info.Mode() != j.Mode || info.Size() != int64(len(content)) {
		return false
	}
	stat := info.Sys().(*syscall.Stat_t)
	otherUser := uid != owner.None && stat.Uid != uid
	otherGroup := gid != owner.None && stat.Gid != gid
	if otherUser || otherGroup {
		return false
	}
	old, err := os.ReadFile(j.Destination)
	return err == nil && bytes.Equal(old, content)
}

// A Rejection is the failure of a CHECK. Its text may have the command's output, which is only for the node's own users.
type Rejection struct {
	error
	Public error // without the output, for the cluster's store
}

func (j Job) rejection(ofCheck error) Rejection {
	const format = "CHECK rejects the new %s: %w"
	public := fmt.Errorf(format, j.Destination, cmp.Or(errors.Unwrap(ofCheck), ofCheck))
	if j.Mode&0o004 == 0 { // the output may quote the file, and every user can read the error
		return Rejection{public, public}
	}
	return Rejection{fmt.Errorf(format, j.Destination, ofCheck), public}
}

// install stages the content beside the destination, checks it there, and renames it.
func (j Job) install(ctx context.Context, content []byte, uid, gid uint32) error {
	dir, name := filepath.Split(j.Destination)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	staged := filepath.Join(dir, ".staged-"+name) // one name, so that crashes do not pile up files
	_ = os.Remove(staged)
	file, err := os.OpenFile(staged, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(staged) }()
	_, err = file.Write(content)
	if err == nil {
		err = file.Chown(int(int32(uid)), int(int32(gid)))
	}
	if err == nil {
		err = file.Chmod(j.Mode)
	}
	if err == nil {
		err = file.Sync()
	}
	if err := errors.Join(err, file.Close()); err != nil {
		return err
	}
	if j.Check != "" {
		ctx, cancel := context.WithTimeout(ctx, checkTimeout)
		defer cancel()
		if err := probe.Run(ctx, []string{"STAGED=" + staged}, "/bin/sh", "-c", j.Check); err != nil {
			return j.rejection(err)
		}
	}
	if err := os.WriteFile(j.Pending, nil, 0o600); err != nil {
		return err
	}
	if err := os.Rename(staged, j.Destination); err != nil {
		return err
	}
	return atomicfile.SyncDir(dir)
}
