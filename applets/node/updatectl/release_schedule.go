package updatectl

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/update/manifest"
)

// describeSchedule says what the nodes of each channel will do about a release, and when.
func describeSchedule(item listedRelease, now time.Time) string {
	channels := slices.Collect(maps.Keys(item.Channels))
	if item.Rollback != nil {
		channels = slices.AppendSeq(channels, maps.Keys(item.Rollback.To))
	}
	if len(channels) == 0 {
		return ""
	}
	slices.Sort(channels)
	text := fmt.Sprintf("\nschedule of %s:\n", item.name())
	for _, channel := range slices.Compact(channels) {
		lines := describeRollout(item.Channels[channel], now)
		if item.Withdrawn != "" {
			lines = []string{describeWithdrawal(item, channel)}
		}
		text += fmt.Sprintf("  %s: %s\n", channel, strings.Join(lines, "\n    "))
	}
	return text
}

func describeWithdrawal(item listedRelease, channel string) string {
	if target, ok := item.siblings.RollbackTarget(item.Image.Version, channel); ok {
		return "nodes that run it return to " + target.Image.Version
	}
	return "no further node installs it, and nodes that run it stay on it"
}

// describeRollout returns a line for the present, and one for each wave that is still to come.
func describeRollout(rollout manifest.Rollout, now time.Time) []string {
	reached := rollout.Percent(now)
	if rollout.Paused && reached == 100 {
		return []string{"paused, until 'resume' opens it to every node"}
	}
	if rollout.Paused {
		return []string{fmt.Sprintf("paused at %s, until 'resume'", shareOfNodes(reached))}
	}
	lines := []string{shareOfNodes(reached) + " now"}
	waves := rollout.Waves
	if len(waves) == 0 {
		waves = []manifest.Wave{{Percent: 100}}
	}
	if rollout.Start.After(now) && waves[0].Seconds > 0 {
		lines = append(lines, "begins "+rollout.Start.Format(releaseTimeLayout))
	}
	for _, wave := range waves {
		if due := rollout.Start.Add(time.Duration(wave.Seconds) * time.Second); due.After(now) {
			lines = append(lines, shareOfNodes(wave.Percent)+" by "+due.Format(releaseTimeLayout))
		}
	}
	if last := waves[len(waves)-1]; last.Percent < 100 {
		lines = append(lines, "and no more until the next 'promote'")
	}
	return lines
}

func shareOfNodes(percent float64) string {
	if percent == 100 {
		return "every node"
	}
	return strings.TrimSuffix(strings.TrimRight(fmt.Sprintf("%.2f", percent), "0"), ".") + "% of the nodes"
}
