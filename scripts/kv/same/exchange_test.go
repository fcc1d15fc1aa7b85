//go:build full

package same

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// TestExchange hands a store from the real etcd to kvd and back.
func TestExchange(t *testing.T) {
	script, err := filepath.Abs("testdata/exchange.sh")
	if err != nil {
		t.Fatal(err)
	}
	peers, err := filepath.Abs("../../../build/peers")
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("/bin/sh", script)
	cmd.Dir = t.TempDir()
	cmd.Env = append(os.Environ(), "PEERS="+peers)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v:\n%s", err, out)
	} else {
		t.Logf("%s", out)
	}
}
