package agent

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sirupsen/logrus"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/systemd"
	"github.com/corebox-os/corebox/pkg/update/bootdisk"
	"github.com/corebox-os/corebox/pkg/update/control"
	"github.com/corebox-os/corebox/pkg/update/gate"
)

// A Host is what an agent needs of the running system, besides its disk.
type Host struct {
	MachineID, BootID string
	Name              func() string
	Booting           func(context.Context) bool
	StoreOff          func(context.Context) bool
	Validate          func(ctx context.Context, device string) error
	Baseline          func(context.Context) (gate.Baseline, error)
	Broadcast         func(message string) (sessions int)
	Reboot            func(context.Context) error
	// WakesUpdater reports whether systemd would start the daemon again. It is needed only with Options.Listener.
	WakesUpdater func(context.Context) bool
	// Systemd says that hooks run as transient units. Otherwise they are children of the agent.
	Systemd bool
}

// NodeOptions returns the options for the node that this process runs on.
func NodeOptions(log logrus.FieldLogger) (Options, error) {
	if _, err := os.Stat("/usr/share/corebox/manifest"); err != nil {
		return Options{}, errors.New("cannot manage updates here: this host is not a corebox node")
	}
	var ids [2]string
	for i, file := range []string{"/etc/machine-id", "/proc/sys/kernel/random/boot_id"} {
		text, err := os.ReadFile(file)
		if err != nil {
			return Options{}, err
		}
		ids[i] = strings.TrimSpace(string(text))
	}
	return Options{
		Root: "/", Dir: gate.Dir, Socket: control.Socket, Disk: bootdisk.Open, Log: log, Ready: func() {},
		Host: Host{
			MachineID: ids[0], BootID: ids[1], Name: hostname, Systemd: true,
			Booting: gate.Booting, Baseline: gate.Capture, Reboot: gate.Reboot, WakesUpdater: wakesUpdater,
			Validate:  func(ctx context.Context, device string) error { return gate.Validate(ctx, device, log.Warnf) },
			StoreOff:  func(ctx context.Context) bool { return gate.Off(ctx, "kvd.service") },
			Broadcast: func(message string) int { return broadcast("/dev", message) },
		},
	}, nil
}

func wakesUpdater(ctx context.Context) bool {
	units := []string{"updated.timer", "updated.socket"}
	text, err := systemd.Show(ctx, "/", systemd.Query{Properties: "ActiveState", Units: units})
	return err == nil && strings.Count(text, "ActiveState=active") == len(units)
}

func hostname() string {
	name, _ := os.Hostname() // only a label
	return name
}

// broadcast writes to every terminal that somebody is logged in on, and counts them.
func broadcast(dev, message string) (sessions int) {
	for _, terminal := range terminals(dev) {
		// Non-blocking: a stopped terminal must not hold up the updater.
		fd, err := unix.Open(terminal, unix.O_WRONLY|unix.O_NOCTTY|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
		if err != nil {
			continue
		}
		sessions++
		_, _ = unix.Write(fd, []byte("\r\n\aBroadcast message from updated: "+message+"\r\n"))
		_ = unix.Close(fd)
	}
	return sessions
}

// terminals lists the host's pseudo-terminals (containers have their own) and the consoles
// with a login shell. A node has no utmp.
func terminals(dev string) []string {
	found, _ := filepath.Glob(dev + "/pts/[0-9]*")
	processes, _ := filepath.Glob("/proc/[0-9]*")
	for _, process := range processes {
		input, _ := os.Readlink(process + "/fd/0") // the process may have exited
		console := strings.HasPrefix(input, dev+"/tty") || strings.HasPrefix(input, dev+"/hvc")
		if !console || slices.Contains(found, input) {
			continue
		}
		if argv, _ := os.ReadFile(process + "/cmdline"); bytes.HasPrefix(argv, []byte("-")) {
			found = append(found, input)
		}
	}
	return found
}
