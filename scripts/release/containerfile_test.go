//go:build full

package release

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// TestContainerfile builds the image and a client on boxd.
func TestContainerfile(t *testing.T) {
	need.Root(t)
	h := host{t, t.ArtifactDir()}
	h.build(`make -s build; go mod download; go run ./scripts/image -version "$(cat VERSION)" -formats raw -out "$1/host"`, "")
	modules := httptest.NewServer(http.FileServer(http.Dir(strings.TrimSpace(h.build("go env GOMODCACHE", "")) + "/cache/download")))
	defer modules.Close()
	h.build(`unshare --mount sh -eu scripts/release/testdata/containerfile.sh "$1" -o "$1/out" --build-arg GOPROXY=`+modules.URL+" --build-arg CLIENTS=windows-amd64 .", "")

	h.build(`cmp build/corebox "$1/out/corebox"`, "^$")
	h.build(`cd "$1"; cmp host/slot/corebox.efi out/slot/corebox.efi; cmp host/slot/root.erofs out/slot/root.erofs`, "^$")
	// The UUIDs of a slot's partitions are its root hash.
	h.build(`cd "$1"; zstd -qd out/corebox.raw.zst; for dir in host out; do sgdisk -i 2 $dir/corebox.raw | grep 'unique GUID'; done | uniq -c`, "^ *2 Partition")
	h.build(`cd "$1/out"; qemu-img check corebox.qcow2; ls corebox.iso netboot/*`, "No errors")
	h.build(`cd "$1/out/clients"; unzip -t *windows-amd64.zip`, `nodectl\.exe +OK`)
}
