//go:build full

package agent

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/stretchr/testify/require"
	"golang.org/x/crypto/bcrypt"

	"github.com/corebox-os/corebox/pkg/update/internal/tufclient"
	"github.com/corebox-os/corebox/pkg/update/release"
)

const testUser, testPassword = "publisher", "only-for-this-test"

func printed(t *testing.T, argv ...string) string {
	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Stderr = t.Output()
	out, err := cmd.Output()
	require.NoError(t, err)
	return strings.TrimSpace(string(out))
}

// startServer returns when a program answers at a URL with a status.
func startServer(t *testing.T, cmd *exec.Cmd, url, status string) {
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		require.NoError(t, cmd.Process.Kill())
		_ = cmd.Wait() // it reports the signal
	})
	await(t, status, func() string {
		response, err := http.Get(url)
		if err != nil {
			return err.Error()
		}
		require.NoError(t, response.Body.Close())
		return response.Status
	})
}

// followAt moves the world's repository to a destination, and has a node update from there by a delta.
func (w *world) followAt(destination, url string, afterPrune func()) {
	t, dir := w.t, w.repo.Dir
	n := w.node("n", "REPOSITORY="+url+" UPDATES=off")
	at := func(use func()) {
		require.NoError(t, w.repo.At(t.Context(), destination, func() error { use(); return nil }))
	}
	at(func() {
		_, err := w.repo.Mirror(t.Context(), dir, release.MirrorOptions{})
		require.NoError(t, err)
	})
	at(func() { w.publish("2") })
	n.configure("REPOSITORY=" + url)
	n.updatesTo("2")
	n.await("from a delta")

	at(func() { w.publish("3") })
	n.updatesTo("3")
	for _, ahead := range []time.Duration{0, 48 * time.Hour} { // the second run deletes the files
		w.repo.Now = func() time.Time { return time.Now().Add(ahead) }
		at(func() {
			removed, err := w.repo.Prune(release.PruneOptions{Keep: 1})
			deletes := ahead > 0 || strings.HasPrefix(destination, "oci") // a bucket spares recent uploads
			if err != nil || (removed.Files > 0) != deletes {
				t.Fatalf("pruned %+v, %v", removed, err)
			}
		})
	}
	afterPrune()
	root, err := release.FirstRoot(dir)
	require.NoError(t, err)
	m, err := release.Verify(t.Context(), url, release.VerifyOptions{Root: root})
	require.NoError(t, err)

	client, err := tufclient.New(tufclient.Config{URLs: []string{url}, Root: root})
	require.NoError(t, err)
	full, _ := m.Releases[0].Payload("")
	rest, err := client.Open(t.Context(), full, 1000)
	require.NoError(t, err)
	if size, err := io.Copy(io.Discard, rest); err != nil || size != full.Info.Size-1000 || len(m.Releases) != 1 {
		t.Errorf("a resumed download has %d of %d bytes: %v; releases: %d", size, full.Info.Size, err, len(m.Releases))
	}
	require.NoError(t, rest.Close())
}

func TestUpdatesFromARealRegistry(t *testing.T) {
	w, dir, address := newWorld(t), t.TempDir(), freeAddress(t)
	program := printed(t, "../../../scripts/unpack-debian", "registry", "docker-registry") + "/usr/bin/docker-registry"
	hash, err := bcrypt.GenerateFromPassword([]byte(testPassword), bcrypt.MinCost)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(dir+"/users", fmt.Appendf(nil, "%s:%s\n", testUser, hash), 0o600))
	config := fmt.Sprintf("version: 0.1\nstorage: {filesystem: {rootdirectory: %s}, delete: {enabled: true}}\nhttp: {addr: %q}\nauth: {htpasswd: {realm: test, path: %[1]s/users}}\n", dir, address)
	require.NoError(t, os.WriteFile(dir+"/config.yml", []byte(config), 0o600))
	startServer(t, exec.Command(program, "serve", dir+"/config.yml"), "http://"+address+"/v2/", "401")

	location := fmt.Sprintf("oci+http://%s:%s@%s/corebox/updates", testUser, testPassword, address)
	wrong := w.node("wrong", "REPOSITORY="+strings.Replace(location, testPassword, "wrong", 1))
	wrong.await("HTTP 401.*credentials")
	w.followAt(location, location, func() {
		if report := printed(t, program, "garbage-collect", dir+"/config.yml"); !strings.Contains(report, "blob eligible for deletion") {
			t.Errorf("the registry frees nothing:\n%s", report)
		}
	})
}

func TestUpdatesFromARealBucket(t *testing.T) {
	require.NoError(t, os.Setenv("AWS_ACCESS_KEY_ID", testUser)) // t.Setenv refuses a parallel test
	require.NoError(t, os.Setenv("AWS_SECRET_ACCESS_KEY", testPassword))
	w, address := newWorld(t), freeAddress(t)
	server := exec.Command(printed(t, "../../../scripts/kv/peers/minio"), "server", "--address", address, t.TempDir())
	server.Env = []string{"HOME=" + t.TempDir(), "MINIO_ROOT_USER=" + testUser, "MINIO_ROOT_PASSWORD=" + testPassword, "MINIO_BROWSER=off", "MINIO_UPDATE=off"}
	startServer(t, server, "http://"+address+"/minio/health/cluster", "200")
	admin, err := minio.New(address, &minio.Options{Creds: credentials.NewStaticV4(testUser, testPassword, "")})
	require.NoError(t, err)
	require.NoError(t, admin.MakeBucket(t.Context(), "www", minio.MakeBucketOptions{}))
	require.NoError(t, admin.SetBucketPolicy(t.Context(), "www",
		`{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::www/*"}]}`))

	url := "http://" + address + "/www/corebox"
	w.followAt("s3://www/corebox?endpoint=http://"+address, url, func() {
		response, err := http.Head(url + "/" + tufclient.TimestampFile)
		require.NoError(t, err)
		require.NoError(t, response.Body.Close())
		if got := response.Header.Get("Content-Type") + " " + response.Header.Get("Cache-Control"); got != "application/json no-cache" {
			t.Errorf("the timestamp is served as %s", got)
		}
	})
}
