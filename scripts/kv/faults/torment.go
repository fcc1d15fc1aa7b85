package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/corebox-os/corebox/scripts/kv/cluster"
)

// A fault is done to some members and undone later.
type fault struct {
	name string
	do   func(*cluster.Member) error
	undo func(*cluster.Member) error
}

var faults = []fault{
	{"kill", func(m *cluster.Member) error { m.Kill(); return nil }, nothing}, // revive starts it
	{"stop", (*cluster.Member).Stop, nothing},
	{"pause", (*cluster.Member).Pause, (*cluster.Member).Resume},
	{"cut off", (*cluster.Member).Cut, (*cluster.Member).Join},
	{"split", (*cluster.Member).Split, (*cluster.Member).Join},
	{"fill the disk of", (*cluster.Member).Fill, (*cluster.Member).Empty},
	{"throttle", throttle(1_000_000), throttle(0)},
	{"set the clock ahead of", clock(1000 * time.Hour), clock(0)},
	{"set the clock back of", clock(-1000 * time.Hour), clock(0)},
}

func clock(wrong time.Duration) func(*cluster.Member) error {
	return func(m *cluster.Member) error { return m.SetClock(wrong) }
}

func throttle(bits int) func(*cluster.Member) error {
	return func(m *cluster.Member) error { return m.Throttle(bits) }
}

// usualDelay is each way, with -distant.
const usualDelay = 10 * time.Millisecond

func delay(oneWay time.Duration) func(*cluster.Member) error {
	return func(m *cluster.Member) error {
		m.SetDelay(oneWay)
		return nil
	}
}

func nothing(*cluster.Member) error { return nil }

// torment does one fault after the other to one, two or all members. After some it waits until
// all serve again.
func torment(ctx context.Context, members []*cluster.Member, length time.Duration, random *rand.Rand) error {
	start := time.Now()
	taken := map[string]int{}
	defer func() { fmt.Println("faults:", taken) }()
	for round := 0; time.Since(start) < length; round++ {
		f := faults[random.IntN(len(faults))]
		random.Shuffle(len(members), func(i, j int) { members[i], members[j] = members[j], members[i] })
		if round%4 == 1 {
			fmt.Printf("%5.1f s: replace %s\n", time.Since(start).Seconds(), members[0].Name)
			if err := replace(ctx, members, round%8 == 5); err != nil {
				return err
			}
			taken["replace"]++
			continue
		}
		taken[f.name]++
		victims := members[:1+random.IntN(len(members))]
		fmt.Printf("%5.1f s: %s", time.Since(start).Seconds(), f.name)
		for _, m := range victims {
			fmt.Print(" ", m.Name)
			if err := f.do(m); err != nil {
				return err
			}
		}
		fmt.Println()
		time.Sleep(time.Duration(random.IntN(4000)) * time.Millisecond)
		for _, m := range victims {
			if err := errors.Join(f.undo(m), revive(m, random)); err != nil {
				return err
			}
		}
		if healed := time.Now(); random.IntN(3) == 0 {
			if err := ready(ctx, members); err != nil {
				return err
			}
			fmt.Printf("        all serve after %.1f s\n", time.Since(healed).Seconds())
		}
		time.Sleep(time.Duration(random.IntN(3000)) * time.Millisecond)
	}
	for _, m := range members {
		if err := revive(m, random); err != nil {
			return err
		}
	}
	return nil
}

// revive starts a member that was killed, or that ended by itself because its disk was full.
func revive(m *cluster.Member, random *rand.Rand) error {
	if m.Running() {
		return nil
	}
	return m.Start(time.Duration(random.IntN(1_000_000)) * time.Second)
}
