package backend

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/bbolt"

	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
)

const owner = "owner"

// withManifest returns a store that has been through compactions, partly while its manifest was written.
func withManifest(t *testing.T) (c *cached, path string) {
	path = filepath.Join(t.TempDir(), "db")
	c = openCached(t, path)
	for step := range 300 {
		c.put(fmt.Sprint("key", step%100))
		if step == 50 {
			c.KeepManifest(owner)
		}
		if step == 150 {
			c.compact()
			c.batch.Put(Meta, []byte(MetaFinishedCompact), Revision(c.store.Revision(), 0, false))
		}
		if step%30 == 29 {
			c.flush()
		}
	}
	c.keeper.writing.Wait()
	return c, path
}

// countLost wants the same versions as in a store, each with its value or none.
func countLost(t *testing.T, b *Backend, want *mvcc.Store) (lost int) {
	store, err := b.Load()
	require.NoError(t, err)
	require.Equal(t, want.View().Rev, store.View().Rev)
	require.Equal(t, want.View().Extent(), store.View().Extent())
	for v := range store.View().Range(nil, nil, 0) { //nolint:errcheck // the newest revision can always be read
		same, _ := want.View().Get(v.Key(), 0)
		require.Equal(t, []int64{same.Create, same.Mod, same.Count}, []int64{v.Create, v.Mod, v.Count})
		if err := read(v); errors.Is(err, mvcc.ErrLost) {
			lost++
		} else {
			require.NoError(t, err)
		}
	}
	return lost
}

func TestAnyZeroedPageCostsOnlyItsValues(t *testing.T) {
	c, path := withManifest(t)
	require.NoError(t, c.Close())
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	total := 0
	for at := 0; at < len(bytes.TrimRight(data, "\x00")); at += 4096 {
		zeroed := slices.Clone(data)
		clear(zeroed[at : at+4096])
		require.NoError(t, os.WriteFile(path, zeroed, 0o600))
		b, err := OpenDamaged(path, owner, ErrDamaged, 0, 0)
		require.NoError(t, err)
		lost := countLost(t, b, c.store)
		require.LessOrEqual(t, lost, 12, "page %d", at/4096)
		require.ErrorIs(t, b.Commit(&Batch{}, 2, 1), ErrDamaged)
		require.NoError(t, b.Close())
		total += lost
	}
	require.NotZero(t, total)
	_, err = OpenDamaged(path, "another", ErrDamaged, 0, 0)
	require.ErrorContains(t, err, "no manifest")
}

func TestFileThatIsCutWhileOpenHangsNobody(t *testing.T) {
	for _, size := range []int64{0, 4096, 3 * 4096} {
		c, path := withManifest(t)
		require.NoError(t, os.Truncate(path, size))
		c.put("key")
		require.ErrorIs(t, c.Commit(&c.batch, 2, 1), ErrDamaged)
		require.ErrorIs(t, c.Defragment(), ErrDamaged)
		require.NoError(t, c.Close())
	}
}

// bbolt would go back to the older meta page, and the next commit would bury the one between.
func TestLostMetaPageIsNoRollback(t *testing.T) {
	c, path := withManifest(t)
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	require.NoError(t, err)
	_, err = file.WriteAt(make([]byte, 4096), c.db.lastTx.Load()%2*4096)
	require.NoError(t, errors.Join(err, file.Close()))
	require.ErrorIs(t, c.Commit(&Batch{}, 2, 1), ErrDamaged)
}

func TestInstallKeepsTheDamagedFileWithItsManifest(t *testing.T) {
	c, path := withManifest(t)
	require.NoError(t, os.Truncate(path, 10*4096))
	require.ErrorIs(t, c.Verify(t.Context()), ErrDamaged)
	require.NoError(t, c.Install(churn(t, 1)))
	require.NoError(t, c.Damage())
	require.NoError(t, c.Close())

	b, err := OpenDamaged(Damaged(path), owner, ErrDamaged, 0, 0)
	require.NoError(t, err)
	require.NotZero(t, countLost(t, b, c.store))
	require.NoError(t, b.Close())
}

