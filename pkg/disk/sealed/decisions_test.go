package sealed

import (
	"bytes"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/disk/dm"
	"github.com/corebox-os/corebox/pkg/disk/ext4"
	"github.com/corebox-os/corebox/pkg/disk/luks"
	"github.com/corebox-os/corebox/pkg/disk/sealed/handover"
	"github.com/corebox-os/corebox/pkg/disk/tpm"
	"github.com/corebox-os/corebox/pkg/testbed/tpmtest"
)

// copied returns the node's volume, unlocked, on a disk of its own.
func (n *node) copied() (*Volume, *memory) {
	d := n.disk.clone()
	v, err := Open(d, diskSize)
	require.NoError(n.t, err)
	require.NoError(n.t, v.UseKey(n.volumeKey))
	return v, d
}

func TestWhichPartitionsABootFormats(t *testing.T) {
	n := newNode(t)
	withToken := func(edit func(*token)) *memory {
		v, d := n.copied()
		next := v.token
		edit(&next)
		_ = v.update(nil, next) // it cannot read some of them back; the cases below expect these errors
		return d
	}
	after := func(change func(ext4.Disk) error) *memory {
		d := n.disk.clone()
		require.NoError(t, change(d))
		return d
	}
	empty := func() *memory { return &memory{pages: map[int64][]byte{}} }
	noHeader := make([]byte, handover.HeaderSize)
	requested := after(func(d ext4.Disk) error { return handover.Request(d, false) })
	const plain = "not encrypted"
	boot := func(name string, d *memory, want string) {
		before, erased := d.clone(), false
		erase := func(int64) error { erased = true; return nil }
		_, _, isNew, err := Start(Partition{Disk: d, Size: diskSize, Erase: erase}, n.TPM, n.boot)
		got := "opened"
		switch {
		case err != nil:
			got = err.Error()
		case isNew:
			got = "formatted"
		}
		written := !maps.EqualFunc(before.pages, d.pages, bytes.Equal)
		if !strings.Contains(got, want) || written != (want == "formatted") || erased != written {
			t.Errorf("%s: %s, written %t, erased %t; want %s", name, got, written, erased, want)
		}
	}
	for name, c := range map[string]struct {
		disk *memory
		want string
	}{
		"requested":                 {requested.clone(), "formatted"},
		"never used":                {withToken(func(t *token) { t.Unused = true }), "formatted"},
		"in use":                    {n.disk.clone(), "opened"},
		"without its first header":  {n.disk.clone().store(noHeader, 0), "opened"},
		"without its second header": {n.disk.clone().store(noHeader, handover.HeaderSize), "opened"},
		"without both headers":      {n.disk.clone().store(noHeader, 0).store(noHeader, handover.HeaderSize), plain},
		"without a seal":            {withToken(func(t *token) { t.Seals = nil }), "no sealed key"},
		"of a later release":        {withToken(func(t *token) { t.Format, t.Unused = tokenFormat+1, true }), "does not support"},
		"given up for a plain one":  {after(ext4.Claim), plain},
		"blank":                     {empty(), plain},
		"with other data":           {empty().store([]byte("data"), 0), plain},
	} {
		boot(name, c.disk, c.want)
	}
	n.boot = n.Boot(tpmtest.Start{Firmware: "2"})
	boot("in use, with other firmware", n.disk.clone(), "PCR 7")
	n.Latch()
	_, _, _, err := Start(Partition{Disk: requested, Size: diskSize, Erase: func(int64) error { panic("erased") }}, n.TPM, n.boot)
	if contents, _ := handover.Examine(requested); err == nil || !contents.Requested {
		t.Errorf("with a TPM that will not unseal: %+v, %v", contents, err)
	}
}

func TestWhichKeysARotationRemoves(t *testing.T) {
	const added = "added by cryptsetup"
	n := newNode(t)
	policy := n.policy()
	e, err := n.volume.header.Edit(n.volumeKey)
	require.NoError(t, err)
	_, err = e.AddKey([]byte(added), true)
	require.NoError(t, err)
	require.NoError(t, n.volume.update(e, n.volume.token))
	oldNodeKey := string(nodeKey(n.volumeKey, n.volume.token.Salt))

	var shown string
	rotate := func(v *Volume) error { return v.Rotate(policy, func(key string) error { shown = key; return nil }) }
	for name, c := range map[string]struct {
		change func(*Volume) error
		fails  bool
		open   string
	}{
		"rotation":      {rotate, false, "added shown"},
		"an empty key":  {func(v *Volume) error { return v.SetRecoveryKey(policy, nil) }, true, "added node recovery"},
		"while locked":  {func(v *Volume) error { v.key = nil; return rotate(v) }, true, "added node recovery"},
		"nobody saw it": {func(v *Volume) error { return v.Rotate(policy, func(string) error { return errors.New("closed") }) }, true, "added node recovery"},
		"the token names free slots": {func(v *Volume) error {
			v.token.Keyslots = append(v.token.Keyslots, "4", "5", "6")
			return rotate(v)
		}, false, "added shown"},
	} {
		v, d := n.copied()
		shown = "none"
		err := c.change(v)
		var open []string
		for role, key := range map[string]string{"added": added, "node": oldNodeKey, "recovery": n.recovery, "shown": shown} {
			if n.opens(d, key) {
				open = append(open, role)
			}
		}
		slices.Sort(open)
		if (err != nil) != c.fails || strings.Join(open, " ") != c.open {
			t.Errorf("%s: %v, and these keys open the volume: %v", name, err, open)
		}
		if err := n.start(d); err != nil {
			t.Errorf("%s: the next boot: %v", name, err)
		}
	}
}

