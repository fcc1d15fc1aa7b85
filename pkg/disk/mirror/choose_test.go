package mirror

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

func half(disk string, number int, events uint64, peers ...int) Half {
	return Half{Disk: disk, ID: [16]byte{disk[0]}, Array: [16]byte{1}, Number: number, Events: events, Peers: peers}
}

func (h Half) with(partner byte) Half {
	h.Partner[0] = partner
	return h
}

func disks(halves []Half) (names string) {
	for _, h := range halves {
		names += h.Disk
	}
	return names
}

func TestChoose(t *testing.T) {
	stranger := half("x", 1, 10, 0)
	stranger.Array = [16]byte{2}
	for name, c := range map[string]struct {
		own    Half
		others []Half
		want   string // chosen/stale/diverged/missing
	}{
		"whole":                       {half("a", 0, 10, 1), []Half{half("b", 1, 10, 0)}, "ab///false"},
		"cut between the superblocks": {half("a", 0, 10, 1), []Half{half("b", 1, 11, 0)}, "ab///false"},
		"the other is late or gone":   {half("a", 0, 10, 1), nil, "a///true"},
		"degraded before":             {half("a", 0, 20), nil, "a///false"},
		"another node's mirror":       {half("a", 0, 10, 1), []Half{stranger}, "a///true"},
		"a stale one returns":         {half("a", 0, 20), []Half{half("b", 1, 10, 0)}, "a/b//false"},
		"stale by one event":          {half("a", 0, 11), []Half{half("b", 1, 10, 0)}, "a/b//false"},
		"the stale one boots":         {half("b", 1, 10, 0), []Half{half("a", 0, 20)}, "a/b//true"},
		"a replaced one boots":        {half("b", 2, 10, 0).with('a'), []Half{half("c", 2, 30, 0).with('a'), half("a", 0, 30, 2).with('c')}, "ac/b//false"},
		"a replaced one ran alone":    {half("a", 0, 30, 2).with('c'), []Half{half("b", 2, 90).with('a')}, "a//b/true"},
		"replaced twice":              {half("b", 2, 10, 0).with('a'), []Half{half("a", 0, 30, 2).with('c'), half("c", 2, 50).with('a')}, "c/ba//true"},
		"both ran alone":              {half("a", 0, 20), []Half{half("b", 1, 90)}, "a//b/false"},
		"both ran alone equally long": {half("a", 0, 20), []Half{half("b", 1, 20)}, "a//b/false"},
		"a clone's half":              {half("a", 0, 10, 1), []Half{half("x", 1, 50, 0)}, "a//x/true"},
		"a clone that ran alone":      {half("a", 0, 10, 1), []Half{half("x", 1, 50), half("b", 1, 10, 0)}, "ab//x/false"},
		"a snapshot of the other":     {half("a", 0, 10, 1), []Half{half("x", 1, 10, 0), half("b", 1, 10, 0)}, "a/xb//false"},
	} {
		got := Choose(c.own, c.others)
		if text := fmt.Sprintf("%s/%s/%s/%t", disks(got.Halves), disks(got.Stale), disks(got.Diverged), got.Missing); text != c.want {
			t.Errorf("%s: got %s, want %s", name, text, c.want)
		}
	}
}

// TestNoHistoryLosesAWrite boots disks in random orders and combinations, and replaces some. Each boot writes.
func TestNoHistoryLosesAWrite(t *testing.T) {
	first := need.Seed(t)
	for seed := first; seed < first+2000; seed++ {
		random := rand.New(rand.NewPCG(seed, 0))
		halves := []Half{half("a", 0, 1, 2).with('b'), half("b", 2, 1, 0).with('a')}
		data := map[string]string{}
		for boot := range 12 {
			own := halves[random.IntN(len(halves))]
			others := lists.Filter(halves, func(h Half) bool { return h.Disk != own.Disk && random.IntN(3) > 0 })
			c := Choose(own, others)
			used := data[c.Halves[0].Disk]
			for _, h := range c.Halves {
				if data[h.Disk] != used {
					t.Fatalf("seed %d: %q and %q are merged", seed, used, data[h.Disk])
				}
			}
			for _, h := range c.Stale {
				if !strings.HasPrefix(used, data[h.Disk]) {
					t.Fatalf("seed %d: %q passes for an older state of %q", seed, data[h.Disk], used)
				}
			}
			for _, h := range c.Diverged {
				isPartner := h.ID == c.Halves[0].Partner
				if isPartner && strings.HasPrefix(data[h.Disk], used) {
					t.Fatalf("seed %d: %q is used in place of the newer %q", seed, used, data[h.Disk])
				}
			}
			members := c.Halves
			if len(members) == 1 && random.IntN(2) == 0 { // nodectl mirror add
				candidates := slices.Concat(c.Stale, c.Diverged, []Half{half(string(rune('a'+len(halves))), 0, 0)})
				members = append(members, added(candidates[random.IntN(len(candidates))], members[0], byte(boot)))
			}
			events := c.Halves[0].Events + 1 + random.Uint64N(3)
			for i, h := range members {
				h.Events, h.Peers = events, nil
				if len(members) == 2 {
					h.Peers, h.Partner = []int{members[1-i].Number}, members[1-i].ID
				}
				halves = append(slices.DeleteFunc(halves, h.isOnDiskOf), h)
				data[h.Disk] = fmt.Sprint(used, boot, ";")
			}
		}
	}
}

// added gives a half a new ID and, as mdadm does, the lowest free number from 2 up.
func added(h, partner Half, serial byte) Half {
	h.ID[1], h.Number = serial+1, 2
	if partner.Number == 2 {
		h.Number = 3
	}
	return h
}

func TestSharesHistory(t *testing.T) {
	stranger := half("x", 1, 10, 0)
	stranger.Array = [16]byte{2}
	for name, c := range map[string]struct {
		a, b Half
		want bool
	}{
		"in step":                         {half("a", 0, 10, 1), half("b", 1, 10, 0), true},
		"one ran alone":                   {half("a", 0, 20), half("b", 1, 10, 0), true},
		"one has just dropped the other":  {half("a", 0, 10), half("b", 1, 10, 0), true},
		"both ran alone":                  {half("a", 0, 20), half("b", 1, 30), false},
		"the dropped one has more events": {half("a", 0, 20), half("b", 1, 30, 0), false},
		"another node's mirror":           {half("a", 0, 10, 1), stranger, false},
	} {
		if ab, ba := c.a.SharesHistory(c.b), c.b.SharesHistory(c.a); ab != c.want || ba != c.want {
			t.Errorf("%s: got %t and %t", name, ab, ba)
		}
	}
}

func TestChooseEndsIfHalvesSupersedeEachOtherInACircle(t *testing.T) {
	c := Choose(half("a", 0, 10, 1), []Half{half("b", 1, 10, 2), half("c", 2, 10, 0)})
	if disks(c.Halves) != "a" || !c.Missing {
		t.Errorf("got %+v", c)
	}
}
