package survey

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLogins(t *testing.T) {
	root := t.TempDir()
	require.NoError(t, os.MkdirAll(filepath.Join(root, "proc/net"), 0o755))
	const mapped = "0000000000000000FFFF0000"
	var table []byte
	for client, state := range []string{"01", "01", "06", "01"} {
		table = fmt.Appendf(table, "0: %s0500000A:0016 %[1]s%02X0200C0:C001 %s\n", mapped, client, state)
	}
	require.NoError(t, os.WriteFile(filepath.Join(root, "proc/net/tcp6"), table, 0o644))
	var ends []func()
	for client := range 3 { // the fourth has not logged in
		ended, err := NoteLogin(root, netip.MustParseAddrPort(fmt.Sprintf("[::ffff:192.0.2.%d]:49153", client)), netip.MustParseAddrPort("10.0.0.5:22"))
		require.NoError(t, err)
		ends = append(ends, ended)
	}
	t.Setenv("SSH_CONNECTION", "")
	t.Setenv("SUDO_SSH_CONNECTION", "192.0.2.1 49153 10.0.0.5 22")
	require.Equal(t, "[{192.0.2.1 10.0.0.5 }]", fmt.Sprint(Logins(root, nil)))
	t.Setenv("SUDO_SSH_CONNECTION", "192.0.2.9 49153 10.0.0.5 22") // as in an old tmux
	require.Equal(t, "[{192.0.2.0 10.0.0.5 } {192.0.2.1 10.0.0.5 }]", fmt.Sprint(Logins(root, nil)))
	ends[0]()
	require.Len(t, Logins(root, nil), 1)
}
