package sealed

import (
	"bytes"
	"errors"
	"maps"
	"math"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/disk/ext4"
	"github.com/corebox-os/corebox/pkg/disk/luks"
	"github.com/corebox-os/corebox/pkg/disk/sealed/handover"
	"github.com/corebox-os/corebox/pkg/disk/tpm"
	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/pkg/testbed/tpmtest"
)

const (
	diskSize = 32 << 20
	page     = 4096
)

// A memory is a sparse disk. If it is watched, it keeps what a power cut during each write leaves.
type memory struct {
	pages    map[int64][]byte // never modified, so that copies can share them
	watched  bool
	cuts     []*memory
	unsynced int
}

func (m *memory) clone() *memory { return &memory{pages: maps.Clone(m.pages)} }

func (m *memory) ReadAt(p []byte, offset int64) (int, error) {
	clear(p)
	for done := 0; done < len(p); {
		at := offset + int64(done)
		if data := m.pages[at/page]; data != nil {
			copy(p[done:], data[at%page:])
		}
		done += int(page - at%page)
	}
	return len(p), nil
}

func (m *memory) store(p []byte, offset int64) *memory {
	for len(p) > 0 {
		data := make([]byte, page)
		copy(data, m.pages[offset/page])
		n := copy(data[offset%page:], p)
		m.pages[offset/page] = data
		if bytes.Count(data, []byte{0}) == page {
			delete(m.pages, offset/page)
		}
		p, offset = p[n:], offset+int64(n)
	}
	return m
}

func (m *memory) WriteAt(p []byte, offset int64) (int, error) {
	if m.watched {
		if m.unsynced > 0 {
			return 0, errors.New("two writes without a sync may reach the disk in any order")
		}
		m.cuts = append(m.cuts, m.clone())
		if part := min(len(p)/2&^511, page); part > 0 { // a disk tears a write between sectors, in either order
			m.cuts = append(m.cuts, m.clone().store(p[:part], offset), m.clone().store(p[part:], offset+int64(part)))
		}
		m.unsynced++
	}
	m.store(p, offset)
	return len(p), nil
}

func (m *memory) Sync() error {
	m.unsynced = 0
	return nil
}

// everyCut returns the disks that a power cut during change may leave, and the finished one last.
func (m *memory) everyCut(t *testing.T, change func() error) []*memory {
	t.Helper()
	m.watched, m.cuts = true, nil
	require.NoError(t, change())
	m.watched = false
	if m.unsynced > 0 || len(m.cuts) < 2 {
		t.Fatalf("%d writes are not synced; %d cuts", m.unsynced, len(m.cuts))
	}
	return append(m.cuts, m.clone())
}

func (m *memory) bytes() []byte {
	data := make([]byte, diskSize)
	_, _ = m.ReadAt(data, 0)
	return data
}

// A node has a volume in use.
type node struct {
	*tpmtest.Host
	t         *testing.T
	boot      tpm.Boot
	disk      *memory
	volume    *Volume
	volumeKey []byte
	recovery  string
}

func newNode(t *testing.T) *node {
	n := &node{Host: tpmtest.New(t), t: t, disk: &memory{pages: map[int64][]byte{}}}
	n.boot = n.Boot(tpmtest.Start{})
	require.NoError(t, handover.Request(n.disk, true))
	v, mapping, isNew, err := Start(Partition{Disk: n.disk, Size: diskSize}, n.TPM, n.boot)
	if err != nil || !isNew || !v.Discards() {
		t.Fatalf("new: %t, %v", isNew, err)
	}
	n.volume, n.volumeKey = v, mapping.Key
	require.NoError(t, v.Use())
	require.NoError(t, v.ShowRecoveryKey(n.note))
	return n
}

func (n *node) note(key string) error {
	n.recovery = key
	return nil
}

func (n *node) policy() tpm.Policy {
	p, err := n.TPM.Policy(n.boot)
	require.NoError(n.t, err)
	return p
}

