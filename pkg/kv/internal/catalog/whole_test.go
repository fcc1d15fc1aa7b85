package catalog

import (
	"fmt"
	"testing"
)

func TestWhatAChainLacks(t *testing.T) {
	for _, row := range []struct {
		chains []string // the one that starts at minute 2 is judged
		want   string
	}{
		{[]string{"1:2 l8-12"}, "snapshot"},
		{[]string{"1:2 l8-12", "1:3 s15 l13-20"}, ""},
		{[]string{"1:1 s5 l5-7", "1:2 l8-12", "1:3 s15 l13-20"}, ""},
		{[]string{"1:1 s5 l5-6", "1:2 l8-12", "1:3 s15 l13-20"}, "snapshot"},
		{[]string{"1:1 s5 l5-7", "1:2 l8-12 l13-16 s15"}, ""},
		{[]string{"1:1 s5 l5-7", "1:2 l13-16 s15"}, "8-12"},
		{[]string{"1:2 l8-9 l13-16 s15"}, ""},
		{[]string{"1:1 s5 l5-7", "1:2 l16-20 s15"}, "8-15"},
		{[]string{"1:1 s5", "1:2 l6-16 s15"}, ""},
		{[]string{"1:1 s5 l5-7", "1:2 l8-16 s15 l21-30"}, ""}, // that gap is after the snapshot
		{[]string{"1:1 s5 l5-6", "1:2 l8-12", "1:3 s12"}, ""},
	} {
		h, got := right.store(t, row.chains...)[0], ""
		c := h.Chain(Object{Chain: ChainName(minute(2), 1)})
		if h.LacksSnapshot(c) {
			got = "snapshot"
		}
		if len(c.Snapshots) > 0 {
			for _, gap := range h.GapsBefore(c) {
				got += fmt.Sprintf("%d-%d", gap.After+1, gap.Beyond.First-1)
			}
		}
		if got != row.want {
			t.Errorf("%q lacks %q, want %q", row.chains, got, row.want)
		}
	}
}
