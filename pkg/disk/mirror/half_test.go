package mirror

import (
	"bytes"
	"encoding/binary"
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/disk/ext4"
	"github.com/corebox-os/corebox/pkg/disk/sealed/handover"
)

// partitionWith returns a half with the number 2. TestMirrorWithBIOS reads those of mdadm and the kernel.
func partitionWith(features uint32, roles ...uint16) []byte {
	le := binary.LittleEndian
	partition := make([]byte, 8192)
	super := partition[4096:]
	for at, value := range map[int]uint32{0: 0xa92b4efc, 8: features, 16: 7, 72: 1, 160: 2, 168: 8, 200: 42, 220: uint32(len(roles))} {
		le.PutUint32(super[at:], value)
	}
	for i, role := range roles {
		le.PutUint16(super[256+2*i:], role)
	}
	partition[PartnerAt] = 9
	le.PutUint32(super[216:], checksum(super))
	return partition
}

func TestReadHalf(t *testing.T) {
	const spare, faulty = 0xffff, 0xfffe
	for _, c := range []struct {
		partition  []byte
		peers      []int
		rebuilding bool
	}{
		{partitionWith(1, 0, spare, 1), []int{0}, false},
		{partitionWith(1, faulty, spare, 1), nil, false},
		{partitionWith(3, 0, spare, 1), []int{0}, true},
		{partitionWith(1, 0, spare, spare), []int{0}, true},
	} {
		want := Half{Array: [16]byte{7}, ID: [16]byte{8}, Partner: [16]byte{9}, Number: 2, Events: 42, Peers: c.peers, Rebuilding: c.rebuilding}
		if got, err := ReadHalf(bytes.NewReader(c.partition)); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v, %v; want %+v", got, err, want)
		}
		c.partition[4096+200]++
		if _, err := ReadHalf(bytes.NewReader(c.partition)); err == nil {
			t.Error("a damaged superblock is read")
		}
	}
}

func TestReadHalfRefusesOtherSuperblocks(t *testing.T) {
	le := binary.LittleEndian
	for name, c := range map[string]struct {
		at    int
		value uint32
	}{"another magic number": {0, 1}, "RAID 5": {72, 5}, "more roles than fit": {220, 1921}} {
		partition := partitionWith(1, 0, 1)
		super := partition[4096:]
		le.PutUint32(super[c.at:], c.value)
		le.PutUint32(super[216:], 0)
		le.PutUint32(super[216:], checksum(super))
		if h, err := ReadHalf(bytes.NewReader(partition)); err == nil {
			t.Errorf("%s: got %+v", name, h)
		}
	}
}

func TestChecksumEndsWithTheRoles(t *testing.T) {
	partition := partitionWith(1, 0, 1)
	partition[len(partition)-1] = 1
	_, err := ReadHalf(bytes.NewReader(partition))
	require.NoError(t, err)
}

func FuzzReadHalf(f *testing.F) {
	f.Add(partitionWith(1, 0, 1))
	f.Fuzz(func(t *testing.T, partition []byte) {
		if h, err := ReadHalf(bytes.NewReader(partition)); err == nil && h.Supersedes(h) {
			t.Errorf("%+v supersedes itself", h)
		}
	})
}

func TestRequestKeepsThatOfEncryption(t *testing.T) {
	for _, encrypted := range []bool{false, true} {
		path := filepath.Join(t.TempDir(), "partition")
		require.NoError(t, os.WriteFile(path, bytes.Repeat([]byte("data"), 1<<17), 0o600))
		f, err := os.OpenFile(path, os.O_RDWR, 0)
		require.NoError(t, err)
		if encrypted {
			require.NoError(t, handover.Request(f, true))
		}
		if size, _ := Requested(f); size != 0 {
			t.Errorf("%d bytes are requested already", size)
		}
		require.NoError(t, Request(f, 5<<30))
		size, first := Requested(f)
		contents, err := handover.Examine(bytes.NewReader(first))
		require.NoError(t, err)
		if size != 5<<30 || !bytes.HasPrefix(first, []byte(ext4.ClaimText)) || contents != (handover.Contents{Requested: encrypted, Discard: encrypted}) {
			t.Errorf("got %d bytes, %+v, and the sector %q", size, contents, first)
		}
		if again, _ := Requested(bytes.NewReader(first)); again != 0 {
			t.Error("the array asks to be mirrored too")
		}
		require.NoError(t, f.Close())
	}
}

// A cachedSector is a first sector whose writes persist only after Sync.
type cachedSector struct{ cached, stored [MarkSize]byte }

func (s *cachedSector) ReadAt(b []byte, at int64) (int, error)  { return copy(b, s.cached[at:]), nil }
func (s *cachedSector) WriteAt(b []byte, at int64) (int, error) { return copy(s.cached[at:], b), nil }

func (s *cachedSector) Sync() error {
	s.stored = s.cached
	return nil
}

func TestRequestPersistsAndNeedsTheClaim(t *testing.T) {
	s := &cachedSector{cached: [MarkSize]byte(bytes.Repeat([]byte{'x'}, MarkSize))}
	require.NoError(t, Request(s, 5<<30))
	size, first := Requested(bytes.NewReader(s.stored[:]))
	if size != 5<<30 || string(bytes.TrimRight(first, "\x00")) != ext4.ClaimText {
		t.Errorf("got %d bytes, and the sector %q", size, first)
	}
	s.stored[0]++
	if size, _ := Requested(bytes.NewReader(s.stored[:])); size != 0 {
		t.Error("a partition without the claim is given up")
	}
}

func TestClaimAloneIsNoRequest(t *testing.T) {
	sector := bytes.Repeat([]byte{'x'}, MarkSize)
	copy(sector, ext4.ClaimText)
	if size, _ := Requested(bytes.NewReader(sector)); size != 0 {
		t.Errorf("%d bytes are requested", size)
	}
}
