//go:build full

package sealed

import (
	"encoding/json"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/tpmtest"
)

// runReleased runs testdata/release030.go.txt in the source of 0.3.0, with the node's disk and TPM.
func (n *node) runReleased() (recoveryKey string) {
	t, dir := n.t, n.t.TempDir()
	output, err := exec.Command("../../../scripts/released", "binary", "0.3.0").Output()
	require.NoError(t, err)
	source, err := filepath.EvalSymlinks(filepath.Dir(strings.TrimSpace(string(output))))
	require.NoError(t, err)
	program, err := filepath.Abs("testdata/release030.go.txt")
	require.NoError(t, err)
	overlay, err := json.Marshal(map[string]map[string]string{"Replace": {source + "/pkg/state030/main.go": program}})
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(dir+"/overlay", overlay, 0o600))
	build := exec.Command("go", "build", "-overlay", dir+"/overlay", "-o", dir+"/program", "./pkg/state030")
	build.Dir, build.Stderr = source, os.Stderr
	require.NoError(t, build.Run())

	fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_SEQPACKET|syscall.SOCK_CLOEXEC, 0)
	require.NoError(t, err)
	ours, theirs := os.NewFile(uintptr(fds[0]), "tpm"), os.NewFile(uintptr(fds[1]), "tpm")
	served := make(chan error)
	go func() {
		for command := make([]byte, 4096); ; {
			size, err := ours.Read(command)
			if err != nil {
				served <- ours.Close()
				return
			}
			response, _ := n.TPM.Send(command[:size]) // the program reports a missing one
			_, _ = ours.Write(response)
		}
	}()
	require.NoError(t, os.WriteFile(dir+"/disk", n.disk.bytes(), 0o600))
	run := exec.Command(dir+"/program", dir+"/disk")
	run.ExtraFiles, run.Stderr = []*os.File{theirs}, os.Stderr
	output, err = run.Output()
	require.NoError(t, theirs.Close())
	require.NoError(t, <-served)
	require.NoError(t, err)
	disk, err := os.ReadFile(dir + "/disk")
	require.NoError(t, err)
	n.disk.store(disk, 0)
	return string(output)
}

// TestStateOf030 opens a volume that 0.3.0 has made.
func TestStateOf030(t *testing.T) {
	n := &node{Host: tpmtest.New(t), t: t, disk: &memory{pages: map[int64][]byte{}}}
	n.boot = n.Boot(tpmtest.Start{Firmware: "next"})
	next := n.policy()
	n.boot = n.Boot(tpmtest.Start{})
	saved := n.runReleased()

	v, mapping, isNew, err := Start(Partition{Disk: n.disk, Size: diskSize}, n.TPM, n.boot)
	if err != nil || isNew || v.Access().Keys != "of 0.3.0" || v.Recovery() != Shown {
		t.Fatalf("new: %t, %v", isNew, err)
	}
	n.volumeKey = mapping.Key
	if n.opens(n.disk, saved) {
		t.Fatal("the saved file opens the volume already")
	}
	require.NoError(t, v.AcceptKeyFile())
	require.NoError(t, v.Settle(n.policy(), [][]byte{next.SecureBoot}, 0))
	require.NoError(t, v.Announce(n.policy(), math.MaxInt64))
	if !n.opens(n.disk, saved) || !n.opens(n.disk, strings.TrimSpace(saved)) {
		t.Error("the key that was saved under 0.3.0 does not open the volume")
	}

	n.boot = n.Boot(tpmtest.Start{Firmware: "next"})
	require.NoError(t, n.start(n.disk))
}
