package download

import (
	"crypto/sha256"
	"fmt"
	"io"
	"log"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/registry"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"github.com/corebox-os/corebox/pkg/kubernetes/internal/plan"
)

func TestBundleIsAMirrorOnlyWhenComplete(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	server := httptest.NewServer(registry.New(registry.Logger(log.New(io.Discard, "", 0))))
	defer server.Close()
	const arch, pause = runtime.GOARCH, "registry.k8s.io/pause:3.10"
	from := plan.Spec{Version: plan.Version{Minor: 34, Patch: 3}, Mirror: t.TempDir(), Registry: server.Listener.Addr().String()}
	for _, program := range Programs() {
		path, text := Mirror(from.Mirror).url(from.Version, arch, program), []byte("#!/bin/sh\necho registry.k8s.io/etcd:3 "+pause)
		check(os.MkdirAll(filepath.Dir(path), 0o755))
		check(os.WriteFile(path, text, 0o644))
		check(os.WriteFile(path+".sha256", fmt.Appendf(nil, "%x", sha256.Sum256(text)), 0o644))
	}
	bundle := Mirror(t.TempDir())
	for _, offered := range []string{"riscv64", arch} {
		if _, err := bundle.Hashes(t.Context(), from.Version); err == nil {
			t.Fatal("an incomplete bundle has hashes")
		}
		image, err := mutate.ConfigFile(empty.Image, &v1.ConfigFile{OS: "linux", Architecture: offered})
		check(err)
		source, err := name.NewTag(from.Registry + "/pause:3.10")
		check(err)
		check(remote.Write(source, image))
		err = Bundle(t.Context(), from, arch, string(bundle))
		if offered == arch {
			check(err)
		} else if !strings.Contains(fmt.Sprint(err), "is for riscv64") {
			t.Fatalf("an image of another architecture: %v", err)
		}
	}

	version, err := bundle.Resolve(t.Context(), "1.34")
	check(err)
	spec := plan.Spec{Version: version, Mirror: string(bundle)}
	spec.Programs, err = bundle.Hashes(t.Context(), version)
	check(err)
	if !spec.Bundled() {
		t.Errorf("the images are not pinned: %v", spec.Programs)
	}
	archive := t.TempDir() + "/copy"
	check(Program(t.Context(), spec, arch, plan.ImageArchive, archive))
	_, err = tarball.ImageFromPath(archive, new(name.MustParseReference(pause).(name.Tag)))
	check(err)
}
