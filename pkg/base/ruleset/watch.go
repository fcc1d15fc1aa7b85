package ruleset

import (
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/clock"
)

// pause limits the cost of a program that changes its own tables all the time, and the pace of a
// fight with one that keeps removing ours.
const pause = time.Second

// Subscribe returns a socket for Watch. corebox-firewall-restore.socket is the same.
func Subscribe() (*os.File, error) {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.NETLINK_NETFILTER)
	if err != nil {
		return nil, fmt.Errorf("cannot watch the nftables ruleset: %w", err)
	}
	socket := os.NewFile(uintptr(fd), "nftables")
	if err := unix.Bind(fd, &unix.SockaddrNetlink{Family: unix.AF_NETLINK, Groups: 1 << (unix.NFNLGRP_NFTABLES - 1)}); err != nil {
		return nil, errors.Join(fmt.Errorf("cannot watch the nftables ruleset: %w", err), socket.Close())
	}
	return socket, nil
}

// Watch calls check at once and after every change of the ruleset, and again while it returns
// false. It returns when ctx ends, or when nothing has happened for the time quiet, unless that is 0.
// The socket must be non-blocking.
//
// The notifications are not decoded, so it does not matter that most of a large transaction's are lost.
func Watch(ctx context.Context, socket *os.File, quiet time.Duration, check func() (done bool)) error {
	raw, err := socket.SyscallConn()
	if err != nil {
		return err
	}
	if err := ignoreOverruns(raw); err != nil {
		return fmt.Errorf("cannot watch the nftables ruleset: %w", err)
	}
	stop := context.AfterFunc(ctx, func() { _ = socket.Close() }) // which ends the read
	defer stop()
	for {
		done := check()
		if !clock.Sleep(ctx, pause) {
			return nil
		}
		if !done {
			continue
		}
		if quiet > 0 {
			_ = socket.SetReadDeadline(time.Now().Add(quiet)) // if the socket is closed, the read says so
		}
		err := raw.Read(drain)
		if ctx.Err() != nil || errors.Is(err, os.ErrDeadlineExceeded) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("cannot watch the nftables ruleset: %w", err)
		}
	}
}

// ignoreOverruns matters to systemd, which gives up a socket that has an error pending.
func ignoreOverruns(raw syscall.RawConn) error {
	var err error
	controlErr := raw.Control(func(fd uintptr) { err = unix.SetsockoptInt(int(fd), unix.SOL_NETLINK, unix.NETLINK_NO_ENOBUFS, 1) })
	return errors.Join(controlErr, err)
}

// drain discards the queued notifications, and reports whether there were any.
func drain(fd uintptr) bool {
	const most = 10000 // or a busy program could keep it here
	var first [1]byte
	for count := range most {
		if _, err := unix.Read(int(fd), first[:]); err == unix.EAGAIN {
			return count > 0
		}
	}
	return true
}
