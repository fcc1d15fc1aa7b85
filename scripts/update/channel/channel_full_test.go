//go:build full

package channel

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/scripts/internal/sequence"
)

// TestEveryStore has all three ways of a bucket with conditional writes, and real servers.
func TestEveryStore(t *testing.T) {
	p := buildProduct(t)
	for name, newStore := range map[string]func(*testing.T) store{
		"directory": inDirectory, "registry": inRegistry, "heeding": inBucket(heeded), "ignoring": inBucket(ignored), "refusing": inBucket(refused),
		"distribution": inDistribution, "seaweedfs": inSeaweedFS,
	} {
		t.Run(name, func(t *testing.T) { sequence.Run(t, sequence.Size{Seeds: 1, Steps: 12}, worldIn(p, newStore)) })
	}
}

func freePort(t *testing.T) int {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	require.NoError(t, listener.Close())
	return listener.Addr().(*net.TCPAddr).Port
}

// startServer returns when a request succeeds.
func startServer(t *testing.T, cmd *exec.Cmd, method, url string) {
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		require.NoError(t, cmd.Process.Kill())
		_ = cmd.Wait() // it reports the signal
	})
	awaitSuccess(t, method, url)
}

func awaitSuccess(t *testing.T, method, url string) {
	require.Eventually(t, func() bool {
		_, err := request(method, url, "")
		return err == nil
	}, 3*time.Minute, 200*time.Millisecond, url)
}

func inDistribution(t *testing.T) store {
	unpacked, err := exec.Command("../../unpack-debian", "registry", "docker-registry").Output()
	require.NoError(t, err)
	dir, address := t.TempDir(), fmt.Sprint("127.0.0.1:", freePort(t))
	config := fmt.Sprintf("version: 0.1\nstorage: {filesystem: {rootdirectory: %s}, delete: {enabled: true}}\nhttp: {addr: %q}\n", dir, address)
	require.NoError(t, os.WriteFile(dir+"/config.yml", []byte(config), 0o600))
	program := filepath.Join(strings.TrimSpace(string(unpacked)), "usr/bin/docker-registry")
	startServer(t, exec.Command(program, "serve", dir+"/config.yml"), http.MethodGet, "http://"+address+"/v2/")
	return registryAt("http://" + address)
}

// installSeaweedFS returns the program of conda-forge's build, because Debian has none.
func installSeaweedFS(t *testing.T) string {
	const version = "4.18"
	cache, err := os.UserCacheDir()
	require.NoError(t, err)
	prefix := filepath.Join(cache, "corebox", "seaweedfs-"+version)
	program := filepath.Join(prefix, "bin/weed")
	if _, err := os.Stat(program); err == nil {
		return program
	}
	require.NoError(t, os.RemoveAll(prefix))
	output, err := exec.Command("micromamba", "create", "-q", "-y", "-p", prefix, "--override-channels", "-c", "conda-forge", "seaweedfs="+version).CombinedOutput()
	require.NoError(t, err, "%s", output)
	return program
}

func inSeaweedFS(t *testing.T) store {
	weed := installSeaweedFS(t)
	port, config := freePort(t), t.TempDir()+"/s3.json"
	require.NoError(t, os.WriteFile(config, []byte(`{"identities": [{"name": "anonymous", "actions": ["Admin", "Read", "Write", "List"]}]}`), 0o600))
	args := []string{"server", "-s3", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-dir=" + t.TempDir(), "-master.telemetry=false", "-master.volumeSizeLimitMB=16"}
	args = append(args, "-s3.config="+config, fmt.Sprint("-s3.port=", port), "-s3.port.iceberg=0")
	for _, name := range []string{"master.port", "master.port.grpc", "volume.port", "volume.port.grpc", "filer.port", "filer.port.grpc", "s3.port.grpc"} {
		args = append(args, fmt.Sprintf("-%s=%d", name, freePort(t)))
	}
	s := bucketAt(fmt.Sprint("http://127.0.0.1:", port))
	startServer(t, exec.Command(weed, args...), http.MethodPut, s.url)
	awaitSuccess(t, http.MethodPut, s.url+"/ready")
	return s
}
