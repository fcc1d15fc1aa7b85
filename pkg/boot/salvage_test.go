package boot

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/boot/firstboot"
)

func TestARescueBootKeepsTheInstalledSSHPort(t *testing.T) {
	const file = "/ssh/sshd_config.d/90-install.conf"
	for given, want := range map[string]string{
		"Port 2222\nHostKey /a\nDenyUsers core\n": "Port 22\nPort 2222\n",
		"Port 22\n":               "",
		"Port 70000\nPort none\n": "",
	} {
		s := salvage{from: t.TempDir(), to: t.TempDir(), hostname: true}
		writeFiles(t, s.from, map[string]string{changesDir + file: given})
		require.NoError(t, s.run())
		got, _ := os.ReadFile(filepath.Join(s.to, importsDir, file)) // it may be absent
		require.Equal(t, want, string(got))
	}
}

func TestARescueBootSaysThatAllKeysAreRevoked(t *testing.T) {
	s := salvage{from: t.TempDir(), to: t.TempDir(), hostname: true, keys: true}
	keys := filepath.Join(s.to, importsDir, "ssh/authorized_keys.d/core")
	writeFiles(t, s.from, map[string]string{"lib/corebox/machine-id": "id"})
	require.NoError(t, firstboot.State(s.from).Begin())
	require.NoError(t, s.copyKeys())
	require.NoFileExists(t, keys, "the first boot has not come to the keys")
	require.NoError(t, firstboot.State(s.from).Complete())
	require.NoError(t, s.copyKeys())
	require.FileExists(t, keys)
}