// start returns an error unless a boot opens the node's own volume.
func (n *node) start(d *memory) error {
	before := d.clone()
	_, mapping, isNew, err := Start(Partition{Disk: d, Size: diskSize}, n.TPM, n.boot)
	if isNew || !maps.EqualFunc(before.pages, d.pages, bytes.Equal) {
		n.t.Fatal("a boot wrote to a volume that is in use")
	}
	if err == nil && !bytes.Equal(mapping.Key, n.volumeKey) {
		n.t.Fatal("the volume key has changed")
	}
	return err
}

func (n *node) opens(d *memory, key string) bool {
	v, err := Open(d, diskSize)
	if err != nil {
		return false
	}
	mapping, err := v.Unlock([]byte(key))
	return err == nil && bytes.Equal(mapping.Key, n.volumeKey)
}

func TestPowerCutsInTheSetUp(t *testing.T) {
	need.Long(t)
	h := tpmtest.New(t)
	b := h.Boot(tpmtest.Start{})
	d := (&memory{pages: map[int64][]byte{}}).store(bytes.Repeat([]byte("plain"), 200000), 0)
	setUp := func(d *memory) error {
		_, _, isNew, err := Start(Partition{Disk: d, Size: diskSize}, h.TPM, b)
		if err == nil && !isNew {
			return errors.New("an unused volume was kept")
		}
		return err
	}
	require.NoError(t, handover.Request(d, false))
	cuts := d.everyCut(t, func() error { return setUp(d) })
	cuts = append(cuts, d.everyCut(t, func() error { return setUp(d) })...) // cut before the first use
	for i, cut := range cuts {
		if err := setUp(cut); err != nil {
			t.Errorf("cut %d: %v", i, err)
		}
	}
}

func TestPowerCutsInEachChange(t *testing.T) {
	need.Long(t)
	n := newNode(t)
	for _, c := range []struct {
		name   string
		change func() error
	}{
		{"access", func() error { return n.volume.SetAccess(Access{Keys: strings.Repeat("ssh-ed25519 AAAA\n", 1000)}) }},
		{"reseal", func() error { return n.volume.Reseal(n.policy()) }},
		{"rotate", func() error { return n.volume.Rotate(n.policy(), n.note) }},
		{"rotate into the freed slots", func() error { return n.volume.Rotate(n.policy(), n.note) }},
		{"announce", func() error { return n.volume.Announce(n.policy(), math.MaxInt64) }},
		{"offer", func() error { return n.volume.Offer(tpm.Sealed{}) }},
		{"settle", func() error { return n.volume.Settle(n.policy(), nil, 0) }},
	} {
		old := n.recovery
		for i, cut := range n.disk.everyCut(t, c.change) {
			if err := n.start(cut); err != nil {
				t.Errorf("%s, cut %d: %v", c.name, i, err)
			}
			if !n.opens(cut, old) && !n.opens(cut, n.recovery) {
				t.Errorf("%s, cut %d: no recovery key that was shown opens the volume", c.name, i)
			}
		}
		if !n.opens(n.disk, n.recovery) || n.opens(n.disk, old) != (old == n.recovery) {
			t.Errorf("%s: the wrong recovery keys open the volume", c.name)
		}
	}
}

func TestChangedFirmwareLocksUntilResealed(t *testing.T) {
	n := newNode(t)
	n.boot = n.Boot(tpmtest.Start{Firmware: "2"})
	if err := n.start(n.disk); err == nil || !strings.Contains(err.Error(), "PCR 7") {
		t.Fatalf("got %v", err)
	}
	n.Latch()
	v, err := Open(n.disk, diskSize)
	require.NoError(t, err)
	if err := v.Reseal(n.policy()); !errors.Is(err, errLocked) {
		t.Errorf("resealing without a key: %v", err)
	}
	_, err = v.Unlock(Spellings([]byte(strings.ToUpper(strings.ReplaceAll(n.recovery, "-", "")) + "\n"))[0])
	require.NoError(t, err)
	require.NoError(t, v.Reseal(n.policy()))
	n.Boot(tpmtest.Start{Firmware: "2"})
	require.NoError(t, n.start(n.disk))
	n.Boot(tpmtest.Start{})
	if n.start(n.disk) == nil {
		t.Error("the old firmware still unlocks")
	}
}

