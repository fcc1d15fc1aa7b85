//go:build full || node

package same

import (
	"archive/tar"
	"bytes"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	fake "github.com/google/go-containerregistry/pkg/registry"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/vishvananda/netns"

	"github.com/corebox-os/corebox/pkg/box/image/imagetest"
)

// imageHost is where our kubelet pulls from. Critest has hosts of its own; a registry does not
// see by which name it is called.
const imageHost = "images.test"

// serveImages is a registry for all images of critest, under the names that they have on the
// real one. The program is that of testdata/image.
func serveImages(t *testing.T, listener net.Listener, program string) {
	t.Helper()
	handler := fake.New(fake.Logger(log.New(io.Discard, "", 0)))
	for ref, image := range images(t, program) {
		to, err := name.ParseReference(ref)
		if err == nil {
			err = remote.Write(to, image, remote.WithTransport(direct{handler}))
		}
		if err != nil {
			t.Fatal(ref, err)
		}
	}
	server := httptest.NewUnstartedServer(handler)
	server.Listener.Close()
	server.Listener = listener
	server.StartTLS()
	t.Cleanup(server.Close)
}

// direct hands requests to a handler, without a network.
type direct struct{ http.Handler }

func (d direct) RoundTrip(r *http.Request) (*http.Response, error) {
	answer := httptest.NewRecorder()
	if r.Body == nil {
		r.Body = http.NoBody
	}
	d.ServeHTTP(answer, r)
	got := answer.Result()
	got.Request = r
	return got, nil
}

// listenIn opens a socket in a network namespace. It stays there when the thread comes back.
func listenIn(t *testing.T, network, address string) net.Listener {
	t.Helper()
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	here, err := netns.Get()
	if err != nil {
		t.Fatal(err)
	}
	defer here.Close()
	there, err := netns.GetFromName(network)
	if err != nil {
		t.Fatal(err)
	}
	defer there.Close()
	if err := netns.Set(there); err != nil {
		t.Fatal(err)
	}
	defer netns.Set(here)
	listener, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	return listener
}

func buildImageProgram(t *testing.T) string {
	t.Helper()
	program := filepath.Join(t.TempDir(), "program")
	build := exec.Command("go", "build", "-ldflags=-s -w", "-o", program, "./testdata/image")
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return program
}

// images makes what critest pulls, out of busybox and the program in testdata/image.
func images(t *testing.T, program string) map[string]v1.Image {
	t.Helper()
	const tests, e2e = imageHost + "/k8s-staging-cri-tools/", imageHost + "/e2e-test-images/"
	code, err := os.ReadFile(program)
	if err != nil {
		t.Fatal(err)
	}
	path, err := exec.LookPath("busybox")
	if err != nil {
		t.Fatal(err)
	}
	busybox, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	tools, err := exec.Command(path, "--list").Output()
	if err != nil {
		t.Fatal(err)
	}
	files := map[string]string{
		".busybox": string(busybox), "bin/": "", "tmp/": "", "var/run/": "", "root/": "",
		"usr/bin/": "", "usr/bin/ipcs": string(code), "usr/bin/pgrep": "=> usr/bin/ipcs", // Debian's busybox has neither
		"etc/passwd": "root:x:0:0::/root:/bin/sh\nwww-data:x:33:33::/var/www:/bin/false\ndefault-user:x:1000:1000::/home:/bin/sh\nnobody:x:65534:65534::/home:/bin/false\n",
		"etc/group":  "root:x:0:\nwww-data:x:33:\ndefault-user:x:1000:\ngroup-defined-in-image:x:50000:default-user\nnobody:x:65534:\n",
	}
	for tool := range strings.FieldsSeq(string(tools)) {
		files["bin/"+tool] = "=> .busybox"
	}
	base := configured(t, imagetest.Image(t, files), v1.Config{Cmd: []string{"sh"}})
	all := map[string]v1.Image{e2e + "busybox:1.29-2": base, imageHost + "/pause:3.9": configured(t, base, v1.Config{Cmd: []string{"sleep", "1000"}})}

	for _, n := range strings.Fields("1:latest 2:latest 3:latest latest:latest digest:latest tag:test tag:all tags:1 tags:2 tags:3") {
		kind, _, _ := strings.Cut(n, ":")
		if kind == "tag" {
			kind = n
		}
		all[tests+"test-image-"+n] = added(t, base, tarOf(t, "test-"+kind, 0o644, []byte(n[:1])))
	}
	for n, user := range map[string]string{
		"user-uid": "1002", "user-username": "www-data", "user-uid-group": "1003:1004", "user-username-group": "www-data:1004", "predefined-group": "1000",
	} {
		all[tests+"test-image-"+n] = configured(t, base, v1.Config{User: user, Cmd: []string{"sh"}})
	}
	for ref, address := range map[string]string{e2e + "nginx:1.14-2": ":80", e2e + "httpd:2.4.39-4": ":80", tests + "hostnet-nginx-" + runtime.GOARCH + ":latest": ":12003"} {
		all[ref] = configured(t, added(t, base, tarOf(t, "usr/bin/nginx", 0o755, code)), v1.Config{Cmd: []string{"/usr/bin/nginx", address, "master process"}})
	}
	all[e2e+"nonewprivs:1.3"] = configured(t, added(t, base, tarOf(t, "nnp", 0o4755, code)), v1.Config{Cmd: []string{"/nnp"}})
	return all
}

func configured(t *testing.T, i v1.Image, run v1.Config) v1.Image {
	t.Helper()
	run.Env = []string{"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"}
	i, err := mutate.Config(i, run)
	if err != nil {
		t.Fatal(err)
	}
	return i
}

func added(t *testing.T, i v1.Image, layer []byte) v1.Image {
	t.Helper()
	l, err := tarball.LayerFromOpener(func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(layer)), nil })
	if err == nil {
		i, err = mutate.AppendLayers(i, l)
	}
	if err != nil {
		t.Fatal(err)
	}
	return i
}

func tarOf(t *testing.T, file string, mode int64, content []byte) []byte {
	t.Helper()
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	if err := w.WriteHeader(&tar.Header{Name: file, Mode: mode, Size: int64(len(content))}); err != nil {
		t.Fatal(err)
	}
	if _, err := w.Write(content); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}