func TestInstallReplacesADeletedFile(t *testing.T) {
	c, path := withManifest(t)
	require.NoError(t, os.Remove(path))
	c.Distrust(os.ErrNotExist)
	require.NoError(t, c.Install(churn(t, 1)))
	require.NoError(t, c.Verify(t.Context()))
}

func TestManifestIsRenewed(t *testing.T) {
	c, path := withManifest(t)
	for range 3 {
		batch := &Batch{}
		for range 20_000 {
			batch.Put(Leases, []byte("lease"), []byte("renewed"))
		}
		require.NoError(t, c.Commit(batch, 2, 1))
	}
	c.keeper.writing.Wait()
	info, err := os.Stat(path + manifestSuffix)
	require.NoError(t, err)
	require.Less(t, info.Size(), int64(20_000), "it has only what is in the file")
	require.NoError(t, c.Close())

	c = openCached(t, path) // as an earlier release, which keeps no manifest
	c.put("meanwhile")
	c.flush()
	c.KeepManifest(owner)
	c.keeper.writing.Wait()
	require.NoError(t, c.Close())
	b, err := OpenDamaged(path, owner, ErrDamaged, 0, 0)
	require.NoError(t, err)
	require.Zero(t, countLost(t, b, c.store))
	require.NoError(t, b.Close())
}

func TestWithoutAManifestABrokenLinkCostsNoKey(t *testing.T) {
	c, path := withManifest(t)
	require.NoError(t, c.Defragment())
	var root int
	require.NoError(t, c.view(func(tx *bbolt.Tx) error {
		root = int(tx.Bucket([]byte(Keys)).Root())
		return nil
	}))
	require.NoError(t, c.Close())
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	require.EqualValues(t, 1, binary.NativeEndian.Uint16(data[root*4096+8:]), "a branch page")
	clear(data[root*4096:][:4096])
	require.NoError(t, os.WriteFile(path, data, 0o600))
	b, err := OpenUnverified(path, 0, 0)
	require.NoError(t, err)
	require.Zero(t, countLost(t, b, c.store))
	require.Contains(t, b.Holes(), "writes may be lost from the first revision to the last")
	require.NoError(t, b.Close())
}

func TestSalvageWarnsThatAuthenticationIsOff(t *testing.T) {
	path := churn(t, 1)
	b := open(t, path)
	batch := &Batch{}
	batch.Put(Auth, []byte(AuthEnabled), []byte{1})
	require.NoError(t, errors.Join(b.Commit(batch, 2, 1), b.Close()))
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(path, bytes.ReplaceAll(data, []byte(AuthEnabled), []byte("authEnabmed")), 0o600))
	b, err = OpenUnverified(path, 0, 0)
	require.NoError(t, err)
	require.Contains(t, fmt.Sprint(b.Holes()), "authentication is off")
	require.NoError(t, b.Close())
}

func TestAddedFreelistIsBboltsOwn(t *testing.T) {
	c, path := withManifest(t)
	crashed := filepath.Join(t.TempDir(), "db")
	data, err := os.ReadFile(path)
	require.NoError(t, errors.Join(err, os.WriteFile(crashed, data, 0o600)))
	found, err := inspect(crashed, nil)
	require.NoError(t, err)
	require.False(t, found.meta.HasFreelist())
	found.addFreelist(crashed)

	found, err = inspect(crashed, nil)
	require.NoError(t, err)
	require.True(t, found.meta.HasFreelist())
	db, err := Read(crashed)
	require.NoError(t, err)
	require.NoError(t, db.View(func(tx *bbolt.Tx) error { return <-tx.Check() })) // each page is used or free
	require.NoError(t, db.Close())
	again := openCached(t, crashed)
	require.Zero(t, countLost(t, again.Backend, c.store))
	again.put("more")
	again.flush()
	require.NoError(t, again.Verify(t.Context()))
}
