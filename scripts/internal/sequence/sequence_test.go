package sequence

import (
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// store loses its record if it is pruned while it is stopped.
type store struct {
	Outcome
	written, stopped bool
}

func (s *store) Next(random *rand.Rand) string {
	verbs := []string{"write", "stop", "start", "prune", "read"}
	return verbs[random.IntN(len(verbs))]
}

func (s *store) Do(step string) error {
	switch step {
	case os.Getenv("SEQUENCE_REFUSES"):
		s.Refused()
	case "write":
		s.written = true
	case "stop", "start":
		s.stopped = step == "stop"
	case "prune":
		if s.written && s.stopped {
			return Violated("lost record", "pruned")
		}
	}
	return nil
}

func (s *store) Kinds() []string { return strings.Fields(os.Getenv("SEQUENCE_KINDS")) }

func TestMain(m *testing.M) {
	if os.Getenv("SEQUENCE_FAULTY") == "" {
		os.Exit(m.Run())
	}
	faulty := func(t *testing.T) {
		Run(t, Size{Seeds: 1, Steps: 200}, func(*testing.T) World { return &store{} })
	}
	matchAll := func(string, string) (bool, error) { return true, nil }
	testing.Main(matchAll, []testing.InternalTest{{Name: "TestFaulty", F: faulty}}, nil, nil)
}

// runFaulty runs the generator on the faulty store, in a process of its own.
func runFaulty(args ...string) (string, error) {
	command := exec.Command(os.Args[0], args...)
	command.Env = append(os.Environ(), "SEQUENCE_FAULTY=1")
	text, err := command.CombinedOutput()
	return string(text), err
}

func TestAFailureIsShortenedAndCanBeReplayed(t *testing.T) {
	text, err := runFaulty()
	require.Error(t, err, text)
	require.Regexp(t, `FILE:\s+(write\s+stop|stop\s+write)\s+prune\s+FAIL`, text)

	file := filepath.Join(t.TempDir(), "steps")
	require.NoError(t, os.WriteFile(file, []byte("# a comment\nwrite\n\n  stop\nprune\nread\n"), 0o600))
	text, err = runFaulty("-sequence.replay", file)
	require.Error(t, err, text)
	require.Contains(t, text, "step 3 of 4: lost record: pruned")
}

func TestOnlyTheNamedKindIsIgnored(t *testing.T) {
	text, err := runFaulty("-sequence.ignore", "lost")
	require.NoError(t, err, text)
	text, err = runFaulty("-sequence.ignore", "other")
	require.Error(t, err, text)
}

func TestSeedsAreNewUnlessGiven(t *testing.T) {
	run := func() string {
		text, err := runFaulty("-sequence.steps", "2")
		require.NoError(t, err, text)
		return text
	}
	t.Setenv("COREBOX_TEST_TIME", "")
	t.Setenv("COREBOX_TEST_SEED", "")
	require.NotEqual(t, run(), run())
	t.Setenv("COREBOX_TEST_SEED", "7")
	require.Equal(t, run(), run())
	require.Contains(t, run(), "seeds 7 to 7")
}

func TestATimedRunGoesOnUntilASeedFails(t *testing.T) {
	text, err := runFaulty("-sequence.seed", "1", "-sequence.steps", "3", "-sequence.time", "1h")
	require.Error(t, err, text)
	require.Contains(t, text, "seed-2")
	require.Contains(t, text, "lost record")
}

func TestALongRunFailsIfAKindNeverSucceeds(t *testing.T) {
	t.Setenv("COREBOX_TEST_TIME", "")
	t.Setenv("COREBOX_TEST_SEED", "1")
	t.Setenv("SEQUENCE_REFUSES", "prune")
	t.Setenv("SEQUENCE_KINDS", "read compact")
	text, err := runFaulty("-sequence.steps", "19")
	require.NoError(t, err, text)
	require.Regexp(t, `[1-9] +0 +[1-9] +0  prune`, text)
	for steps, kinds := range map[string]string{"200": "prune", "1000": "compact, prune"} {
		text, err = runFaulty("-sequence.steps", steps)
		require.Error(t, err, text)
		require.Contains(t, text, "has not tested them: "+kinds+"\n")
	}
}

func TestShorteningStopsAtTheDeadline(t *testing.T) {
	steps := []string{"a", "b", "c"}
	hasB := func(fewer []string) bool { return slices.Contains(fewer, "b") }
	require.Equal(t, steps, shorten(steps, time.Now(), hasB))
	require.Equal(t, []string{"b"}, shorten(steps, time.Now().Add(time.Hour), hasB))
}
