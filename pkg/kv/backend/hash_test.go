package backend

import (
	"fmt"
	"hash/crc32"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestHashIsInTheOrderOfRevisions(t *testing.T) {
	c := withBranches(t)
	for round := range 5 { // so that new revisions get the pages of old ones
		c.compact()
		c.flush()
		c.values.close()
		txn := c.store.Begin()
		for i := range 20 {
			txn.Put(fmt.Append(nil, "key", i), valueAt(int64(round+i)), 0)
		}
		txn.Put([]byte("large"), make([]byte, 150_000), 0)
		for _, v := range txn.Commit() {
			c.batch.PutVersion(v)
		}
		c.flush()
	}
	want := crc32.New(castagnoli())
	_, _ = want.Write([]byte(Keys))
	require.NoError(t, c.Each(Keys, func(key, value []byte) error {
		_, err := want.Write(append(append([]byte{}, key...), value...))
		return err
	}))
	got, _, _, err := c.HashKV(0, c.store.View)
	require.NoError(t, err)
	require.Equal(t, want.Sum32(), got)
}

func TestContentHashIsTheSameWithoutReadingTheFile(t *testing.T) {
	path := churn(t, 5)
	want, err := ContentHash(path)
	require.NoError(t, err)
	got, err := open(t, path).ContentHash()
	require.NoError(t, err)
	require.Equal(t, want, got)
}
