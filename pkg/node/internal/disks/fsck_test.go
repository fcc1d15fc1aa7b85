package disks

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/disk/ext4"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

func TestCheckAndRepair(t *testing.T) {
	need.Programs(t, "mke2fs")
	t.Setenv("PATH", os.Getenv("PATH")+":/sbin")
	device, runs := filepath.Join(t.TempDir(), "disk"), 0
	tool := func(name string, args ...string) error {
		runs++
		return exec.Command(name, args...).Run()
	}
	clean := func() bool {
		_, condition, err := examineIdle(device)
		return err == nil && condition == ext4.Clean
	}
	damage := func(request string) {
		require.NoError(t, tool("debugfs", "-w", "-R", request, device))
		require.NoError(t, tool("debugfs", "-w", "-R", "ssv state 2", device))
	}
	require.NoError(t, exec.Command("mke2fs", "-q", "-t", "ext4", device, "8M").Run())
	if err := CheckFilesystem(device, tool); err != nil || runs > 0 {
		t.Errorf("a clean file system: %d runs, %v", runs, err)
	}
	damage("sif lost+found links_count 9")
	if err := CheckFilesystem(device, tool); err != nil || !clean() {
		t.Errorf("a wrong count: %v", err)
	}
	damage("clri <2>")
	if err := CheckFilesystem(device, tool); err == nil || !strings.Contains(err.Error(), "nodectl fsck --repair "+device) || clean() {
		t.Errorf("a lost root directory: %v", err)
	}
	if err := RepairFilesystem(device, tool); err != nil || !clean() {
		t.Errorf("its repair: %v", err)
	}

	var ran string
	note := func(name string, _ ...string) error {
		ran = name
		return nil
	}
	for signature, want := range map[string]string{"XFSB\x00\x00\x10\x00": "xfs_repair", "other data": ""} {
		ran = ""
		require.NoError(t, os.WriteFile(device, append([]byte(signature), make([]byte, 1<<20)...), 0o600))
		require.NoError(t, CheckFilesystem(device, note))
		if ran != "" {
			t.Errorf("%q is checked with %s", signature, ran)
		}
		if err := RepairFilesystem(device, note); ran != want || (err == nil) != (want != "") {
			t.Errorf("%q is repaired with %q: %v", signature, ran, err)
		}
	}
}
