//go:build full

package calls

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/scripts/internal/sequence"
)

var record = flag.Bool("record", false, "let TestRecord write "+recordingFile)

func startDockerd(t *testing.T) *daemon {
	peers, err := filepath.Abs("../../../build/peers/docker/usr")
	require.NoError(t, err)
	require.FileExists(t, peers+"/sbin/dockerd", "scripts/box/peers/build makes it")
	path := "PATH=" + peers + "/sbin:" + peers + "/bin:" + os.Getenv("PATH")
	d := newDaemon(t)
	config := fmt.Sprintf("version = 2\nroot = %q\nstate = %q\ndisabled_plugins = [\"io.containerd.grpc.v1.cri\"]\n[grpc]\naddress = %q\n", d.dir+"/c", d.dir+"/cs", d.dir+"/c.sock")
	require.NoError(t, os.WriteFile(d.dir+"/containerd.toml", []byte(config), 0o600))
	containerd := d.spawn("env", path, "containerd", "-c", d.dir+"/containerd.toml")
	t.Cleanup(func() { containerd.stop(syscall.SIGTERM) })
	require.Eventually(t, func() bool { return syscall.Access(d.dir+"/c.sock", 0) == nil }, patience, 10*time.Millisecond)
	d.serve("env", path, "dockerd", "--containerd", d.dir+"/c.sock", "--pidfile", d.dir+"/pid", "--exec-opt", "native.cgroupdriver=cgroupfs",
		"--live-restore", "--iptables=false")
	return d
}

// A liveComparison generates its calls, and has dockerd as its reference.
type liveComparison struct {
	*comparison
	generator generator
}

func newLiveComparison(t *testing.T) *liveComparison {
	return &liveComparison{comparison: newComparison(t, startDockerd(t), 3*time.Second)}
}

func (c *liveComparison) Next(random *rand.Rand) string {
	c.generator.Rand = random
	c.generator.see(c.agreed)
	return c.generator.next()
}

func TestAgainstDockerd(t *testing.T) {
	sequence.Run(t, sequence.Size{Seeds: 1, Steps: 500}, func(t *testing.T) sequence.World { return newLiveComparison(t) })
}

// TestRecord checks that dockerd still gives the recorded answers. The recording begins with
// the sequences that have failed, and goes on with generated calls.
func TestRecord(t *testing.T) {
	failed, err := os.ReadFile("testdata/failed.txt")
	require.NoError(t, err)
	c := newLiveComparison(t)
	sequence.Replay(t, func(*testing.T) sequence.World { return c }, string(failed))
	c.generator.symbols = 1000
	random := rand.New(rand.NewPCG(1, 0))
	for range 300 {
		require.NoError(t, c.Do(c.Next(random)))
	}
	text := strings.Join(c.recording, "\n") + "\n"
	if *record {
		require.NoError(t, os.WriteFile(recordingFile, []byte(text), 0o644))
	}
	recorded, err := os.ReadFile(recordingFile)
	require.NoError(t, err)
	require.Equal(t, string(recorded), text, "-record writes it anew")
}
