package vm

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/vm/internal/ether"
	"github.com/corebox-os/corebox/pkg/vm/qemu"
)

// startTries is for another program that takes a port between our choice and QEMU's start. QEMU then exits
// as it does for any other mistake, at once and before the guest runs, so every such exit is tried again.
const startTries = 3

// start powers a node on, under a supervisor that outlives this process.
func (n *Node) start(ctx context.Context, boot Boot, accel string) (err error) {
	_ = os.Rename(n.path(consoleLog), n.path(consoleLog+".1")) // the first start has none
	for range startTries {
		err = n.tryStart(ctx, boot, accel)
		if !errors.Is(err, qemu.ErrExited) {
			break
		}
	}
	return err
}

func (n *Node) tryStart(ctx context.Context, boot Boot, accel string) error {
	ports, err := choosePorts(n.number, boot.Publish)
	if err != nil {
		return err
	}
	n.record.Boot, n.record.Ports, n.record.Emulated = boot, ports, accel != "kvm"
	args, err := n.arguments(accel)
	if err != nil {
		return err
	}
	if err := errors.Join(n.save(), n.linkServed(boot.Serve)); err != nil {
		return err
	}
	exited, err := n.spawn(args)
	if err != nil {
		return fmt.Errorf("cannot start %s: %w", n.Name, err)
	}
	// Not interruptible: the node must be either off or able to take a command to stop.
	if err := n.monitor(context.WithoutCancel(ctx), "query-status", exited); err != nil {
		select { // for its last words, and its lock
		case <-exited:
			err = qemu.ErrExited // also if it had accepted the connection
		case <-time.After(10 * time.Second):
		}
		said, _ := os.ReadFile(n.path(qemuLog))
		return fmt.Errorf("cannot start %s: %w\n%s", n.Name, err, bytes.TrimSpace(said))
	}
	return nil
}

func (n *Node) spawn(args []string) (exited <-chan struct{}, err error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	running, err := os.OpenFile(n.path(runningFile), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	defer func() { _ = running.Close() }()
	if err := unix.FcntlFlock(running.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_WRLCK}); err != nil {
		return nil, err
	}
	log, err := os.Create(n.path(qemuLog))
	if err != nil {
		return nil, err
	}
	defer func() { _ = log.Close() }()
	cmd := &exec.Cmd{
		Path: self, Args: append([]string{"vm", "supervise", strconv.Itoa(n.number)}, args...), Dir: n.path(""),
		Stdout: log, Stderr: log, ExtraFiles: []*os.File{running}, SysProcAttr: &syscall.SysProcAttr{Setsid: true},
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	done := make(chan struct{})
	go func() {
		_ = cmd.Wait() // its log says why
		close(done)
	}()
	return done, nil
}

// arguments are QEMU's. Paths are relative to the node's directory, so they need no escaping.
func (n *Node) arguments(accel string) ([]string, error) {
	firmware, err := n.firmware()
	if err != nil {
		return nil, err
	}
	key, err := os.ReadFile(n.set.path(keyFile + ".pub"))
	if err != nil {
		return nil, err
	}
	return slices.Concat(n.system().Machine(accel, n.record.Boot.CPUs, n.record.Boot.Memory), firmware, n.system().CDROM(seedFile), qemu.Credential("ssh.authorized_keys.core", string(key)), []string{
		"-name", n.Name, "-display", "none", "-monitor", "none",
		"-drive", "if=none,id=disk,format=raw,discard=unmap,file=" + diskFile, "-device", "virtio-blk-pci,drive=disk,bootindex=1",
		"-device", "virtio-rng-pci",
		"-netdev", fmt.Sprint("socket,id=guest,fd=", guestFD), "-device", "virtio-net-pci,netdev=guest,mac=" + ether.MAC(n.number).String(),
		"-netdev", fmt.Sprint("socket,id=uplink,fd=", gatewayFD), "-netdev", n.gateway(),
		"-netdev", "hubport,id=hub0,hubid=0,netdev=uplink", "-netdev", "hubport,id=hub1,hubid=0,netdev=gateway",
		"-chardev", "socket,id=console,server=on,wait=off,path=" + consoleSocket + ",logfile=" + consoleLog, "-serial", "chardev:console",
		"-qmp", "unix:" + monitorSocket + ",server=on,wait=off",
	}), nil
}

func (n *Node) gateway() string {
	address := ether.Address(n.number)
	gateway := "user,id=gateway,dhcpstart=" + address
	if n.record.Boot.Offline {
		gateway += ",restrict=on"
	}
	for _, guest := range slices.Sorted(maps.Keys(n.record.Ports)) {
		gateway += fmt.Sprintf(",hostfwd=tcp:127.0.0.1:%d-%s:%d", n.record.Ports[guest], address, guest)
	}
	if n.record.Boot.Serve != "" {
		gateway += ",guestfwd=tcp:" + serveAddress + ":80-cmd:./" + selfLink + " serve"
	}
	return gateway
}

// linkServed points the node's link at the directory to serve, if any.
func (n *Node) linkServed(dir string) error {
	if err := os.Remove(n.path(servedLink)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if dir == "" {
		return nil
	}
	return os.Symlink(dir, n.path(servedLink))
}

// choosePorts finds a free port on 127.0.0.1 for each forwarded one, the customary one if it can.
func choosePorts(number int, publish []int) (map[int]int, error) {
	offset := number - 1
	ports := map[int]int{}
	for _, port := range publish {
		ports[port] = port + offset
	}
	ports[22], ports[80], ports[2379] = 2222+offset, 8080+offset, 2379+100*offset
	for _, guest := range slices.Sorted(maps.Keys(ports)) {
		listener, err := net.Listen("tcp4", fmt.Sprint("127.0.0.1:", ports[guest]))
		if err != nil {
			if listener, err = net.Listen("tcp4", "127.0.0.1:0"); err != nil {
				return nil, fmt.Errorf("cannot find a free port: %w", err)
			}
		}
		defer func() { _ = listener.Close() }()
		ports[guest] = listener.Addr().(*net.TCPAddr).Port
	}
	return ports, nil
}
