package policy

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
)

func TestWhenAMountCountsAsEmptied(t *testing.T) {
	for name, c := range map[string]struct {
		before, now       int64
		isCompacted, want bool
	}{
		"it had only locks":   {oneDirectory, 0, false, false},
		"a quarter is left":   {4 << 20, 1 << 20, false, false},
		"a few small files":   {MinShrinkage, 1, false, false},
		"the least loss":      {MinShrinkage + 1, 1, false, true},
		"Redis has rewritten": {4 << 20, 1, true, false},
	} {
		earlier := transfer.Snapshot{Tags: []string{"web", fmt.Sprint("mount=data:", c.before)}}
		z := Sizes{ByMount: map[string]int64{"data": c.now}, IsCompacted: c.isCompacted}
		require.Equal(t, c.want, z.ShrinkageFrom(earlier) != "", name)
	}
}
