package sealed

import (
	"bytes"
	"crypto/sha256"
	"math"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/disk/sealed/handover"
	"github.com/corebox-os/corebox/pkg/disk/tpm"
	"github.com/corebox-os/corebox/pkg/testbed/tpmtest"
)

// unlocks starts the host, and reports whether it opens the volume.
func (n *node) unlocks(s tpmtest.Start) bool {
	n.boot = n.Boot(s)
	return n.start(n.disk) == nil
}

func TestOnlyTheOwnersPolicyKeysGetNewSeals(t *testing.T) {
	n, first, second, stranger := newNode(t), tpmtest.NewSigner(t), tpmtest.NewSigner(t), tpmtest.NewSigner(t)
	secure := func(firmware string, signer *tpmtest.Signer) tpmtest.Start {
		return tpmtest.Start{Firmware: firmware, SecureBoot: true, Signer: signer}
	}
	policyOf := func(s tpmtest.Start) tpm.Policy {
		n.boot = n.Boot(s)
		return n.policy()
	}
	next, now := policyOf(secure("2", first)), policyOf(secure("1", first))
	require.NoError(t, n.volume.Reseal(now, policyOf(secure("1", second))))
	planted := []tpm.Sealed{{Policy: policyOf(secure("1", stranger))}, {Policy: policyOf(secure("3", nil))}}
	require.NoError(t, n.volume.change(func(t *token) { t.Seals = append(t.Seals, planted...) }))
	require.NoError(t, n.volume.Settle(now, [][]byte{next.SecureBoot}, 0))
	for signer, want := range map[*tpmtest.Signer]bool{first: true, second: true, stranger: false, nil: false} {
		if got := n.unlocks(secure("2", signer)); got != want {
			t.Errorf("unlocks: %t, want %t", got, want)
		}
	}
	require.NoError(t, n.volume.Settle(next, nil, 0))
	if n.unlocks(secure("1", first)) || !n.unlocks(secure("2", second)) {
		t.Error("the old state still unlocks, or the new one has lost a policy key")
	}
}

func TestAnnouncementServesOneChange(t *testing.T) {
	n, owner := newNode(t), tpmtest.NewSigner(t)
	secure := func(firmware string) tpmtest.Start {
		return tpmtest.Start{Firmware: firmware, SecureBoot: true, Signer: owner}
	}
	for _, step := range []struct {
		announce bool
		start    tpmtest.Start
		unlocks  bool
	}{
		{announce: true, start: secure("1"), unlocks: true}, // an enrollment
		{start: secure("2")},
		{start: tpmtest.Start{Firmware: "1", SecureBoot: true}},
		{start: secure("1"), unlocks: true},
		{announce: true, start: secure("1"), unlocks: true}, // a reboot before the change
		{start: tpmtest.Start{Firmware: "2", Signer: owner}},
		{start: tpmtest.Start{Firmware: "2", SecureBoot: true, Signer: tpmtest.NewSigner(t)}},
		{start: tpmtest.Start{Firmware: "2", SecureBoot: true, Signer: owner, Arguments: "added"}},
		{start: secure("2"), unlocks: true},
		{start: secure("3")},
		{start: secure("1")},
		{start: secure("2"), unlocks: true},
	} {
		if step.announce {
			require.NoError(t, n.volume.Announce(n.policy(), math.MaxInt64))
		}
		if got := n.unlocks(step.start); got != step.unlocks {
			t.Fatalf("%+v: unlocks: %t", step, got)
		}
		if step.unlocks {
			require.NoError(t, n.volume.Settle(n.policy(), nil, 0))
		}
	}
}

func TestAnnouncementEndsWithAPredictedChange(t *testing.T) {
	n, owner := newNode(t), tpmtest.NewSigner(t)
	boot := func(firmware string) tpm.Policy {
		n.boot = n.Boot(tpmtest.Start{Firmware: firmware, SecureBoot: true, Signer: owner})
		return n.policy()
	}
	next, now := boot("2"), boot("1")
	require.NoError(t, n.volume.Settle(now, [][]byte{next.SecureBoot}, 0))
	require.NoError(t, n.volume.Announce(now, math.MaxInt64))
	require.NoError(t, n.volume.Settle(next, nil, 0))
	if n.unlocks(tpmtest.Start{Firmware: "3", SecureBoot: true, Signer: owner}) {
		t.Error("any firmware still unlocks after the change")
	}
}

// editHeader replaces a text in both copies of the header, as whoever holds the disk can.
func editHeader(t *testing.T, d *memory, old, replacement string) *memory {
	const jsonAt, checksumAt = 4096, 448
	d = d.clone()
	for _, offset := range []int64{0, handover.HeaderSize} {
		header := make([]byte, handover.HeaderSize)
		_, _ = d.ReadAt(header, offset)
		if !bytes.Contains(header, []byte(old)) {
			t.Fatalf("the header lacks %s", old)
		}
		text := strings.Replace(strings.TrimRight(string(header[jsonAt:]), "\x00"), old, replacement, 1)
		clear(header[jsonAt:])
		copy(header[jsonAt:], text)
		clear(header[checksumAt:][:sha256.Size])
		sum := sha256.Sum256(header)
		copy(header[checksumAt:], sum[:])
		d.store(header, offset)
	}
	return d
}

func TestOnlyStatesOwnLayoutIsAccepted(t *testing.T) {
	n := newNode(t)
	require.NoError(t, n.start(editHeader(t, n.disk, `"dynamic"`, `"dynamic" `)))
	for old, replacement := range map[string]string{
		`"offset":"16777216"`: `"offset":"16781312"`,
		`"size":"dynamic"`:    `"size":"8388608"`,
		`"iv_tweak":"0"`:      `"iv_tweak":"8"`,
		`"sector_size":4096`:  `"sector_size":1024`,
	} {
		d := editHeader(t, n.disk, old, replacement)
		if err := n.start(d); err == nil || !strings.Contains(err.Error(), "header was modified") || n.opens(d, n.recovery) {
			t.Errorf("%s: %v", replacement, err)
		}
	}
}

func TestSavedRecoveryKeyOpensUntilItIsRotated(t *testing.T) {
	n := newNode(t)
	saved := n.recovery + "\n"
	if !n.opens(n.disk, saved) {
		t.Error("the saved file is no key")
	}
	require.NoError(t, n.volume.Rotate(n.policy(), n.note))
	if n.opens(n.disk, saved) || !n.opens(n.disk, n.recovery+"\n") {
		t.Error("the old file still opens the volume, or the new one does not")
	}
}
