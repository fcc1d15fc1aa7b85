package gate

import (
	"context"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/update/bootdisk"
	"github.com/corebox-os/corebox/pkg/update/config"
	"github.com/corebox-os/corebox/pkg/update/control"
	"github.com/corebox-os/corebox/pkg/update/internal/lock"
)

// probeTimeout limits one call of a probe.
const probeTimeout = 2 * time.Minute

// A Node is all that the gate can see of a host. At returns one.
type Node struct {
	Disk func() (*bootdisk.Disk, error)

	root      string // of all paths
	systemctl func(ctx context.Context, args ...string) (output string, err error)
	network   func() survey
	// store makes a linearizable read. Its error wraps lock.ErrOutage if the fault is elsewhere.
	store         func(context.Context, config.KV) error
	engine        func(context.Context) (engineState, error)
	runHealthTest func(context.Context, containerState) error
	updaterStatus func(context.Context) (control.Status, error)
	updaterCheck  func(context.Context) error

	uptime func() time.Duration
	sleep  func(context.Context, time.Duration) error
}

// At returns the host that this process runs on, with its files and sockets below root.
func At(root string) Node {
	engine := engineClient(filepath.Join(root, dockerSocket))
	updater := control.Client{Socket: filepath.Join(root, control.Socket)}
	return Node{
		Disk: bootdisk.Open, root: root, systemctl: systemctl, network: network, store: lock.Probe,
		engine: engine.state, runHealthTest: engine.runHealthTest, updaterStatus: updater.Status,
		updaterCheck: func(ctx context.Context) error {
			_, err := updater.Do(ctx, control.Command{Verb: "check"})
			return err
		},
		uptime: uptime, sleep: sleep,
	}
}

func (n Node) path(name string) string { return filepath.Join(n.root, name) }

func (n Node) exists(name string) bool {
	_, err := os.Stat(n.path(name))
	return err == nil
}

// settings returns the valid settings; the updater reports the others.
func (n Node) settings() config.Config {
	c, _ := config.Load(n.root)
	return c
}

func uptime() time.Duration {
	var now unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_MONOTONIC, &now) // cannot fail for this clock
	return time.Duration(now.Nano())
}
