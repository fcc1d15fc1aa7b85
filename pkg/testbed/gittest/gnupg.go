package gittest

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// A GnuPG is a keyring of the host's gpg, whose keys have no passphrase.
type GnuPG struct {
	Home string
	t    testing.TB
}

// NewGnuPG returns an empty keyring.
func NewGnuPG(t testing.TB) GnuPG {
	t.Helper()
	need.Programs(t, "gpg", "gpg-agent", "gpgconf")
	home, err := os.MkdirTemp("", "gnupg") // the path of the agent's socket has to be short
	require.NoError(t, err)
	t.Cleanup(func() {
		require.NoError(t, exec.Command("gpgconf", "--homedir", home, "--kill", "gpg-agent").Run())
		require.NoError(t, os.RemoveAll(home))
	})
	return GnuPG{Home: home, t: t}
}

// Run returns the output of gpg.
func (g GnuPG) Run(args ...string) string { return g.RunWith("", args...) }

// RunWith is Run with a standard input.
func (g GnuPG) RunWith(input string, args ...string) string {
	g.t.Helper()
	var problem strings.Builder
	cmd := exec.Command("gpg", append([]string{"--homedir", g.Home, "--batch", "--pinentry-mode=loopback", "--passphrase="}, args...)...)
	cmd.Stdin, cmd.Stderr = strings.NewReader(input), &problem
	output, err := cmd.Output()
	require.NoError(g.t, err, "gpg %q: %s", args, &problem)
	return string(output)
}

// NewKey returns the fingerprint of a key that dates from the start of 2020.
func (g GnuPG) NewKey(address, expiry string) string {
	status := strings.Fields(g.Run("--faked-system-time=20200101T000000!", "--status-fd=1", "--quick-gen-key", address, "ed25519", "sign", expiry))
	return status[len(status)-1]
}

// Revocation returns the certificate that revokes a key.
func (g GnuPG) Revocation(fingerprint string) string {
	text, err := os.ReadFile(filepath.Join(g.Home, "openpgp-revocs.d", fingerprint+".rev"))
	require.NoError(g.t, err)
	_, block, _ := strings.Cut(string(text), "\n:")
	return block
}
