package become

import (
	"strings"
	"testing"
)

func TestTheCommandLearnsItsSSHSession(t *testing.T) {
	const session = "2001:db8::7 50000 2001:db8::1 22"
	for entry, want := range map[string]string{
		"SSH_CONNECTION=" + session:      "SUDO_SSH_CONNECTION=" + session,
		"SUDO_SSH_CONNECTION=" + session: "SUDO_SSH_CONNECTION=" + session,
		"SSH_CONNECTION=1 $(id) 2":       "",
		"TERM=xterm":                     "",
	} {
		if got := strings.Join(sshConnection([]string{entry}), ","); got != want {
			t.Errorf("%s: got %q", entry, got)
		}
	}
}
