package release

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/update/manifest"
)

// startTolerance is how far in the past a start may be: a command takes time, and clocks differ.
const startTolerance = 5 * time.Minute

func errDevelopment(name string) error {
	return fmt.Errorf("cannot publish %s: it is a development image, with console autologin and kvd open to the network; build it with 'make image', or pass --allow-development", name)
}

// checkIntent refuses a schedule that would expose more nodes than its author can have meant.
func (s Schedule) checkIntent(now time.Time) error {
	if !s.Start.IsZero() && s.Start.Before(now.Add(-startTolerance)) {
		reached := manifest.Rollout{Start: s.Start, Waves: s.Waves}.Percent(now)
		return fmt.Errorf("cannot start the rollout on %s: that is in the past, so it would reach %.3g%% of the nodes at once", s.Start.UTC().Format(time.RFC3339), reached)
	}
	for i := 1; i < len(s.Waves); i++ {
		if s.Waves[i].Seconds == s.Waves[i-1].Seconds {
			return fmt.Errorf("cannot use waves %d and %d: they are due at the same time, so the first stages nothing; write a schedule like 1%%@1h,25%%@1d,100%%@3d", i, i+1)
		}
	}
	if len(s.Waves) > 1 && s.Waves[0] == (manifest.Wave{Percent: 100}) {
		return errors.New("cannot use the waves: the first reaches every node at the start, so they stage nothing")
	}
	return nil
}

// checkReplaces refuses a schedule that sets one half of an unfinished rollout, the start or
// the waves, and so would drop the other. With neither it is the way to finish a rollout.
func (s Schedule) checkReplaces(old manifest.Rollout, now time.Time) error {
	setsStart, setsWaves := s.StartNow || !s.Start.IsZero(), len(s.Waves) > 0
	staged := len(old.Waves) > 0 && old.Percent(now) < 100
	switch {
	case setsStart && !setsWaves && staged:
		return fmt.Errorf("--start alone would drop its waves; repeat them with --waves %s, or open it to every node with --waves 100%%", manifest.FormatWaves(old.Waves))
	case setsWaves && !setsStart && old.Start.After(now):
		return fmt.Errorf("--waves alone would start it now; add --start %s, or --start now", old.Start.Format(time.RFC3339))
	}
	return nil
}

func (s Schedule) checkDroppable() error {
	for _, name := range s.AllowDropping {
		if !slices.Contains(droppable(), name) {
			return fmt.Errorf("cannot allow dropping %q: name one of %s", name, strings.Join(droppable(), ", "))
		}
	}
	return nil
}
