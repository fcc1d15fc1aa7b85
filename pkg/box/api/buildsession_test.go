package api

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/docker/cli/cli/config/configfile"
	"github.com/docker/cli/cli/config/types"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	buildclient "github.com/moby/buildkit/client"
	"github.com/moby/buildkit/session"
	"github.com/moby/buildkit/session/auth/authprovider"
	"github.com/moby/buildkit/session/filesync"
	"github.com/moby/moby/client"
	"github.com/stretchr/testify/require"
	"github.com/tonistiigi/fsutil"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
)

// connect returns Docker's client for the host.
func (h buildHost) connect() *client.Client {
	server := httptest.NewServer(h.api.Handler())
	h.Cleanup(server.Close)
	docker, err := client.New(client.WithHost("tcp://" + server.Listener.Addr().String()))
	h.check(err)
	return docker
}

// control returns BuildKit's client for the host.
func (h buildHost) control() *buildclient.Client {
	docker := h.connect()
	control, err := buildclient.New(h.Context(), "", buildclient.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
		return docker.DialHijack(ctx, "/grpc", "h2c", nil)
	}))
	h.check(err)
	h.Cleanup(func() { h.check(control.Close()) })
	return control
}

// TestBuildSession builds with files and registry credentials from a session at /session.
func TestBuildSession(t *testing.T) {
	h := newBuildHost(t, enginetest.Config(t))
	h.publish("private", "secret")
	open := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: h.mirror})
	guarded := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if user, password, _ := r.BasicAuth(); user != "me" || password != "word" {
			w.Header().Set("WWW-Authenticate", `Basic realm="test"`)
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		open.ServeHTTP(w, r)
	}))
	defer guarded.Close()
	registry := guarded.Listener.Addr().String()
	dockerfile := "FROM " + registry + "/private\nCOPY local /"
	h.build("", dockerfile, "401 Unauthorized")

	dir := t.TempDir()
	h.check(os.WriteFile(filepath.Join(dir, "Dockerfile"), []byte(dockerfile), 0o644))
	h.check(os.WriteFile(filepath.Join(dir, "local"), []byte("from the session"), 0o644))
	files, err := fsutil.NewFS(dir)
	h.check(err)
	s, err := session.NewSession(t.Context(), "")
	h.check(err)
	s.Allow(filesync.NewFSSyncProvider(filesync.StaticDirSource{"context": files, "dockerfile": files}, nil))
	logins := &configfile.ConfigFile{AuthConfigs: map[string]types.AuthConfig{registry: {Username: "me", Password: "word"}}}
	s.Allow(authprovider.NewDockerAuthProvider(authprovider.DockerAuthProviderConfig{AuthConfigProvider: authprovider.LoadAuthConfig(logins)}))
	docker := h.connect()
	var running errgroup.Group
	running.Go(func() error {
		return s.Run(t.Context(), func(ctx context.Context, protocol string, meta map[string][]string) (net.Conn, error) {
			return docker.DialHijack(ctx, "/session", protocol, meta)
		})
	})
	h.build("t=made&remote=client-session&session="+s.ID(), "", builtImage)
	h.holds("made", "local", "from the session")
	h.check(s.Close())
	h.check(running.Wait())
}

// TestPushedDigest expects the digest by which the registry serves the image, which is not its ID.
func TestPushedDigest(t *testing.T) {
	h := newBuildHost(t, enginetest.Config(t))
	control, dir, tag := h.control(), t.TempDir(), h.ref("pushed")
	h.check(os.WriteFile(filepath.Join(dir, "Dockerfile"), []byte("FROM scratch\nCOPY Dockerfile /"), 0o644))
	files, err := fsutil.NewFS(dir)
	h.check(err)
	response, err := control.Solve(t.Context(), nil, buildclient.SolveOpt{
		Frontend: "dockerfile.v0", FrontendAttrs: map[string]string{}, LocalMounts: map[string]fsutil.FS{"context": files, "dockerfile": files},
		Exports: []buildclient.ExportEntry{{Type: "moby", Attrs: map[string]string{"name": tag.String(), "push": "true"}}},
	}, nil)
	h.check(err)
	served, err := remote.Head(tag)
	h.check(err)
	if got := response.ExporterResponse["containerimage.digest"]; got != served.Digest.String() {
		t.Errorf("the build reports %s, the registry %s", got, served.Digest)
	}
}

// TestBuildCancel cancels a build that waits for a download.
func TestBuildCancel(t *testing.T) {
	h := newBuildHost(t, enginetest.Config(t))
	docker := h.connect()
	stalled := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if _, err := docker.BuildCancel(t.Context(), "slow", client.BuildCancelOptions{}); err != nil {
			t.Error(err)
		}
		<-r.Context().Done()
	}))
	defer stalled.Close()
	response, err := docker.ImageBuild(t.Context(), strings.NewReader("FROM scratch\nADD "+stalled.URL+"/file /"), client.ImageBuildOptions{Version: "2", BuildID: "slow"})
	h.check(err)
	said, err := io.ReadAll(response.Body)
	h.check(err)
	h.check(response.Body.Close())
	if !strings.Contains(string(said), `context canceled"}`) {
		t.Errorf("the build ended with %s", said[max(0, len(said)-300):])
	}
}

// TestSessionLeavesFreeSpace sends a context that fits on the disk, but only by taking its reserve.
func TestSessionLeavesFreeSpace(t *testing.T) {
	config := enginetest.Config(t)
	small := filepath.Join(config.Root, "buildkit")
	require.NoError(t, os.Mkdir(small, 0o700))
	require.NoError(t, unix.Mount("small", small, "tmpfs", 0, "size=64m"))
	t.Cleanup(func() { _ = unix.Unmount(small, unix.MNT_DETACH) })
	h, dir := newBuildHost(t, config), t.TempDir()
	h.check(os.WriteFile(filepath.Join(dir, "Dockerfile"), []byte("FROM scratch\nCOPY big /"), 0o644))
	h.check(os.WriteFile(filepath.Join(dir, "big"), []byte(strings.Repeat("x", 61<<20)), 0o644))
	files, err := fsutil.NewFS(dir)
	h.check(err)
	_, err = h.control().Solve(t.Context(), nil, buildclient.SolveOpt{
		Frontend: "dockerfile.v0", FrontendAttrs: map[string]string{}, LocalMounts: map[string]fsutil.FS{"context": files, "dockerfile": files},
	}, nil)
	require.ErrorContains(t, err, "free for images")
}
