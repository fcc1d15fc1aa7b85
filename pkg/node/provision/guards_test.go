package provision

import (
	"errors"
	"os"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/disk/mirror"
	"github.com/corebox-os/corebox/pkg/disk/sealed/handover"
	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/config"
	"github.com/corebox-os/corebox/pkg/node/config/document"
	"github.com/corebox-os/corebox/pkg/node/plan"
	"github.com/corebox-os/corebox/pkg/node/source"
	"github.com/corebox-os/corebox/pkg/testbed/fsynctest"
)

func TestAFailedEncryptionIsNotRequestedAgain(t *testing.T) {
	n, _ := withTPM(t)
	n.write(handover.FailedFile, "the TPM is locked out\n")
	require.EqualError(t, (&boot{Node: &n.Node}).mayEncrypt(new(config.Config), source.Data{Keys: []string{publicKey}}), "the TPM is locked out")
}

func TestAnyKeyBesideAnSSHDThatHasRunCountsAsALogin(t *testing.T) {
	for _, keys := range []string{keyCredential, "/var/home/alice/.ssh/authorized_keys"} {
		n, _ := withTPM(t, "/var/lib/corebox/ssh/ssh_host_ed25519_key", keys)
		require.True(t, n.hadLogins(), keys)
	}
}

func TestWhichBootsPlanAMirror(t *testing.T) {
	for name, c := range map[string]struct {
		prepare func(*testNode, *boot)
		planned bool
	}{
		"a first boot":           {func(*testNode, *boot) {}, true},
		"a live node":            {func(n *testNode, _ *boot) { n.must(os.Remove(n.path(stateDevice))) }, false},
		"another root directory": {func(n *testNode, _ *boot) { n.surveyMirror = nil }, false},
		"a used node whose STATE is an array": {func(n *testNode, b *boot) {
			n.write(mirror.Dir+"/note", "")
			b.used = true
		}, true},
		"one with a late disk": {func(n *testNode, _ *boot) {
			later := n.surveyMirror
			n.surveyMirror = func(config.Mirror) (mirrorPlan, error) {
				n.surveyMirror = later
				return nil, errors.New("cannot find sdb")
			}
		}, true},
	} {
		n, _ := withTwoDisks(t)
		b := &boot{Node: &n.Node}
		c.prepare(n, b)
		wanted := config.Load("f", []byte(butane+twoDisks), config.Options{}, new(document.Report))
		synctest.Test(t, func(t *testing.T) {
			planned, err := b.planMirror(t.Context(), wanted)
			require.Equal(t, c.planned, planned != nil, name)
			require.Equal(t, !c.planned, errors.Is(err, ErrRefused), name)
		})
		require.Equal(t, c.planned, strings.Contains(n.commands.String(), "udevadm settle"), name)
	}
}

func TestWhichChangesLoseContent(t *testing.T) {
	file := func(text string) change.Entry { return change.NewFile(0o644, text) }
	standard, err := plan.Image{}.Lookup("/etc/hosts")
	require.NoError(t, err)
	shared := []plan.Record{{Written: map[string]string{"/etc/hosts": file("own").Fingerprint()}}}
	for name, c := range map[string]struct {
		before, after change.Entry
		records       []plan.Record
		loses         bool
	}{
		"an edited file":                  {before: file("own"), after: file("new"), loses: true},
		"one that a config only added to": {before: file("own"), after: file("new"), records: shared, loses: true},
		"one that is extended":            {before: file("own"), after: file("own, and more")},
		"an empty one":                    {before: file("")},
		"the image's":                     {before: standard},
		"a link with the image's text":    {before: change.NewSymlink(string(standard.Data)), loses: true},
		"a link that becomes such a file": {before: change.NewSymlink("own"), after: file("own"), loses: true},
		"a file that becomes such a link": {before: file("own"), after: change.NewSymlink("own"), loses: true},
	} {
		require.Equal(t, c.loses, losesContent(change.Change{Path: "/etc/hosts", Old: c.before, New: c.after}, c.records), name)
	}
}

func TestOnlyAKeyThatIsGoneIsRevokedAndOnlyOnce(t *testing.T) {
	v := newVM(t, cloud+"ssh_authorized_keys: ["+publicKey+"]")
	r := &refresh{pending: plan.Overlay{System: system{(&boot{Node: &v.Node}).tree()}}}
	for _, line := range []string{publicKey, secondKey, secondKey + " again", "not a key"} {
		r.last.Keys = append(r.last.Keys, grant{User: "core", Line: line})
	}
	r.findRevoked()
	require.Equal(t, []string{keyOf(secondKey)}, r.next.Revoked)
}

func TestAVolumeIsKeptOnlyOnceItsCredentialsAreSynced(t *testing.T) {
	n, f := withNewVolume(t)
	n.write(keyCredential, publicKey)
	err := fsynctest.Intercept(t, func() error { return (&boot{Node: &n.Node}).pin(source.Data{}) }, func(call, _ string) unix.Errno {
		if call == "syncfs" && n.exists("/var/"+handover.SavedCredentials+"/ssh.authorized_keys.core") {
			return unix.EIO
		}
		return 0
	})
	require.ErrorIs(t, err, unix.EIO)
	require.Empty(t, f.steps)
}
