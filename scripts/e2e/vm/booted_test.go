//go:build full

package vm_test

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/vm/qemu"
	"github.com/corebox-os/corebox/scripts/vm"
)

// plainNode is the machine of the snapshot.
var plainNode = vm.Config{DiskSize: "8G"}

// booted returns a healthy node without a config, for a test whose subject is not the boot.
// It is a copy of a snapshot, so all such nodes have one identity, and its console has no
// earlier output. ports and servers are as in vm.Config.
func booted(t *testing.T, ports, servers map[int]int) *node {
	t.Helper()
	snapshot := currentSnapshot(t)
	config := plainNode
	config.Ports = ports
	config.Servers = servers
	public, err := os.ReadFile(filepath.Join(snapshot, "key.pub"))
	require.NoError(t, err)
	config.Secrets = map[string]string{"ssh.authorized_keys.core": string(public)}
	n := startWith(t, config, func(ctx context.Context, config vm.Config) (*vm.Machine, error) {
		return vm.Resume(ctx, config, snapshot)
	})
	command(t, exec.Command("cp", filepath.Join(snapshot, "key"), filepath.Join(snapshot, "key.pub"), filepath.Dir(n.key)))
	// The first login is slow, and would leave the clock behind.
	n.run("true")
	n.run(fmt.Sprintf("become date -s @%d", time.Now().Unix()+1))
	return n
}

// currentSnapshot returns the directory of the image's snapshot. The first test to ask boots the node.
func currentSnapshot(t *testing.T) string {
	t.Helper()
	dir, err := os.Open(build)
	require.NoError(t, err)
	defer func() { _ = dir.Close() }() // releases the lock
	require.NoError(t, unix.Flock(int(dir.Fd()), unix.LOCK_EX))

	all, err := filepath.Abs(filepath.Join(build, "snapshot"))
	require.NoError(t, err)
	snapshot := filepath.Join(all, snapshotName(t))
	if _, err := os.Stat(snapshot); err == nil {
		return snapshot
	}
	require.NoError(t, os.RemoveAll(all))
	unfinished := filepath.Join(all, "unfinished")
	require.NoError(t, os.MkdirAll(unfinished, 0o700))
	n := boot(t, plainNode)
	n.run("become systemctl is-system-running --wait")
	require.NoError(t, n.Suspend(t.Context(), unfinished))
	command(t, exec.Command("cp", n.key, n.key+".pub", unfinished))
	require.NoError(t, os.Rename(unfinished, snapshot))
	return snapshot
}

// snapshotName changes whenever the image, the emulator or the code that boots it does.
func snapshotName(t *testing.T) string {
	t.Helper()
	emulator, err := exec.LookPath(qemu.Program)
	require.NoError(t, err)
	firmware, _, err := qemu.Firmware()
	require.NoError(t, err)
	sources, err := filepath.Glob("../../vm/*.go")
	require.NoError(t, err)
	description := fmt.Sprintln(plainNode)
	for _, file := range append(sources, "booted_test.go", "node_test.go", filepath.Join(build, "corebox.raw"), emulator, firmware) {
		info, err := os.Stat(file)
		require.NoError(t, err)
		path, err := filepath.Abs(file)
		require.NoError(t, err)
		description += fmt.Sprintln(path, info.Size(), info.ModTime().UnixNano())
	}
	return fmt.Sprintf("%.8x", sha256.Sum256([]byte(description)))
}

// TestBootedNodesAreSeparate checks the harness: what one test writes, the next does not see,
// and a reboot starts from the node's own disk.
func TestBootedNodesAreSeparate(t *testing.T) {
	t.Parallel()
	first := booted(t, nil, nil)
	first.run("echo first >note; kvctl put /note first; sync")
	first.PowerCut()

	second := booted(t, nil, nil)
	require.Empty(t, second.run("ls; kvctl get /note"))
	require.GreaterOrEqual(t, second.run("date -u +%FT%T"), time.Now().Add(-time.Minute).UTC().Format("2006-01-02T15:04:05"))
	second.run("echo second >note; sync")
	require.NoError(t, second.Reset())
	second.up()
	require.Equal(t, "second", second.run("cat note"))
}
