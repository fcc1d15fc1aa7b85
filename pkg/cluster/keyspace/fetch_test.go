package keyspace_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/storetest"
)

func TestReadsOfPartsOfAMap(t *testing.T) {
	const numbers keyspace.Map[int] = "/numbers/"
	store, ctx := storetest.Start(t).Client(), t.Context()
	for _, name := range []string{"m", "z", "a", "k"} {
		require.NoError(t, numbers.At(name).Set(ctx, store, 1))
	}
	namesOf := func(entries []keyspace.Entry[int]) (names []string) {
		for _, e := range entries {
			names = append(names, e.Name)
		}
		return names
	}

	first, _, err := numbers.Fetch(ctx, store, keyspace.FirstCreated())
	require.NoError(t, err)
	require.Equal(t, []string{"m"}, namesOf(first))
	last, _, err := numbers.Fetch(ctx, store, keyspace.LastWritten())
	require.NoError(t, err)
	require.Equal(t, []string{"k"}, namesOf(last))

	_, err = numbers.ListAfter(ctx, store, []keyspace.Condition{numbers.At("a").Has(2)}, numbers.At("m").Delete())
	require.ErrorIs(t, err, keyspace.ErrConflict)
	left, err := numbers.ListAfter(ctx, store, []keyspace.Condition{numbers.At("a").Has(1)}, numbers.At("z").Delete())
	require.NoError(t, err)
	require.Equal(t, []string{"a", "k", "m"}, namesOf(left))

	require.NoError(t, numbers.CheckWritable(ctx, store))
	names, err := numbers.FetchNames(ctx, store)
	require.NoError(t, err)
	require.Equal(t, []string{"a", "k", "m"}, names, "the check has written nothing")
}
