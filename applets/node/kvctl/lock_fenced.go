//go:build !client

package kvctl

import (
	"context"
	"errors"
	"os/exec"
	"runtime"
	"syscall"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/base/tty"
)

var errLockLost = errors.New("the lock was lost or could not be renewed, so the program was stopped")

// runFenced runs the program of `lock --stop-on-loss`. The session would notice a loss only after
// the TTL, when the next holder may have started, so this counts from when each renewal was SENT.
func (r *request) runFenced(ctx context.Context, session *concurrency.Session, mutex *concurrency.Mutex) error {
	ttl := time.Duration(r.Int("ttl")) * time.Second
	renewing, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	defer func() {
		limited, cancel := context.WithTimeout(renewing, time.Second)
		defer cancel()
		_ = mutex.Unlock(limited) // otherwise it expires
	}()
	renewals := make(chan time.Time)
	go confirmLock(renewing, session, mutex, ttl, renewals)
	var renewed time.Time
	select {
	case <-ctx.Done():
		return ctx.Err()
	case renewed = <-renewals:
	}
	if renewed.IsZero() {
		return errors.New("lock lost on init")
	}

	cmd := lockedCommand(mutex, r.args[1:])
	// A process group of its own could not read from the terminal.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: !tty.IsForeground(0), Pdeathsig: syscall.SIGKILL}
	runtime.LockOSThread() // Pdeathsig follows the thread
	defer runtime.UnlockOSThread()
	if err := cmd.Start(); err != nil {
		return err
	}
	return supervise(ctx, cmd, ttl, renewed, renewals)
}

// supervise waits for the program, and ends it before the TTL after the last renewal is over.
func supervise(ctx context.Context, cmd *exec.Cmd, ttl time.Duration, renewed time.Time, renewals <-chan time.Time) error {
	send := func(signal syscall.Signal) {
		if cmd.SysProcAttr.Setpgid {
			_ = syscall.Kill(-cmd.Process.Pid, signal) // they may all have exited
		} else {
			_ = cmd.Process.Signal(signal) // it may have exited
		}
	}
	defer send(syscall.SIGKILL) // what it has left behind must not outlive the lock
	exited := make(chan error, 1)
	go func() { exited <- cmd.Wait() }()
	interrupted := ctx.Done()
	for held := true; held; {
		select {
		case err := <-exited:
			return exitStatus(err)
		case <-interrupted:
			interrupted = nil
			send(syscall.SIGTERM)
		case renewed = <-renewals:
			held = !renewed.IsZero()
		case <-time.After(time.Until(renewed.Add(ttl * 2 / 3))):
			held = false
		}
	}
	send(syscall.SIGTERM)
	select {
	case <-exited: //nolint:errcheck // the lost lock is the cause
	case <-time.After(time.Until(renewed.Add(ttl * 9 / 10))):
		send(syscall.SIGKILL)
		<-exited //nolint:errcheck // the lost lock is the cause
	}
	return errLockLost
}

// confirmLock sends the time at which it began each successful renewal, and the zero time once the key is gone.
func confirmLock(ctx context.Context, session *concurrency.Session, mutex *concurrency.Mutex, ttl time.Duration, renewals chan<- time.Time) {
	store := session.Client()
	for ctx.Err() == nil {
		sent := time.Now()
		limited, cancel := context.WithTimeout(ctx, ttl/3)
		_, renewErr := store.KeepAliveOnce(limited, session.Lease())
		key, readErr := store.Get(limited, mutex.Key(), clientv3.WithCountOnly())
		cancel()
		gone := readErr == nil && key.Count == 0
		confirmed := readErr == nil && renewErr == nil
		if gone {
			sent = time.Time{}
		}
		if gone || confirmed {
			select {
			case renewals <- sent:
			case <-ctx.Done():
			}
		}
		clock.Sleep(ctx, ttl/10)
	}
}
