package vm

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"sync"
	"syscall"

	"github.com/corebox-os/corebox/pkg/vm/internal/ether"
	"github.com/corebox-os/corebox/pkg/vm/qemu"
)

// The descriptors that QEMU inherits. The supervisor inherits the first.
const (
	runningFD = 3 + iota
	guestFD
	gatewayFD
)

// tpmDir, in a node's directory, has the state of its TPM. A node without it has no TPM.
const tpmDir = "tpm"

// Supervise runs QEMU in the current directory, a node's, and carries its network traffic
// until it exits. It is the process that Set.Start leaves behind for each node.
func Supervise(ctx context.Context, number int, args []string) error {
	var node record
	if err := readJSON(nodeFile, &node); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, stale := range []string{networkSocket, selfLink} {
		if err := os.Remove(stale); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	// This stays valid when the binary is replaced or removed.
	if err := os.Symlink(fmt.Sprintf("/proc/%d/exe", os.Getpid()), selfLink); err != nil {
		return err
	}
	inbox, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: networkSocket})
	if err != nil {
		return err
	}
	guest, guestFile, err := socketPair()
	if err != nil {
		return err
	}
	gateway, gatewayFile, err := socketPair()
	if err != nil {
		return err
	}
	port := ether.Port{Node: number, Guest: guest, Gateway: gateway, Inbox: inbox, Socket: func(node int) string {
		return filepath.Join("..", nodeName(node), networkSocket)
	}}
	var network sync.WaitGroup
	defer network.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	network.Go(func() { port.Run(ctx) })

	runtime.LockOSThread() // Pdeathsig is tied to the parent's thread
	defer runtime.UnlockOSThread()
	cmd := exec.CommandContext(ctx, qemu.For(node.Arch).Program(), args...)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	cmd.ExtraFiles = []*os.File{os.NewFile(runningFD, runningFile), guestFile, gatewayFile}
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM}
	if _, err := os.Stat(tpmDir); err == nil {
		stop, err := qemu.AttachTPM(cmd, tpmDir)
		if err != nil {
			return err
		}
		defer stop()
	}
	return cmd.Run()
}

// socketPair returns our end of a datagram connection, and QEMU's.
func socketPair() (net.Conn, *os.File, error) {
	fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_DGRAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, nil, err
	}
	ours := os.NewFile(uintptr(fds[0]), "network")
	conn, err := net.FileConn(ours)
	return conn, os.NewFile(uintptr(fds[1]), "network"), errors.Join(err, ours.Close())
}
