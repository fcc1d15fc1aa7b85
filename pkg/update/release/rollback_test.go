package release

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/update/manifest"
)

// history reads releases such as "1 stable; 2 required beta stable:5%; 3 withdrawn beta:paused to=1".
func history(t *testing.T, text string) manifest.Manifest {
	var m manifest.Manifest
	for description := range strings.SplitSeq(text, ";") {
		words := strings.Fields(description)
		r := manifest.Release{Channels: map[string]manifest.Rollout{}}
		r.Image.Version = words[0]
		for _, word := range words[1:] {
			channel, state, _ := strings.Cut(word, ":")
			switch {
			case word == "required":
				r.Required = true
			case word == "withdrawn":
				r.Withdrawn = "bad"
			case strings.HasPrefix(word, "to="):
				r.Rollback = &manifest.Rollback{To: map[string]string{"stable": strings.TrimPrefix(word, "to=")}}
			case state == "paused":
				r.Channels[channel] = manifest.Rollout{Paused: true}
			default:
				r.Channels[channel] = manifest.Rollout{Waves: waves(t, state)}
			}
		}
		m.Releases = append(m.Releases, r)
	}
	return m
}

func TestRollbackTargets(t *testing.T) {
	for _, c := range []struct{ name, history, to, want, refusal string }{
		{name: "the previous one", history: "1 stable; 2 stable; 5 stable; 6 stable", want: "stable:2"},
		{name: "each channel its own", history: "1 beta stable; 2 beta; 5 beta stable", want: "beta:2 stable:1"},
		{name: "not a withdrawn one", history: "1 stable; 2 withdrawn stable; 5 stable", want: "stable:1"},
		{name: "not an unfinished one", history: "1 stable; 2 stable:5%; 3 stable:paused; 5 stable", want: "stable:1"},
		{name: "a channel without a target", history: "1 stable; 5 alpha stable", want: "stable:1"},
		{name: "applied by hand", history: "1 stable; 5", want: "stable:1"},
		{name: "the first release", history: "5 stable", refusal: "no older release"},
		{name: "only on other channels", history: "1 alpha; 5 stable", refusal: "no older release"},
		{name: "named", history: "1 stable; 2 stable; 5 stable", to: "2", want: "stable:2"},
		{name: "named, past an offered one", history: "1 stable; 2 stable; 5 stable", to: "1", refusal: "withdraw or pause 2 first"},
		{name: "named, past a withdrawn one", history: "1 stable; 2 withdrawn stable; 5 stable", to: "1", want: "stable:1"},
		{name: "named, past a paused one", history: "1 stable; 2 stable:paused; 5 stable", to: "1", want: "stable:1"},
		{name: "named, past one on another channel", history: "1 stable; 2 beta; 5 stable", to: "1", want: "stable:1"},
		{name: "named and unfinished", history: "1 stable:5%; 5 stable", to: "1", want: "stable:1"},
		{name: "named and paused", history: "1 stable:paused; 5 stable", to: "1", refusal: "paused"},
		{name: "named and withdrawn", history: "1 withdrawn stable; 5 stable", to: "1", refusal: "withdrawn"},
		{name: "named and newer", history: "5 stable; 6 stable", to: "6", refusal: "not an older"},
		{name: "named itself", history: "5 stable", to: "5", refusal: "not an older"},
		{name: "named and never on stable", history: "1 stable; 2 beta; 5 stable", to: "2", refusal: "on its channels"},
		{name: "to a required one", history: "1 stable; 2 required stable; 5 stable", want: "stable:2"},
		{name: "across a required one", history: "1 stable; 2 required stable; 5 stable", to: "1", refusal: "install again"},
		{name: "from a required one", history: "1 stable; 5 required stable", refusal: "pass --to 1"},
		{name: "from a required one, named", history: "1 stable; 5 required stable", to: "1", want: "stable:1"},
		{name: "across one on another channel", history: "1 stable; 2 required beta; 5 beta", want: "beta:2"},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := history(t, c.history)
			found, err := find(&m, "", "5")
			require.NoError(t, err)
			targets, err := rollbackTargets(found[0], c.to, time.Now())
			outcome(t, err, c.refusal)
			if got := fmt.Sprint(targets); got != "map["+c.want+"]" {
				t.Errorf("got %s, want %s", got, c.want)
			}
		})
	}
}

func TestRollbackWithdraws(t *testing.T) {
	r := guarded(t)
	add(t, r, "1", AddOptions{Schedule: on("stable")})
	add(t, r, "2", AddOptions{Schedule: on("stable")})
	fails(t, r.Rollback("1", RollbackOptions{}), "no older release")
	require.NoError(t, r.Rollback("2", RollbackOptions{Reason: "loses data"}))
	require.NoError(t, r.Rollback("2", RollbackOptions{}))
	m := verified(t, r)
	if target, ok := m.RollbackTarget("2", "stable"); !ok || target.Image.Version != "1" || m.Releases[1].Withdrawn != "loses data" {
		t.Errorf("got %+v", m)
	}

	log := ""
	r.Log = func(line string) { log += line }
	require.NoError(t, r.Withdraw("1", "bad too"))
	if !strings.Contains(log, "nodes that run 2 can no longer return to 1") {
		t.Errorf("logged %q", log)
	}
}

func TestRollbackNamesTheNodesThatStay(t *testing.T) {
	r, log := guarded(t), ""
	add(t, r, "1", AddOptions{Schedule: on("stable")})
	add(t, r, "2", AddOptions{Schedule: on("beta", "stable")})
	add(t, r, "3", AddOptions{Schedule: on("beta", "stable")})
	r.Log = func(line string) {
		warning, _, _ := strings.Cut(line, ";")
		log += warning + "\n"
	}
	require.NoError(t, r.Rollback("3", RollbackOptions{}))
	require.NoError(t, r.Rollback("2", RollbackOptions{}))
	require.NoError(t, r.Promote("1", on("beta")))
	require.NoError(t, r.Rollback("2", RollbackOptions{}))
	if log != "warning: nodes on beta stay on 2\nwarning: nodes that run 3 can no longer return to 2 on beta\n" {
		t.Errorf("logged %q", log)
	}
}
