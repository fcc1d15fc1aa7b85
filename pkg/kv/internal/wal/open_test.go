package wal_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/corebox-os/corebox/pkg/kv/internal/wal"
)

const segmentSize = 64 << 14 // the first segment has a 64th of it

func payload(index uint64) []byte { return bytes.Repeat(fmt.Appendf(nil, "<%d>", index), 300) }

func appendOne(log *wal.Log, index uint64) error {
	return log.Append(&raftpb.HardState{Term: new(uint64(1))}, []*raftpb.Entry{{Index: &index, Term: new(uint64(1)), Data: payload(index)}})
}

func openDir(t *testing.T, path string) *wal.Dir {
	dir, err := wal.NewDir(path, segmentSize)
	require.NoError(t, err)
	return dir
}

// killed returns the directory of a log with the entries 1 to 9 as a kill leaves it, after damage.
func killed(t *testing.T, damage func(segment []byte) []byte) string {
	live, copied := t.TempDir(), t.TempDir()
	log, _, err := wal.Open(openDir(t, live), segmentSize)
	require.NoError(t, err)
	for index := range uint64(9) {
		require.NoError(t, appendOne(log, index+1))
	}
	for _, name := range []string{"end", "log-00000000000000000001"} {
		data, err := os.ReadFile(filepath.Join(live, name))
		require.NoError(t, err)
		if name != "end" {
			data = damage(data)
		}
		require.NoError(t, os.WriteFile(filepath.Join(copied, name), data, 0o600))
	}
	require.NoError(t, log.Close())
	return copied
}

func TestWhichDamageTheLogGoesAround(t *testing.T) {
	flip := func(index uint64) func([]byte) []byte {
		return func(data []byte) []byte {
			data[bytes.Index(data, payload(index))]++
			return data
		}
	}
	cut := func(data []byte) []byte { return data[:bytes.Index(data, payload(8))] }
	for name, test := range map[string]struct {
		damage       func([]byte) []byte
		stored       uint64
		isOnlyMember bool
		isRefused    bool
	}{
		"a stored entry":                      {flip(3), 3, false, false},
		"an entry that is not stored":         {flip(3), 2, true, true},
		"the last entry, which is no tear":    {flip(9), 8, true, true},
		"the last entry, stored":              {flip(9), 9, true, false},
		"the last entry, and perhaps a vote":  {flip(9), 9, false, true},
		"the first page":                      {func(data []byte) []byte { clear(data[:4096]); return data }, 5, false, false},
		"a cut through entries":               {cut, 8, true, true},
		"a cut through stored entries":        {cut, 9, true, false},
		"a cut behind the last entry is none": {func(data []byte) []byte { return data[:len(data)-100] }, 0, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			path := killed(t, test.damage)
			_, _, err := wal.Open(openDir(t, path), segmentSize)
			require.ErrorIs(t, err, wal.ErrDamaged)
			for last := uint64(9); last < 11; last++ { // the second time, it has gone on
				log, state, err := wal.OpenAfter(openDir(t, path), segmentSize, wal.Owner{Stored: test.stored, IsOnlyMember: test.isOnlyMember})
				if test.isRefused {
					require.ErrorIs(t, err, wal.ErrDamaged)
					return
				}
				require.NoError(t, err)
				require.Error(t, log.Damage())
				for index := test.stored + 1; index <= last; index++ {
					require.Equal(t, payload(index), state.Entries[index-state.Entries[0].GetIndex()].Data)
				}
				require.NoError(t, appendOne(log, last+1))
				if last == 10 {
					require.NoError(t, log.Release(last+1))
				}
				require.NoError(t, log.Close())
			}
			log, _, err := wal.Open(openDir(t, path), segmentSize)
			require.NoError(t, err, "the damaged segment has been released")
			require.NoError(t, log.Close())
		})
	}
}

func TestAfterAPowerCutADamagedLastWriteIsTorn(t *testing.T) {
	path := killed(t, func(data []byte) []byte {
		data[bytes.Index(data, payload(9))]++
		return data
	})
	require.NoError(t, os.Remove(filepath.Join(path, "end")))
	log, state, err := wal.OpenAfter(openDir(t, path), segmentSize, wal.Owner{Stored: 0, IsOnlyMember: true})
	require.NoError(t, err)
	require.Len(t, state.Entries, 8)
	require.True(t, log.DroppedUnsure())
	require.NoError(t, log.Close())
}

func TestLostLastSegmentIsNoShorterLog(t *testing.T) {
	path := t.TempDir()
	log, _, err := wal.Open(openDir(t, path), segmentSize)
	require.NoError(t, err)
	for index := range uint64(30) {
		require.NoError(t, appendOne(log, index+1))
	}
	require.NoError(t, log.Close())
	segments, err := filepath.Glob(filepath.Join(path, "log-*"))
	require.NoError(t, errors.Join(err, os.Remove(segments[1])))
	_, _, err = wal.OpenAfter(openDir(t, path), segmentSize, wal.Owner{Stored: 0, IsOnlyMember: false})
	require.ErrorIs(t, err, wal.ErrDamaged)
}

func TestEntriesThatAreNotWantedTakeNoMemory(t *testing.T) {
	path := killed(t, func(data []byte) []byte { return data })
	log, state, err := wal.OpenAfter(openDir(t, path), segmentSize, wal.Owner{Stored: 7, Wanted: 5})
	require.NoError(t, err)
	require.Empty(t, state.Entries[3].Data)
	require.Equal(t, payload(5), state.Entries[4].Data)
	require.NoError(t, log.Close())
}

// A tightDir has no space for a segment while it is full.
type tightDir struct {
	*wal.Dir
	isFull *bool
}

func (d tightDir) Create(name string, size int, head []byte) (wal.File, error) {
	if *d.isFull {
		return nil, syscall.ENOSPC
	}
	return d.Dir.Create(name, size, head)
}

func TestLogWaitsForSpace(t *testing.T) {
	isFull := false
	log, _, err := wal.Open(tightDir{openDir(t, t.TempDir()), &isFull}, segmentSize)
	require.NoError(t, err)
	isFull = true
	log.Full = func() bool {
		isFull = false
		return true
	}
	for index := range uint64(30) {
		err = errors.Join(err, appendOne(log, index+1))
	}
	require.NoError(t, errors.Join(err, log.Close()))
	require.False(t, isFull)
}
