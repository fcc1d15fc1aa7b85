package boot

import (
	"crypto/ed25519"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/crypto/ssh"

	"github.com/corebox-os/corebox/pkg/boot/firstboot"
	"github.com/corebox-os/corebox/pkg/login/sshconfig/revocation"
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

func TestARescueBootAdmitsNoRevokedKey(t *testing.T) {
	newKey := func() (line, fingerprint string) {
		public, _, err := ed25519.GenerateKey(nil)
		require.NoError(t, err)
		key, err := ssh.NewPublicKey(public)
		require.NoError(t, err)
		return string(ssh.MarshalAuthorizedKey(key)), ssh.FingerprintSHA256(key)
	}
	alice, _ := newKey()
	bob, revoked := newKey()
	list := strings.TrimPrefix(revocation.ClusterFile, "/var/")
	for _, others := range []string{alice, ""} {
		s := salvage{from: t.TempDir(), to: t.TempDir(), hostname: true, keys: true}
		writeFiles(t, s.from, map[string]string{
			changesDir + "/passwd":                     "core:x:1000:1000::/var/home/core:/bin/sh\n",
			changesDir + "/group":                      "wheel:x:10:core\n",
			changesDir + "/ssh/authorized_keys.d/core": bob + others,
			"home/core/.ssh/authorized_keys":           `from="192.0.2.1",command="a b" ` + strings.TrimSpace(bob) + " bob\r\n",
			list:                                       string(revocation.Record{Key: revoked, IsRevoked: true}.Apply(nil)),
		})
		require.NoError(t, s.run())
		got, err := os.ReadFile(filepath.Join(s.to, importsDir, "ssh/authorized_keys.d/core"))
		require.NoError(t, err)
		require.Equal(t, strings.Fields(others), strings.Fields(string(got)))
		require.Equal(t, others != "", exists(filepath.Join(s.to, list)), "the list must not close the last way in")

		got, err = s.adminKeys([]byte(bob))
		require.NoError(t, err)
		require.Equal(t, strings.Fields(others), strings.Fields(string(got)), "as for the header of an encrypted STATE")
	}
}
