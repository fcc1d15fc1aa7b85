package health

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
	"github.com/corebox-os/corebox/pkg/model/project"
)

const timeout = 5 * time.Minute

func newProgress() *Progress {
	return &Progress{Transaction: project.Transaction{Timeout: timeout}, Began: time.Unix(1e9, 0)}
}

func TestHowLongANewVersionGetsToAnswer(t *testing.T) {
	const step, longest = 5 * time.Second, 12 * timeout
	disk := state.Activity{Bytes: 10 << 20}
	printing := func(format string, every, times int) func(int) Sample {
		return func(n int) Sample {
			s := Sample{All: disk, IsStarting: true}
			if n%every == 0 && n <= every*times {
				s.Output, s.AwaitedOutput = fmt.Sprintf(format, n), fmt.Sprintf(format, n)
			}
			return s
		}
	}
	for name, test := range map[string]struct {
		sample func(n int) Sample
		lasts  time.Duration
	}{
		"idle":                {func(int) Sample { return Sample{All: state.Activity{CPU: step / 20, Bytes: 100 << 10}} }, timeout},
		"a waiting loop":      {func(n int) Sample { return Sample{Output: fmt.Sprintf("12:%d waiting for db\n", n)} }, timeout + step},
		"a log of our probes": {func(n int) Sample { return Sample{Stamp: fmt.Sprint(n), WasProbed: true} }, timeout},
		"a few writes":        {func(n int) Sample { return Sample{Stamp: fmt.Sprint(n)} }, longest},
		"the CPU":             {func(int) Sample { return Sample{All: state.Activity{CPU: step}} }, longest},
		"new lines":           {func(n int) Sample { return Sample{Output: fmt.Sprintf("table %c\n", 0x4e00+n)} }, longest},
		"a start period":      {func(int) Sample { return Sample{IsStarting: true} }, longest},
		"work that ends":      {func(n int) Sample { return Sample{All: state.Activity{Bytes: uint64(min(1, 120/n)) << 30}} }, 120*step + timeout},
		"a failing loop":      {printing("attempt %d has failed\n", 1, 1000), timeout + step},
		"a slow failing loop": {printing("attempt %d has failed\n", 20, 1000), timeout + 20*step},
		"retries, then work":  {printing("attempt %d has failed\n", 1, 5), longest},
		"lines of progress":   {printing("%d rows, 0 errors\n", 1, 1000), longest},
		"a client complains":  {func(int) Sample { return Sample{All: disk, Output: "cannot connect\n"} }, longest},
	} {
		p := newProgress()
		for n := 1; !p.Began.Add(time.Duration(n) * step).After(p.Deadline()); n++ {
			s := test.sample(n)
			s.At = p.Began.Add(time.Duration(n) * step)
			require.False(t, p.IsDue(s.At.Add(-time.Second)), name)
			require.True(t, p.IsDue(s.At), name)
			p.Note(s)
		}
		require.Equal(t, test.lasts, p.Deadline().Sub(p.Began), name)
	}
}

func TestWhenAnApplicationThatAnswersHasComeToRest(t *testing.T) {
	const forever = 1000
	computes := func(int) Sample { return Sample{New: state.Activity{CPU: time.Second / 10}} }
	logs := func(n int) Sample { return Sample{Stamp: fmt.Sprint(n)} }
	migrates := func(n int) Sample { return Sample{All: state.Activity{CPU: time.Second}, Stamp: fmt.Sprint(n)} }
	for name, c := range map[string]struct {
		work          func(second int) Sample
		works, endsAt int // in seconds
		rest          Rest
		doubt         bool
	}{
		"idle":                 {work: computes, endsAt: 3},
		"a site that logs":     {work: logs, works: forever, endsAt: 3},
		"a site that warms up": {work: func(int) Sample { return Sample{All: state.Activity{CPU: time.Second}} }, works: forever, endsAt: 3},
		"a site migrates":      {work: migrates, works: 200, endsAt: 203},
		"in bursts":            {work: func(n int) Sample { return Sample{All: state.Activity{Bytes: uint64(1-n%2) << 20}} }, works: 100, endsAt: 103},
		"it never ends":        {work: migrates, works: forever, endsAt: 300, doubt: true},
		"as its predecessor":   {work: migrates, works: forever, rest: Rest{WasBusy: true}, endsAt: 30, doubt: true},
		"a bot computes":       {work: computes, works: 20, rest: Rest{IsSilent: true}, endsAt: 23},
		"a bot downloads":      {work: func(int) Sample { return Sample{New: state.Activity{Received: 100 << 10}} }, works: 20, rest: Rest{IsSilent: true}, endsAt: 23},
		"a bot writes":         {work: logs, works: 20, rest: Rest{IsSilent: true}, endsAt: 23},
		"a bot repeats":        {work: func(n int) Sample { return Sample{Output: fmt.Sprint("poll ", n)} }, works: forever, rest: Rest{IsSilent: true}, endsAt: 4},
		"a bot is never idle":  {work: computes, works: forever, rest: Rest{IsSilent: true}, endsAt: 30, doubt: true},
	} {
		rest := c.rest
		rest.Progress = newProgress()
		rest.Since = rest.Began
		rest.Note(Sample{At: rest.Since})
		second, hasEnded, isBusy, stamp := 0, false, false, ""
		for !hasEnded {
			second++
			s := Sample{Stamp: stamp}
			if second <= c.works {
				s = c.work(second)
			}
			s.At, stamp = rest.Since.Add(time.Duration(second)*time.Second), s.Stamp
			require.True(t, rest.IsDue(s.At), name)
			rest.Note(s)
			hasEnded, isBusy = rest.HasEnded()
		}
		require.Equal(t, c.endsAt, second, name)
		require.Equal(t, c.doubt, isBusy, name)
	}
}

func TestTheNameOfATableIsNoFailure(t *testing.T) {
	for line, want := range map[string]bool{"copying failed_jobs: 5\n": false, "SQLITE_ERROR in failed_jobs\n": true} {
		var seen seenLines
		seen.note(line)
		require.Equal(t, want, seen.hasFailure(line), line)
	}
}
