package slicesx

import (
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func isEven(n int) bool { return n%2 == 0 }

func TestResultsKeepTheOrder(t *testing.T) {
	require.Equal(t, []string{"3", "1"}, Map([]int{3, 1}, strconv.Itoa))
	require.Equal(t, []string{"c", "a", "b"}, FlatMap([]string{"c a", "", "b"}, strings.Fields))
	require.Equal(t, []int{4, 2}, Filter([]int{4, 1, 2}, isEven))
	require.Equal(t, []int{2, 3, 1}, AppendNew([]int{2}, 3, 2, 1, 3))
}

// JSON tells nil from an empty slice, so stored bytes depend on this.
func TestAResultWithoutElementsIsNil(t *testing.T) {
	require.Nil(t, Map([]int{}, strconv.Itoa))
	require.Nil(t, FlatMap([]string{""}, strings.Fields))
	require.Nil(t, Filter([]int{1}, isEven))
}

func TestCountCountsEachMatch(t *testing.T) {
	require.Equal(t, 2, Count([]int{2, 1, 2}, isEven))
}

func TestFilterLeavesItsInput(t *testing.T) {
	all := []int{1, 2}
	Filter(all, isEven)[0] = 4
	require.Equal(t, []int{1, 2}, all)
}

func TestFindReturnsTheFirstMatch(t *testing.T) {
	first, found := Find([]int{1, 0, 2}, isEven)
	require.True(t, found)
	require.Zero(t, first)
	_, found = Find([]int{1}, isEven)
	require.False(t, found)
	require.Equal(t, 4, First([]int{1, 4, 2}, isEven))
	require.Zero(t, First([]int{1}, isEven))
}