func TestWhichSealsStay(t *testing.T) {
	// A seal is named by the value of PCR 7, and then its policy key.
	seal := func(name string) tpm.Sealed {
		return tpm.Sealed{Policy: tpm.Policy{SecureBoot: []byte(name[:1]), Key: []byte(name[1:])}}
	}
	n := newNode(t)
	for _, c := range []struct{ before, step, want string }{
		{"1a", "offer 2a", "1a 2a"},
		{"1a 2a", "offer 3a", "1a 3a"},
		{"1a 1b", "offer 2a", "1a 1b 2a"},
		{"", "offer 2a", "2a"},
		{"1a 2a", "settle 2a", "2a"},
		{"1a 2a", "settle 1a", "1a"},
		{"1a 1b 2a", "settle 1a", "1a 1b"},
	} {
		v, _ := n.copied()
		v.token.Seals = nil
		for name := range strings.FieldsSeq(c.before) {
			v.token.Seals = append(v.token.Seals, seal(name))
		}
		verb, name, _ := strings.Cut(c.step, " ")
		if verb == "offer" {
			require.NoError(t, v.Offer(seal(name)))
		} else {
			require.NoError(t, v.Settle(seal(name).Policy, nil, 0))
		}
		var got []string
		for _, p := range v.Policies() {
			got = append(got, string(p.SecureBoot)+string(p.Key))
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s, %s: got %v, want %s", c.before, c.step, got, c.want)
		}
	}
}

// A readOnly disk refuses every write.
type readOnly struct{ *memory }

func (readOnly) WriteAt([]byte, int64) (int, error) { return 0, errors.New("read-only") }

// An unreadable disk refuses every read.
type unreadable struct{ *memory }

func (unreadable) ReadAt([]byte, int64) (int, error) { return 0, errors.New("I/O error") }

func TestAnUnusedVolumeIsRequestedAgainWithItsDiscards(t *testing.T) {
	n := newNode(t)
	for _, discard := range []bool{false, true} {
		d := &memory{pages: map[int64][]byte{}}
		require.NoError(t, handover.Request(d, discard))
		for range 2 {
			v, _, isNew, err := Start(Partition{Disk: d, Size: diskSize}, n.TPM, n.boot)
			require.NoError(t, err)
			require.True(t, isNew)
			require.Equal(t, discard, v.Discards())
		}
		for _, failing := range []ext4.Disk{readOnly{d}, unreadable{d}, &memory{}} {
			_, _, isNew, err := Start(Partition{Disk: failing, Size: diskSize}, n.TPM, n.boot)
			require.Error(t, err)
			require.False(t, isNew)
		}
		_, _, _, err := Start(Partition{Disk: d, Size: diskSize, Erase: func(int64) error { return errors.New("power cut") }}, n.TPM, n.boot)
		require.Error(t, err)
		contents, err := handover.Examine(d)
		require.NoError(t, err)
		require.Equal(t, handover.Contents{Requested: true, Discard: discard}, contents)
	}
}

func TestTheDataMustFillThePartitionBehindTheHeader(t *testing.T) {
	v := &Volume{size: diskSize}
	check := func(offset, unused int64) error {
		return v.checkLayout(dm.Crypt{Offset: offset, Size: diskSize - luks.DataOffset - unused, Options: []string{"sector_size:512"}})
	}
	require.NoError(t, check(luks.DataOffset, 4095))
	require.Error(t, check(luks.DataOffset, 4096))
	require.Error(t, check(luks.DataOffset-4096, 0))
}

func TestWhichPolicyKeysGetASeal(t *testing.T) {
	v, running, other := &Volume{key: []byte("the volume key")}, []byte("running"), []byte("other")
	for _, key := range [][]byte{running, nil, other} {
		v.token.Seals = append(v.token.Seals, tpm.Sealed{Policy: tpm.Policy{Key: key}})
		v.token.Proofs = append(v.token.Proofs, v.token.proof(v.key, key))
	}
	require.Equal(t, [][]byte{running, other}, v.policyKeys(tpm.Policy{Key: running, Arguments: []byte("Secure Boot is on")}))
	require.Equal(t, [][]byte{nil}, v.policyKeys(tpm.Policy{Key: running}))
}

func TestAnAnnouncementDoesNotExcuseTurningSecureBootOff(t *testing.T) {
	plain, secure := tpm.Policy{SecureBoot: []byte("sealed")}, tpm.Policy{SecureBoot: []byte("sealed"), Arguments: []byte("any")}
	for _, c := range []struct {
		seal             tpm.Sealed
		pcr              string
		secureBoot, want bool
	}{
		{tpm.Sealed{Policy: secure}, "sealed", true, true},
		{tpm.Sealed{Policy: secure}, "another", true, false},
		{tpm.Sealed{Policy: secure, Until: 1}, "another", true, true},
		{tpm.Sealed{Policy: secure, Until: 1}, "another", false, false},
		{tpm.Sealed{Policy: plain, Until: 1}, "another", false, true},
	} {
		require.Equal(t, c.want, mayUnseal(c.seal, []byte(c.pcr), tpm.Boot{SecureBoot: c.secureBoot}), "%+v", c)
	}
}
