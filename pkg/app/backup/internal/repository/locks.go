package repository

import (
	"context"
	"errors"
	"io"

	"github.com/corebox-os/corebox/pkg/app/backup/restic"
)

// This file removes the locks that nobody is left to release.

// noProbes is a seccomp profile under which no process seems to exist: restic probes a process with SIGHUP.
const noProbes = `seccomp={"defaultAction": "SCMP_ACT_ALLOW", "syscalls": [
	{"names": ["kill", "pidfd_send_signal"], "action": "SCMP_ACT_ERRNO", "args": [{"index": 1, "value": 1, "op": "SCMP_CMP_EQ"}]}]}`

// RemoveStaleLocks is only for an operation that is exclusive. Only this group's operations on this node have its
// hostname, and no other of them runs now.
func (r *Repository) RemoveStaleLocks(ctx context.Context) error { return r.unlockAs(ctx, r.hostname) }

// unlockAs removes the locks of one host, and those that nobody has renewed for 30 minutes.
//
// restic takes a lock for stale if it has restic's own hostname and its process is gone. But restic is process 1 in
// each container, so noProbes has to tell it that the process is gone.
func (r *Repository) unlockAs(ctx context.Context, hostname string) error {
	as := *r
	as.hostname = hostname
	return as.RunOnce(ctx, Run{Args: []string{"unlock"}, Stdout: io.Discard})
}

// unlockerFor returns the hostname of a lock if its node is lost, and otherwise this node's.
func (r *Repository) unlockerFor(ctx context.Context, locked *restic.LockedError) string {
	if r.Census == nil || locked.Host == r.hostname {
		return r.hostname
	}
	census, err := r.Census(ctx)
	if err != nil {
		r.Op.Notef("cannot tell whether the node that has locked the repository is lost: %v", err)
		return r.hostname
	}
	if !census.IsLost(locked.Host, r.Owner.Group) {
		return r.hostname
	}
	return locked.Host
}

// TryLock proves that the credentials may write, unless another lock is in the way.
func (r *Repository) TryLock(ctx context.Context) error {
	beside := *r
	if beside.hostname != "" { // a backup may run beside this, and must not take the lock for stale
		beside.hostname += restic.ProbeSuffix
	}
	err := beside.RunOnce(ctx, Run{Args: []string{"cat", "config"}, Stdout: io.Discard, isBrief: true})
	if errors.Is(err, restic.ErrLocked) {
		return nil
	}
	return err
}
