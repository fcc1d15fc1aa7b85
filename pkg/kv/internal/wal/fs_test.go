package wal

import (
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/testbed/fsynctest"
	"github.com/corebox-os/corebox/pkg/testbed/roottest"
)

func TestASegmentIsSyncedBeforeItGetsItsName(t *testing.T) {
	fsynctest.Check(t, func(dir string) func() error {
		d, err := NewDir(dir, 4)
		require.NoError(t, err)
		return func() error {
			segment, err := d.Create("1", 4, []byte("head"))
			if err != nil {
				return err
			}
			return errors.Join(segment.Sync(), segment.Close())
		}
	},
		fsynctest.Step{Call: "fsync spare", Files: "spare", Failed: "none"},
		fsynctest.Step{Call: "fsync spare", Files: "spare=head"},
		fsynctest.Step{Call: "fsync .", Files: "1=head"},
		fsynctest.Step{Call: "fdatasync 1", Files: "1=head"},
	)
}

func TestARecycledSegmentIsGoneFromTheDisk(t *testing.T) {
	for before, after := range map[string]string{"1=full": "spare=full", "1=full spare=kept": "spare=kept", "1=s": "none"} {
		fsynctest.Check(t, func(dir string) func() error {
			fsynctest.Write(t, dir, before)
			d, err := NewDir(dir, 4)
			require.NoError(t, err)
			return func() error { return d.Recycle("1") }
		}, fsynctest.Step{Call: "fsync .", Files: after})
	}
}

func TestASegmentHasItsSizeAndNothingOfAnotherSpare(t *testing.T) {
	for spare, want := range map[string]string{"": "h\x00\x00\x00", "spare=longer": "h\x00\x00\x00", "spare=fits": "hits"} {
		dir := t.TempDir()
		fsynctest.Write(t, dir, spare)
		d, err := NewDir(dir, 4)
		require.NoError(t, err)
		segment, err := d.Create("1", 4, []byte("h"))
		require.NoError(t, err)
		content, err := segment.ReadAll()
		require.NoError(t, errors.Join(err, segment.Close()))
		require.Equal(t, want, string(content))
	}
}

func TestNoSegmentIsMadeOnAFullDisk(t *testing.T) {
	const space = 64 << 10
	r := roottest.Enter(t)
	require.NoError(t, unix.Mount("", "/", "", unix.MS_REMOUNT, fmt.Sprint("size=", space)))
	d, err := NewDir("/log", 2*space)
	require.NoError(t, err)
	_, err = d.Create("1", 2*space, nil)
	require.ErrorIs(t, err, unix.ENOSPC)
	require.False(t, r.Has("/log/spare"))
	_, err = d.Create("1", 1, make([]byte, 2*space))
	require.ErrorIs(t, err, unix.ENOSPC)
	require.False(t, r.Has("/log/1"))
}
