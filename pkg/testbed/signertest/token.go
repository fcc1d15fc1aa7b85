// Package signertest keeps keys in SoftHSM, behind the signer that the manual recommends.
package signertest

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

const module = "/usr/lib/softhsm/libsofthsm2.so"

// The kinds of key, as pkcs11-tool names them.
const (
	Ed25519 = "EC:edwards25519"
	ECDSA   = "EC:prime256v1"
	RSA     = "rsa:2048"
)

// Key generates a key in a token of its own, and returns the command that signs with it.
func Key(t testing.TB, kind string) string {
	t.Helper()
	need.Programs(t, "softhsm2-util", "pkcs11-tool")
	tokens := t.TempDir()
	config := filepath.Join(t.TempDir(), "softhsm2.conf")
	if err := os.WriteFile(config, []byte("directories.tokendir = "+tokens+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	run := func(program string, args ...string) string {
		t.Helper()
		cmd := exec.Command(program, args...)
		cmd.Env = append(cmd.Environ(), "SOFTHSM2_CONF="+config)
		output, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", program, err, output)
		}
		return strings.TrimSpace(string(output))
	}
	run("softhsm2-util", "--init-token", "--free", "--label", "test", "--pin", "1234", "--so-pin", "5678")
	run("pkcs11-tool", "--module", module, "--token-label", "test", "--login", "--pin", "1234", "--keypairgen", "--key-type", kind, "--id", "01")
	checkout := filepath.Dir(run("go", "env", "GOMOD"))
	return fmt.Sprintf("SOFTHSM2_CONF='%s' PKCS11_PIN=1234 '%s/docs/examples/pkcs11-signer' %s test 01", config, checkout, module)
}