func TestOfferedSealReplacesTheOldOneOnceItWorks(t *testing.T) {
	n := newNode(t)
	deposit, err := n.volume.Deposit(n.policy())
	require.NoError(t, err)
	n.boot = n.Boot(tpmtest.Start{Firmware: "2"})
	offered, err := tpm.Seal(deposit.Key, n.policy())
	require.NoError(t, err)
	for range 3 {
		require.NoError(t, n.volume.Offer(offered))
	}
	require.NoError(t, n.start(n.disk))
	if got := len(n.volume.Policies()); got != 2 || deposit.Ticket != n.volume.Ticket() {
		t.Errorf("%d seals; ticket %q", got, deposit.Ticket)
	}
	require.NoError(t, n.volume.Settle(n.policy(), nil, 0))
	require.NoError(t, n.start(n.disk))
	n.Boot(tpmtest.Start{})
	if n.start(n.disk) == nil {
		t.Error("the old firmware still unlocks")
	}
}

// The boot that makes a volume trusts an unsigned config, so it must never have the old key.
func TestMarkingAVolumeUnusedDoesNotRevealItsKey(t *testing.T) {
	n := newNode(t)
	require.NoError(t, n.volume.change(func(t *token) { t.Unused = true }))
	_, mapping, isNew, err := Start(Partition{Disk: n.disk, Size: diskSize}, n.TPM, n.boot)
	if err != nil || !isNew || bytes.Equal(mapping.Key, n.volumeKey) {
		t.Errorf("new: %t, %v", isNew, err)
	}
}

func TestFailedSetUpLeavesAnEmptyPartition(t *testing.T) {
	h := tpmtest.New(t)
	b := h.Boot(tpmtest.Start{})
	h.Latch()
	d := &memory{pages: map[int64][]byte{}}
	require.NoError(t, handover.Request(d, false))
	_, _, _, err := Start(Partition{Disk: d, Size: diskSize}, h.TPM, b)
	if empty, _ := ext4.Empty(d, diskSize); err == nil || !empty {
		t.Errorf("empty: %t, %v", empty, err)
	}
}

func TestLosingOneHeaderLosesNothing(t *testing.T) {
	n := newNode(t)
	for _, offset := range []int64{0, handover.HeaderSize} {
		d := n.disk.clone().store(make([]byte, handover.HeaderSize), offset)
		require.NoError(t, n.start(d))
		if empty, _ := ext4.Empty(d, diskSize); empty {
			t.Error("a release without encryption would format the volume")
		}
	}
}

func TestGivenRecoveryKey(t *testing.T) {
	n := newNode(t)
	require.NoError(t, n.volume.SetRecoveryKey(n.policy(), []byte("open sesame")))
	require.NoError(t, n.start(n.disk))
	if !n.opens(n.disk, "open sesame") || n.volume.ShowRecoveryKey(n.note) == nil {
		t.Error("the given key does not open the volume, or another one is shown")
	}
}

func TestDestroy(t *testing.T) {
	n := newNode(t)
	deposit, err := n.volume.Deposit(n.policy())
	require.NoError(t, err)
	for _, secret := range [][]byte{n.volumeKey, deposit.Key, []byte(n.recovery)} {
		if bytes.Contains(n.disk.bytes(), secret) {
			t.Error("a key is on the disk in clear")
		}
	}
	for i, cut := range n.disk.everyCut(t, func() error { return Destroy(n.disk) }) {
		if empty, _ := ext4.Empty(cut, diskSize); empty == n.opens(cut, n.recovery) {
			t.Errorf("cut %d: the volume is neither intact nor given up", i)
		}
	}
	if _, err := luks.Read(n.disk); !errors.Is(err, luks.ErrNone) || len(n.disk.pages) != 1 {
		t.Errorf("%d pages are left: %v", len(n.disk.pages), err)
	}
}
