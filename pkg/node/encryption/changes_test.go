package encryption

import (
	"errors"
	"math"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/disk/forecast"
	"github.com/corebox-os/corebox/pkg/disk/sealed"
	"github.com/corebox-os/corebox/pkg/disk/secureboot"
	"github.com/corebox-os/corebox/pkg/disk/tpm"
	"github.com/corebox-os/corebox/pkg/testbed/tpmtest"
)

// removeKEK enrolls an empty KEK.
func (n *node) removeKEK() error {
	return Enroll(secureboot.Update{Variable: secureboot.KEK}, func() error {
		n.setKEK("")
		return nil
	})
}

func (n *node) volume() *sealed.Volume {
	v, err := sealed.Open(n.partition, partitionSize)
	require.NoError(n.t, err)
	return v
}

func TestEnrollmentSealsBeforeItWrites(t *testing.T) {
	n := newNode(t, tpmtest.Start{SecureBoot: true})
	err := Enroll(secureboot.Update{Variable: secureboot.KEK}, func() error {
		if seals := n.volume().Seals(); len(seals) != 2 {
			t.Errorf("a power cut in the write would find %d seals", len(seals))
		}
		return errors.New("the firmware refuses")
	})
	refused(t, err, "the firmware refuses")
	if seals := n.volume().Seals(); len(seals) != 1 {
		t.Errorf("%d seals are left after a refusal", len(seals))
	}

	bootKeys := n.Read(forecast.BootKeysFile)
	require.NoError(t, n.removeKEK())
	if bootKeys == "" || n.Read(forecast.BootKeysFile) != bootKeys {
		t.Errorf("the keys of this boot were %q, and are %q", bootKeys, n.Read(forecast.BootKeysFile))
	}
	if s := n.status(); s.Announced {
		t.Error("any firmware keys unlock, although the next ones are known")
	}
	require.NoError(t, Reseal(ResealOptions{}))
	if seals := n.volume().Seals(); len(seals) != 2 {
		t.Errorf("a reseal leaves %d seals for this boot and the next", len(seals))
	}
	require.NoError(t, RotateKeys(func(string) error { return nil }))
	require.NoError(t, n.reboot())
}

func TestUnpredictableEnrollmentNeedsAnAnnouncement(t *testing.T) {
	n := newNode(t, tpmtest.Start{SecureBoot: true})
	n.Remove(eventLog)
	refused(t, n.removeKEK(), "cannot be predicted")
	if n.kek == "" {
		t.Fatal("the variable was written")
	}
	require.NoError(t, ExpectFirmwareChange())
	clock, err := n.host.TPM.Clock()
	require.NoError(t, err)
	const hour = 3600_000
	if left := announcedUntil(n.volume()) - clock; left > 24*hour || left < 23*hour {
		t.Errorf("the announcement lasts %d ms", left)
	}
	require.NoError(t, n.removeKEK())

	require.NoError(t, n.reboot())
	n.Remove(eventLog)
	n.Write("/run/corebox/trial", "")
	require.NoError(t, Host{}.Sync(Access{}))
	if !n.status().Announced {
		t.Error("a fallback from the trial would be locked")
	}
	n.Write("/run/corebox/blessed", "")
	require.NoError(t, Host{}.Sync(Access{}))
	if n.status().Announced {
		t.Error("the announcement outlasts the trial")
	}
}

func TestBootAfterAFirmwareChangeEndsTheAnnouncement(t *testing.T) {
	n := newNode(t, tpmtest.Start{SecureBoot: true})
	for firmware, change := range map[string]func(){
		"in a trial with a forecast": func() { n.Write("/run/corebox/trial", "") },
		"without a forecast":         func() { n.Remove(eventLog) },
	} {
		require.NoError(t, ExpectFirmwareChange())
		n.start.Firmware = firmware
		require.NoError(t, n.reboot())
		change()
		require.NoError(t, Host{}.Sync(Access{}))
		if seals := n.volume().Seals(); len(seals) != 1 || seals[0].Until != 0 {
			t.Errorf("%s: %d seals are left", firmware, len(seals))
		}
	}
}

func TestEnrollmentWithoutSecureBootIsAnnounced(t *testing.T) {
	n := newNode(t, tpmtest.Start{})
	require.NoError(t, n.removeKEK())
	if until := announcedUntil(n.volume()); until != math.MaxInt64 {
		t.Errorf("the announcement lasts until %d", until)
	}
	n.start.SecureBoot = true
	require.NoError(t, n.reboot())
	require.NoError(t, Host{}.Sync(Access{}))
	withoutSecureBoot := func(p tpm.Policy) bool { return p.Arguments == nil }
	if slices.ContainsFunc(n.volume().Policies(), withoutSecureBoot) {
		t.Error("a boot without Secure Boot still unlocks")
	}
}
