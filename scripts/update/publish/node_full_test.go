//go:build full

package main

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"regexp"
	"testing"
	"time"

	"github.com/erofs/go-erofs"
	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/update/agent"
	"github.com/corebox-os/corebox/pkg/update/bootdisk"
	"github.com/corebox-os/corebox/pkg/update/bootdisk/disktest"
	"github.com/corebox-os/corebox/pkg/update/control"
	"github.com/corebox-os/corebox/pkg/update/gate"
	"github.com/corebox-os/corebox/pkg/update/release"
	"github.com/corebox-os/corebox/scripts/internal/publisher"
)

// A node is the real updater on a disk file. A model of the bootloader stands in for the reboot, and
// every boot is healthy. Nobody sends the updater a command.
type node struct {
	t            *testing.T
	dir, running string
	reboots      chan struct{}
	stop         func()
}

// installNode boots the channel's current release.
func installNode(t *testing.T) *node {
	settings, err := publisher.Read()
	require.NoError(t, err)
	slot := t.TempDir()
	_, err = release.Download(t.Context(), settings.URL, slot, release.DownloadOptions{Root: settings.Root})
	require.NoError(t, err)
	n := &node{t: t, dir: t.TempDir(), reboots: make(chan struct{}, 1)}
	require.NoError(t, disktest.MakeImage(n.dir+"/disk", slot))
	writeAll(t, n.dir+"/etc/corebox", map[string]string{
		"update-root.json": string(settings.Root),
		"update.conf":      "REPOSITORY=" + settings.URL + "\nCHECK_INTERVAL=1s\nREBOOT_STRATEGY=immediate\n",
	})
	n.boot()
	t.Cleanup(func() { n.stop() })
	return n
}

func (n *node) openDisk() (*bootdisk.Disk, error) {
	return bootdisk.OpenImage(n.dir+"/disk", n.running)
}

func (n *node) boot() {
	var err error
	n.running, err = disktest.Boot(n.dir + "/disk")
	require.NoError(n.t, err)
	disk, err := n.openDisk()
	require.NoError(n.t, err)
	require.NoError(n.t, errors.Join(disk.Bless(), disk.Close()))

	log := logrus.New()
	log.Out = n.t.Output()
	no := func(context.Context) bool { return false }
	ready := make(chan struct{})
	options := agent.Options{
		Root: n.dir, Dir: n.dir + "/state", Socket: n.dir + "/socket", Disk: n.openDisk, Log: log, Ready: func() { close(ready) },
		Host: agent.Host{
			MachineID: "node", BootID: n.running, Name: func() string { return "node" }, Booting: no, StoreOff: no,
			Validate:  func(context.Context, string) error { return nil },
			Baseline:  func(context.Context) (gate.Baseline, error) { return gate.Baseline{Works: map[string]bool{}}, nil },
			Broadcast: func(string) int { return 0 },
			Reboot:    n.askForReboot,
		},
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- agent.Run(ctx, options) }()
	n.stop = func() {
		cancel()
		require.NoError(n.t, <-done)
	}
	select {
	case <-ready:
	case err := <-done:
		close(done)
		n.t.Fatal(err)
	}
}

func (n *node) askForReboot(context.Context) error {
	select {
	case n.reboots <- struct{}{}:
	default: // it has asked before
	}
	return nil
}

// awaitVersion reboots the node when its updater asks for that.
func (n *node) awaitVersion(version string) {
	for n.running != version {
		select {
		case <-n.reboots:
		case <-time.After(3 * time.Minute):
			n.t.Fatalf("the node stays on %s, and does not take %s", n.running, version)
		}
		n.stop()
		n.boot()
	}
}

// run returns what the program in the booted slot prints, and that slot's packages.
func (n *node) run() string {
	disk, err := n.openDisk()
	require.NoError(n.t, err)
	defer func() { require.NoError(n.t, disk.Close()) }()
	partition, _, err := disk.Source()
	require.NoError(n.t, err)
	root, err := erofs.Open(partition)
	require.NoError(n.t, err)
	program, err := fs.ReadFile(root, "usr/bin/corebox")
	require.NoError(n.t, err)
	packages, err := fs.ReadFile(root, "usr/share/corebox/manifest")
	require.NoError(n.t, err)
	require.NoError(n.t, os.WriteFile(n.dir+"/program", program, 0o755))
	return succeeds(n.t, n.dir+"/program") + " " + string(packages)
}

// awaitVulnerabilities waits until the node's status names exactly these.
func (n *node) awaitVulnerabilities(ids []string) {
	client := control.Client{Socket: n.dir + "/socket"}
	require.EventuallyWithT(n.t, func(t *assert.CollectT) {
		status, err := client.Status(n.t.Context())
		require.NoError(t, err)
		require.Equal(t, control.Idle, status.State)
		require.ElementsMatch(t, ids, regexp.MustCompile(`GO-\d+-\d+`).FindAllString(status.Reason, -1))
	}, 3*time.Minute, 100*time.Millisecond)
}
