package backend

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/bbolt"
)

// withBranches returns a store whose root and whose buckets Keys, Leases and Members have branch pages.
func withBranches(t *testing.T) *cached {
	c := openCached(t, filepath.Join(t.TempDir(), "db"))
	for i := range 100 {
		c.put(fmt.Sprint("key", i%50))
		c.batch.Put(Leases, fmt.Appendf(nil, "%03d", i), make([]byte, 200))
		c.batch.Put(Members, fmt.Appendf(nil, "%03d", i), make([]byte, 200))
	}
	for _, inline := range []Bucket{Alarms, Auth, Users, Roles, Cluster, Removed} {
		c.batch.Put(inline, []byte("key"), make([]byte, 900))
	}
	c.flush()
	return c
}

// closeCycle has the links of a bucket's first page lead to that page, but for the last few. The empty
// bucket is the root.
func (c *cached) closeCycle(bucket Bucket, spared int) {
	var root int64
	require.NoError(c.t, c.view(func(tx *bbolt.Tx) error {
		root = int64(tx.Cursor().Bucket().Root())
		if bucket != "" {
			root = int64(tx.Bucket([]byte(bucket)).Root())
		}
		return nil
	}))
	file, err := os.OpenFile(c.path, os.O_RDWR, 0)
	require.NoError(c.t, err)
	page := make([]byte, c.db.pageSize)
	_, err = file.ReadAt(page, root*int64(len(page)))
	require.NoError(c.t, err)
	require.EqualValues(c.t, 1, binary.NativeEndian.Uint16(page[8:]), "a branch page")
	for i := range int(binary.NativeEndian.Uint16(page[10:])) - spared {
		binary.NativeEndian.PutUint64(page[16+16*i+8:], uint64(root))
	}
	_, err = file.WriteAt(page, root*int64(len(page)))
	require.NoError(c.t, errors.Join(err, file.Close()))
}

// Without a check, each of these ends the process with a stack overflow or for lack of memory.
func TestCycleOfPagesIsDamage(t *testing.T) {
	read := func(c *cached) {
		for v := range c.store.View().Range(nil, nil, 0) { //nolint:errcheck // the newest revision can always be read
			require.NoError(c.t, read(v), "a broken link costs no value")
		}
	}
	commit := func(c *cached) { require.Error(c.t, c.Commit(&c.batch, 2, 1)) }
	for name, test := range map[string]struct {
		bucket Bucket
		meet   func(*cached)
	}{
		"a read":            {Keys, read},
		"a read, the root":  {"", read},
		"a write":           {Keys, func(c *cached) { c.put("key"); commit(c) }},
		"a write, the root": {"", commit},
		"a write, members":  {Members, commit},
		"a write, leases":   {Leases, func(c *cached) { c.batch.Delete(Leases, []byte("050")); commit(c) }},
		"a lookup":          {Leases, func(c *cached) { require.Nil(c.t, c.Get(Leases, "050")) }},
		"a scan":            {Leases, func(c *cached) { require.Error(c.t, c.Each(Leases, func(_, _ []byte) error { return nil })) }},
		"a defragmentation": {Keys, func(c *cached) { require.Error(c.t, c.Defragment()) }},
		"a hash":            {Keys, func(c *cached) { _, _, _, _ = c.HashKV(0, c.store.View) }},
	} {
		t.Run(name, func(t *testing.T) {
			c := withBranches(t)
			c.closeCycle(test.bucket, 0)
			test.meet(c)
			require.ErrorIs(t, c.Damage(), ErrDamaged)
		})
	}
}

// The last link is intact here, which every write and every snapshot follows first.
func TestCycleAmongOldRevisionsIsDamage(t *testing.T) {
	c := withBranches(t)
	c.compact()
	c.closeCycle(Keys, 1)
	require.ErrorIs(t, c.Commit(&c.batch, 2, 1), ErrDamaged)

	c = withBranches(t)
	c.closeCycle(Keys, 1)
	_, _, _, err := c.HashKV(0, c.store.View)
	require.ErrorIs(t, err, ErrDamaged)
}
