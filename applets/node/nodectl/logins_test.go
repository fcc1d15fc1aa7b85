package nodectl

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/crypto/ssh"

	"github.com/corebox-os/corebox/pkg/app/client/apps"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/login/sshconfig/revocation"
	"github.com/corebox-os/corebox/pkg/node/plan"
)

func TestOperandsNameKeys(t *testing.T) {
	const line = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIDrQUUe8tpojXOKy7S9TEfte+bxkcgo3hD+iWkNA57EZ bob@pc"
	key, _, _, _, err := ssh.ParseAuthorizedKey([]byte(line))
	require.NoError(t, err)
	bob := revocation.Record{Key: ssh.FingerprintSHA256(key), Comment: "bob@pc"}
	file := func(text string) string {
		name := filepath.Join(t.TempDir(), "key")
		require.NoError(t, os.WriteFile(name, []byte(text), 0o600))
		return name
	}
	known := []revocation.Record{bob, {Key: "SHA256:other"}}
	for _, operand := range []string{bob.Key, "bob@pc", file("\ufeff# his laptop\r\n" + line + "\r\n")} {
		found, err := findKeys([]string{operand, operand}, known)
		require.NoError(t, err)
		assert.Equal(t, []revocation.Record{bob}, found)
	}
	for _, operand := range []string{"", "bob", "SHA256:short", file(""), file("nonsense"), file("-----BEGIN OPENSSH PRIVATE KEY-----")} {
		_, err := findKeys([]string{operand}, known)
		assert.Error(t, err, operand)
	}
}

func TestARevocationDoesNotRelyOnAnUnfinishedRollout(t *testing.T) {
	old := plan.Login{IsAdmin: true, Key: "old", Through: plan.Platform}
	added := plan.Login{IsAdmin: true, Key: "new", Through: "group admins"}
	guest, spare := plan.Login{Key: "guest", Through: plan.Platform}, plan.Login{IsAdmin: true, Key: "spare", Through: plan.Platform}
	rolling := []string{"web", "admins"}
	require.Equal(t, "admins", lastWayIn([]plan.Login{old, added, guest}, []string{"old"}, rolling))
	require.Empty(t, lastWayIn([]plan.Login{old, added, guest}, []string{"old"}, []string{"web"}), "the rollout is done")
	require.Empty(t, lastWayIn([]plan.Login{old, added, spare}, []string{"old"}, rolling), "another key stays")
	require.Empty(t, lastWayIn([]plan.Login{added, guest}, []string{"guest"}, rolling), "no administrator loses a key")
}

func TestANodeThatLosesItsLeaseIsNotAwaited(t *testing.T) {
	entry := func(name string, status *registry.Status) registry.Entry {
		return registry.Entry{Node: registry.Node{Name: name}, Status: status}
	}
	silent := os.ErrDeadlineExceeded
	asked := []apps.NodeLogins{{Node: "off", Err: silent}, {Node: "slow", Err: silent}, {Node: "done"}}
	got := markDown(asked, []registry.Entry{entry("off", nil), entry("slow", &registry.Status{}), entry("done", nil)})
	require.Equal(t, []apps.NodeLogins{{Node: "off", Err: apps.ErrNodeDown}, {Node: "slow", Err: silent}, {Node: "done"}}, got)
	require.Equal(t, asked, markDown(asked, nil), "the store does not respond")
}
