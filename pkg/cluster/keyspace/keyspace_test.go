package keyspace_test

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/storetest"
)

type point struct{ X, Y int }

func TestTypedKeys(t *testing.T) {
	store, ctx := storetest.Start(t).Client(), t.Context()
	commit := func(c keyspace.Condition, writes ...keyspace.Write) error {
		return keyspace.Commit(ctx, store, []keyspace.Condition{c}, writes...)
	}

	t.Run("text is stored as it is, and all else as JSON", func(t *testing.T) {
		type name string
		writes := []keyspace.Write{keyspace.Key[string]("a").Put("x"), keyspace.Key[name]("b").Put("x"), keyspace.Key[point]("c").Put(point{1, 2})}
		require.NoError(t, keyspace.Commit(ctx, store, nil, writes...))
		values, _, err := keyspace.FetchRaw(ctx, store, []string{"a", "b", "c", "absent"})
		require.NoError(t, err)
		require.Equal(t, map[string][]byte{"a": []byte("x"), "b": []byte(`"x"`), "c": []byte(`{"X":1,"Y":2}`)}, values)
		count, err := keyspace.Prefix("").Count(ctx, store)
		require.NoError(t, err)
		require.EqualValues(t, 3, count)
	})

	t.Run("a damaged value is neither half decoded nor quoted", func(t *testing.T) {
		const points keyspace.Map[point] = "damaged/"
		require.NoError(t, points.At("good").Set(ctx, store, point{1, 2}))
		require.NoError(t, keyspace.Key[string](points.At("bad")).Set(ctx, store, `{"X": 1, "Y": "hunter2"}`))
		e, err := points.At("bad").Read(ctx, store)
		require.NoError(t, err)
		require.True(t, e.Exists() && e.IsDamaged)
		require.Zero(t, e.Value)
		values, err := points.List(ctx, store)
		require.NoError(t, err)
		require.Equal(t, map[string]point{"good": {1, 2}}, values)

		_, ofGet := points.At("bad").Get(ctx, store)
		_, ofKey := points.At("bad").To(new(point)).Fetch(ctx, store)
		_, ofMap := keyspace.FetchAll(ctx, store, []keyspace.Query{points.To(new([]point))})
		for _, err := range []error{ofGet, ofKey, ofMap} {
			require.ErrorIs(t, err, keyspace.ErrDamaged)
			require.NotContains(t, err.Error(), "hunter2")
		}
	})

	t.Run("all queries of a read see one revision", func(t *testing.T) {
		const points keyspace.Map[point] = "queries/"
		then, err := keyspace.CommitAt(ctx, store, nil, points.At("b").Put(point{X: 2}), points.At("a").Put(point{X: 1}))
		require.NoError(t, err)
		require.NoError(t, keyspace.Commit(ctx, store, nil, points.DeleteAll()))
		var all []point
		var count int64
		var absent keyspace.Entry[point]
		queries := []keyspace.Query{points.To(&all), points.Range().ToCount(&count), points.At("").ToEntry(&absent)}
		_, err = keyspace.ReadAll(ctx, store, queries, keyspace.AtRevision(then))
		require.NoError(t, err)
		require.Equal(t, []point{{X: 1}, {X: 2}}, all)
		require.EqualValues(t, 2, count)
		require.False(t, absent.Exists())
	})

	t.Run("a condition holds until what it names has changed", func(t *testing.T) {
		const names keyspace.Map[string] = "conditions/"
		key := names.At("a")
		lease, err := store.Grant(ctx, 600)
		require.NoError(t, err)
		require.ErrorIs(t, commit(key.Present()), keyspace.ErrConflict)
		first, err := keyspace.CommitAt(ctx, store, []keyspace.Condition{key.Absent()}, key.PutUnder(lease.ID, "old"))
		require.NoError(t, err)
		conditions := []keyspace.Condition{key.Unchanged(first), key.NotAfter(first), key.Has("old"), key.WrittenOnce(), key.Under(lease.ID), names.NoneAfter(first)}
		require.NoError(t, commit(key.Present(), keyspace.Unless(key.Has("old"), key.Put("skipped"))))
		require.NoError(t, keyspace.Commit(ctx, store, conditions, key.Put("new")))
		for i, c := range conditions {
			require.ErrorIs(t, commit(c, key.Delete()), keyspace.ErrConflict, "condition %d", i)
		}
		require.NoError(t, commit(names.NoneCreatedAfter(first), names.At("b").Put("")))
		require.ErrorIs(t, commit(names.NoneCreatedAfter(first)), keyspace.ErrConflict)
	})

	t.Run("a retry ends with anything but a conflict", func(t *testing.T) {
		results := []error{keyspace.ErrConflict, errors.ErrUnsupported, nil}
		require.ErrorIs(t, keyspace.Retry(func() (err error) {
			err, results = results[0], results[1:]
			return err
		}), errors.ErrUnsupported)
	})
}
