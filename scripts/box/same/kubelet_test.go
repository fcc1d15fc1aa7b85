//go:build full || node

package same

import (
	"os"
	"path/filepath"
	"testing"
)

// TestKubelet has a real kubelet run a pod on boxd. It takes long to build: make compat-box does
// it.
func TestKubelet(t *testing.T) {
	tools, err := filepath.Abs("../../../build/peers/cri")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(tools + "/kubelet"); err != nil {
		t.Fatalf("%v: scripts/box/peers/kubelet/build makes it", err)
	}
	files, err := filepath.Abs("testdata/kubelet")
	if err != nil {
		t.Fatal(err)
	}
	const want = "from the init container\nup\nweb-test\nended\n"
	dir, got := withBoxd(t, "kubelet", `PATH=$1:$PATH; . $2/run.sh`, tools, files)
	if got != want {
		log, _ := os.ReadFile(filepath.Join(dir, "kubelet.log"))
		t.Errorf("got %q, want %q; the end of the kubelet's log:\n%s", got, want, log[max(0, len(log)-3000):])
	}
}
