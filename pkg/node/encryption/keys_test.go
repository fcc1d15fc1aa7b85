package encryption

import (
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/disk/forecast"
	"github.com/corebox-os/corebox/pkg/disk/mirror"
	"github.com/corebox-os/corebox/pkg/disk/sealed/handover"
	"github.com/corebox-os/corebox/pkg/disk/tpm"
	"github.com/corebox-os/corebox/pkg/testbed/tpmtest"
)

func TestRecoveryKeyOpensALockedNode(t *testing.T) {
	n := newNode(t, tpmtest.Start{SecureBoot: true})
	require.NoError(t, Host{}.Sync(Access{}))
	if !n.Has(handover.UnsavedFile) {
		t.Error("nobody is reminded of the recovery key")
	}
	key := []byte(strings.ToUpper(n.recoveryKey()))
	if n.Has(handover.UnsavedFile) {
		t.Error("the reminder stays")
	}

	n.start.SecureBoot = false
	refused(t, n.reboot(), "Secure Boot was turned off")
	if s := n.status(); !strings.Contains(s.Locked, "Secure Boot was turned off") || !s.SecureBoot {
		t.Errorf("the status is %+v", s)
	}
	n.Remove(handover.LockedFile)
	if s := n.status(); s.Locked == "" {
		t.Error("a volume that the TPM has not opened is not reported as locked")
	}
	refused(t, ShowRecoveryKey(nil), "STATE is locked")
	refused(t, Unlock([]byte("wrong")), "not its recovery key")
	require.NoError(t, os.Rename("/usr/lib/modules", "/modules"))
	require.ErrorContains(t, Unlock(key), "cannot load dm-crypt")
	require.NoError(t, os.Rename("/modules", "/usr/lib/modules"))
	require.NoError(t, Unlock(key))
	if n.mapping.Device != partitionPath {
		t.Fatalf("the mapping is of %q", n.mapping.Device)
	}
	require.NoError(t, Unlock(nil)) // it is open already

	refused(t, RotateKeys(nil), "the TPM has not unlocked")
	refused(t, ExpectFirmwareChange(), "the TPM has not unlocked")
	refused(t, Reseal(ResealOptions{Force: true}), "not its recovery key")
	refused(t, Reseal(ResealOptions{RecoveryKey: key}), "less protected")
	require.NoError(t, Reseal(ResealOptions{RecoveryKey: key, Force: true}))
	require.NoError(t, n.reboot())
	if s := n.status(); s.SecureBoot || s.Discard {
		t.Errorf("the status is %+v", s)
	}
}

func TestResealInTheRescueEntryIsForTheNormalOne(t *testing.T) {
	n := newNode(t, tpmtest.Start{SecureBoot: true})
	key := []byte(n.recoveryKey())
	n.start.Firmware, n.start.Arguments = "another", "corebox.rescue"
	refused(t, n.reboot(), "PCR 7")
	n.Write("/proc/cmdline", "corebox.rescue")
	require.NoError(t, Reseal(ResealOptions{RecoveryKey: key}))
	require.False(t, n.Has(forecast.BootKeysFile), "a locked boot predicts nothing")
	refused(t, n.reboot(), "PCR 12")

	n.Remove("/proc/cmdline")
	n.start.Arguments = ""
	require.NoError(t, n.reboot())
}

func TestResealKeepsTheArgumentsAndAddsPolicyKeys(t *testing.T) {
	first, second := tpmtest.NewSigner(t), tpmtest.NewSigner(t)
	n := newNode(t, tpmtest.Start{SecureBoot: true, Signer: first, Arguments: "an addon"})
	require.NoError(t, ExpectFirmwareChange())
	require.NoError(t, Reseal(ResealOptions{PolicyKeys: [][]byte{second.PEM, first.PEM}}))
	if s := n.status(); len(s.PolicyKeys) != 2 || s.Announced {
		t.Errorf("the status is %+v", s)
	}
	n.start.Signer = second
	require.NoError(t, n.reboot())
}

