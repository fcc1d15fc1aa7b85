//go:build full

package sealed

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestCryptsetup has Debian's cryptsetup open the volume and add a key, which outlasts a rotation.
func TestCryptsetup(t *testing.T) {
	n, dir := newNode(t), t.TempDir()
	program, err := exec.LookPath("cryptsetup")
	if err != nil {
		program = "/sbin/cryptsetup" // not on an ordinary user's PATH
	}
	cryptsetup := func(key, args string) string {
		t.Helper()
		for name, data := range map[string][]byte{"disk": n.disk.bytes(), "key": []byte(key), "other": []byte("other")} {
			require.NoError(t, os.WriteFile(filepath.Join(dir, name), data, 0o600))
		}
		cmd := exec.Command(program, strings.Fields("--batch-mode --key-file key "+args)...)
		cmd.Dir = dir
		output, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("cryptsetup %s: %v\n%s", args, err, output)
		}
		disk, err := os.ReadFile(filepath.Join(dir, "disk"))
		require.NoError(t, err)
		n.disk.store(disk, 0)
		return string(output)
	}
	dump := strings.Join(strings.Fields(cryptsetup(n.recovery, "luksDump --dump-volume-key disk")), "")
	if !strings.Contains(dump, fmt.Sprintf("%x", n.volumeKey)) {
		t.Errorf("cryptsetup finds another volume key: %s", dump)
	}
	cryptsetup(n.recovery, "luksAddKey --pbkdf pbkdf2 --pbkdf-force-iterations 1000 disk other")
	require.NoError(t, n.start(n.disk))
	require.NoError(t, n.volume.read())
	require.NoError(t, n.volume.Rotate(n.policy(), n.note))
	for _, key := range []string{"other", n.recovery, n.recovery + "\n"} {
		cryptsetup(key, "open --test-passphrase disk")
	}
	require.NoError(t, n.start(n.disk))
}
