package download

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/corebox-os/corebox/pkg/kubernetes/internal/plan"
	"github.com/corebox-os/corebox/pkg/testbed/fsynctest"
)

func TestProgramsArePinnedForBothArchitectures(t *testing.T) {
	files := fstest.MapFS{"stable-1.34.txt": {Data: []byte("v1.34.3\n")}}
	server := httptest.NewServer(http.FileServerFS(files))
	defer server.Close()
	mirror := Mirror(server.URL + "/")
	version, err := mirror.Resolve(t.Context(), "1.34")
	if err != nil || version.String() != "v1.34.3" {
		t.Fatalf("1.34 is %s: %v", version, err)
	}
	if _, err := mirror.Hashes(t.Context(), version); err == nil {
		t.Error("an empty mirror has hashes")
	}
	path := func(arch, name string) string {
		return strings.TrimPrefix(mirror.url(version, arch, name), string(mirror))
	}
	for _, arch := range []string{"amd64", "arm64"} {
		for _, name := range Programs() {
			files[path(arch, name)] = &fstest.MapFile{Data: []byte(arch + name)}
			files[path(arch, name)+".sha256"] = &fstest.MapFile{Data: fmt.Appendf(nil, "%x  %s\n", sha256.Sum256([]byte(arch+name)), name)}
		}
	}
	spec := plan.Spec{Version: version, Mirror: string(mirror)}
	spec.Programs, err = mirror.Hashes(t.Context(), version)
	if err != nil {
		t.Fatal(err)
	}
	files[path("amd64", "kubelet")].Data = []byte("changed since")
	for arch, want := range map[string]string{"arm64": "<nil>", "amd64": "the cluster has pinned", "riscv64": "no hash"} {
		if got := fmt.Sprint(Program(t.Context(), spec, arch, "kubelet", t.TempDir()+"/kubelet")); !strings.Contains(got, want) {
			t.Errorf("%s: %s", arch, got)
		}
	}
}

func TestMirrorCheck(t *testing.T) {
	for mirror, valid := range map[Mirror]bool{"": true, "https://a.example/k8s": true, "/var/bundle": true, "a.example": false, "https://me:secret@a.example": false, "https://a.example?token=1": false} {
		if err := mirror.Check(); (err == nil) != valid {
			t.Errorf("%q: %v", mirror, err)
		}
	}
}

func TestAProgramIsSynced(t *testing.T) {
	spec := plan.Spec{Version: plan.Version{Minor: 34}, Mirror: t.TempDir(), Programs: map[string]string{"amd64/kubelet": fmt.Sprintf("%x", sha256.Sum256([]byte("program")))}}
	fsynctest.Write(t, spec.Mirror, "v1.34.0/bin/linux/amd64/kubelet=program")
	fsynctest.Check(t, func(dir string) func() error {
		return func() error { return Program(t.Context(), spec, "amd64", "kubelet", dir+"/kubelet") }
	}, fsynctest.Step{Call: "fsync kubelet", Files: "kubelet=program"})
}
