package lab

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/sirupsen/logrus"

	"github.com/corebox-os/corebox/pkg/testbed"
	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/pkg/update/agent"
	"github.com/corebox-os/corebox/pkg/update/bootdisk"
	"github.com/corebox-os/corebox/pkg/update/gate"
)

// Files of a node.
const (
	imitator    = "/var/usrlocal/bin/imitate" // the test's binary
	diskImage   = "/var/lib/corebox/disk.raw"
	bootVersion = "/var/lib/corebox/booted" // the version that the loader chose
)

// Main is the TestMain of a package with labs. It gives the tests a network namespace with no way out.
// Commands that download something run before that.
func Main(m *testing.M, downloads ...string) {
	if filepath.Base(os.Args[0]) == filepath.Base(imitator) {
		if err := imitate(os.Args[1]); err != nil {
			log.Fatal(err)
		}
		return
	}
	need.LongPackage()
	if _, err := testbed.Enter(strings.Join(downloads, "\n")); err != nil {
		log.Fatal(err)
	}
	m.Run()
}

// imitate does the work of a unit that uses the boot disk, with a disk image.
func imitate(unit string) error {
	ctx, cancel := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer cancel()
	node := gate.At("/")
	node.Disk = openDisk
	switch unit {
	case "updated":
		options, err := agent.NodeOptions(logrus.New())
		if err != nil {
			return err
		}
		options.Disk = openDisk
		options.Host.Baseline = node.Capture
		options.Host.Validate = func(context.Context, string) error { return nil } // the slots hold no code
		return agent.Run(ctx, options)
	case "corebox-slot":
		return withDisk(noteTrial)
	case "corebox-health":
		return node.Pass(ctx, 0)
	case "corebox-bless":
		if err := withDisk((*bootdisk.Disk).Bless); err != nil {
			return err
		}
		return os.WriteFile("/run/corebox/blessed", nil, 0o644)
	}
	return fmt.Errorf("cannot imitate %s", unit)
}

func openDisk() (*bootdisk.Disk, error) {
	version, err := os.ReadFile(bootVersion)
	if err != nil {
		return nil, err
	}
	return bootdisk.OpenImage(diskImage, string(version))
}

func withDisk(use func(*bootdisk.Disk) error) error {
	disk, err := openDisk()
	if err != nil {
		return err
	}
	err = use(disk)
	return errors.Join(err, disk.Close())
}

func noteTrial(disk *bootdisk.Disk) error {
	state, err := disk.State()
	if err != nil {
		return err
	}
	onTrial := state.Running.Status == bootdisk.Trial && state.Other.Status == bootdisk.Good
	if !onTrial {
		return disk.Bless()
	}
	return os.WriteFile("/run/corebox/trial", []byte(state.Running.Version), 0o644)
}