func TestRotationReplacesEveryKey(t *testing.T) {
	n := newNode(t, tpmtest.Start{})
	require.NoError(t, Host{}.Sync(Access{}))
	require.NoError(t, ExpectFirmwareChange())
	oldDeposit := n.deposit()
	var key string
	note := func(shown string) error {
		key = shown
		lock, err := os.Open("/run/corebox/state-header.lock")
		require.NoError(t, err)
		if err := unix.Flock(int(lock.Fd()), unix.LOCK_SH|unix.LOCK_NB); err == nil {
			t.Error("others may change the header meanwhile")
		}
		return lock.Close()
	}

	n.Mkdir(mirror.Dir)
	require.NoError(t, mirror.Local.Note("/dev/vdb", errors.New("is stale")))
	refused(t, RotateKeys(note), "would keep its data and keys")
	n.Remove(mirror.Dir)

	require.NoError(t, RotateKeys(note))
	require.NoError(t, n.tryKey([]byte(key)))
	require.NoError(t, n.tryKey(n.deposit().Key))
	refused(t, n.tryKey(oldDeposit.Key), "opens none")
	if s := n.status(); !s.Announced || n.Has(handover.UnsavedFile) {
		t.Errorf("the status is %+v; reminder: %t", s, n.Has(handover.UnsavedFile))
	}
}

func TestLockedNodeIsReachableAndTakesItsClustersSeal(t *testing.T) {
	const etc = handover.AccessDir + "/" + handover.AccessEtc
	n := newNode(t, tpmtest.Start{})
	n.Mkdir("/var")
	n.Write("/etc/machine-id", "0123\n")
	n.Write(handover.SystemCredentials+"/ssh.authorized_keys.core", "# a comment\n; another\na key")
	access, err := Host{}.ReadAccess()
	require.NoError(t, err)
	if access.NoRescue {
		t.Error("rescue is off by default")
	}
	n.Write("/etc/corebox/no-rescue", "")
	access, err = Host{}.ReadAccess()
	require.NoError(t, err)
	access.Cluster.Node = "node1"
	require.NoError(t, Host{}.Sync(access))
	deposit := n.deposit()

	n.start.Firmware = "another"
	refused(t, n.reboot(), "PCR 7")
	keys, id := n.Read(etc+"/ssh/authorized_keys.d/core"), n.Read(handover.AccessDir+"/lib/corebox/machine-id")
	if keys != "a key\n" || id != "0123\n" || !n.Has(etc+"/corebox/no-rescue") {
		t.Errorf("init is offered the keys %q and the ID %q; no rescue: %t", keys, id, n.Has(etc+"/corebox/no-rescue"))
	}
	appeal, err := ReadAppeal()
	require.NoError(t, err)
	if appeal.Node != "node1" || appeal.Ticket != deposit.Ticket {
		t.Errorf("the appeal is %+v", appeal)
	}
	seal, err := tpm.Seal(deposit.Key, appeal.Policy)
	require.NoError(t, err)
	require.NoError(t, Accept(seal))
	require.NoError(t, n.reboot())
}

func TestResealInTheRescueEntryInventsNoSecureBoot(t *testing.T) {
	n := newNode(t, tpmtest.Start{})
	n.Write("/proc/cmdline", "corebox.rescue")
	require.NoError(t, Reseal(ResealOptions{}))
	require.False(t, n.status().SecureBoot)
}

func TestNoAnnouncementCountsWithoutTheTPMsClock(t *testing.T) {
	n := newNode(t, tpmtest.Start{})
	require.NoError(t, ExpectFirmwareChange())
	require.True(t, isAnnounced(n.volume()))
	openTPM = func() (tpm.TPM, error) { return tpm.TPM{}, tpm.ErrNone }
	require.False(t, isAnnounced(n.volume()))
}

func TestRotationAnnouncesNoChangeByItself(t *testing.T) {
	n := newNode(t, tpmtest.Start{})
	require.NoError(t, RotateKeys(func(string) error { return nil }))
	require.Len(t, n.volume().Seals(), 1)
	require.False(t, n.status().Announced)
}
