package lists

import (
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func isEven(n int) bool { return n%2 == 0 }

func TestResultsKeepTheOrder(t *testing.T) {
	require.Equal(t, []string{"c", "a", "b"}, FlatMap([]string{"c a", "", "b"}, strings.Fields))
	require.Equal(t, []int{2, 3, 1}, AppendNew([]int{2}, 3, 2, 1, 3))
	require.Equal(t, []string{"3", "1", "2"}, Map([]int{3, 1, 2}, strconv.Itoa))
	require.Equal(t, []int{4, 2}, Filter([]int{4, 1, 2}, isEven))
	require.Equal(t, []int{9, 7, 8}, InKeyOrder(map[string]int{"c": 8, "a": 9, "b": 7}))
}

// Callers store these results as JSON, where nil and an empty slice differ.
func TestAnEmptyResultIsNil(t *testing.T) {
	require.Nil(t, Map([]int{}, strconv.Itoa))
	require.Nil(t, Filter([]int{1}, isEven))
	require.Nil(t, InKeyOrder(map[string]int{}))
}

func TestFilterLeavesItsInputAlone(t *testing.T) {
	items := []int{2, 1, 4}
	Filter(items, isEven)[0] = 0
	require.Equal(t, []int{2, 1, 4}, items)
}

func TestFindTellsAZeroItemFromNone(t *testing.T) {
	first, found := Find([]int{1, 0, 2}, isEven)
	require.True(t, found)
	require.Zero(t, first)

	first, found = Find([]int{1, 3}, isEven)
	require.False(t, found)
	require.Zero(t, first)
}

func TestFirstAndCount(t *testing.T) {
	require.Equal(t, 4, First([]int{1, 4, 2}, isEven))
	require.Zero(t, First([]int{1}, isEven))
	require.Equal(t, 2, Count([]int{1, 4, 2}, isEven))
}
