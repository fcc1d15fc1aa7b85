// Package sequence runs the seeded generators: it gives each seed a new World, takes steps until
// the oracle reports a violation, shortens the steps that led there, and prints them in a form
// that -sequence.replay reads.
//
// A step is one line of text that says everything about it, so a replay needs no seed. Worlds
// run real processes, and the same steps need not fail twice. A failure therefore stands even if
// no shorter sequence repeats it.
package sequence

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

var (
	firstSeed  = flag.Uint64("sequence.seed", 0, "the first seed (default: $COREBOX_TEST_SEED, or a new one)")
	runFor     = flag.Duration("sequence.time", 0, "start further seeds for this long (default: $COREBOX_TEST_TIME)")
	seedCount  = flag.Int("sequence.seeds", 0, "number of seeds (default: the test's own)")
	stepCount  = flag.Int("sequence.steps", 0, "steps for each seed (default: the test's own)")
	replayFile = flag.String("sequence.replay", "", "take the steps in this file, and generate none")
	shortenFor = flag.Duration("sequence.shorten", 2*time.Minute, "time to spend on shortening a failure")
	ignore     = flag.String("sequence.ignore", "", "log violations whose kind matches this regular expression, and go on")
)

// World is the product under test, with a model of what it must do.
type World interface {
	// Next chooses a step that is possible now. All its randomness comes from random.
	Next(random *rand.Rand) string
	// Do takes a step and then checks what always holds. It returns a *Violation if that is broken.
	// Shortening removes steps, so Do does nothing if a step is no longer possible.
	Do(step string) error
}

// Finisher is a World with checks that hold only once the faults have stopped.
type Finisher interface {
	// Finish is called after the last step.
	Finish() error
}

// Start makes a new World. It registers its clean-up with t.
type Start func(t *testing.T) World

// Violation is a statement of the oracle that does not hold. Any other error is a failure of the test's own set-up.
type Violation struct {
	Kind   string // names the statement in a few words, and is the same each time
	Detail string
}

func (v *Violation) Error() string { return v.Kind + ": " + v.Detail }

// Violated returns a *Violation.
func Violated(kind, detail string) error { return &Violation{Kind: kind, Detail: detail} }

// Size is the length of a run without flags.
type Size struct{ Seeds, Steps int }

// Run generates a sequence for each seed, each in a subtest, until one fails. It reports what
// became of each kind of step. A long run fails if a kind has never succeeded.
func Run(t *testing.T, size Size, start Start) {
	t.Helper()
	if *replayFile != "" {
		text, err := os.ReadFile(*replayFile)
		if err != nil {
			t.Fatal(err)
		}
		Replay(t, start, string(text))
		return
	}
	if *seedCount > 0 {
		size.Seeds = *seedCount
	}
	if *stepCount > 0 {
		size.Steps = *stepCount
	}
	first := *firstSeed
	if first == 0 {
		first = need.Seed(t)
	}
	duration := cmp.Or(*runFor, need.Time(t))
	end := time.Now().Add(duration)
	results, seeds := tally{}, 0
	for seeds < size.Seeds || time.Now().Before(end) {
		passed := runSeed(t, first+uint64(seeds), size.Steps, start, results)
		seeds++
		if !passed {
			break
		}
	}
	if len(results) == 0 {
		return
	}
	fmt.Printf("%s, seeds %d to %d:\n%s\n", t.Name(), first, first+uint64(seeds)-1, results)
	kinds := results.unproven(duration >= longTime || seeds*size.Steps >= longSteps)
	if len(kinds) > 0 && !t.Failed() {
		t.Errorf("these kinds of steps never succeeded, so the run has not tested them: %s", strings.Join(kinds, ", "))
	}
}

// Replay takes the steps in text, one a line. Blank lines, and lines that begin with #, are skipped.
func Replay(t *testing.T, start Start, text string) {
	t.Helper()
	steps := parse(text)
	taken, err := play(t, start(t), len(steps), listed(steps), tally{})
	if err != nil {
		t.Fatalf("step %d of %d: %v", len(taken), len(steps), err)
	}
}

// runSeed reports whether the seed has run and passed.
func runSeed(t *testing.T, seed uint64, length int, start Start, results tally) bool {
	var steps []string
	var failure error
	passed := t.Run(fmt.Sprint("seed-", seed), func(t *testing.T) {
		fmt.Println(t.Name()) // a timeout would lose what is only logged
		world := start(t)
		random := rand.New(rand.NewPCG(seed, 0))
		steps, failure = play(t, world, length, func(int) string { return world.Next(random) }, results)
		if failure != nil {
			t.Errorf("step %d: %v", len(steps), failure)
		}
	})
	if failure == nil {
		return passed && len(steps) > 0
	}
	if kind := kindOf(failure); kind != "" {
		steps = shorten(steps, time.Now().Add(*shortenFor), func(fewer []string) bool { return repeats(t, start, fewer, kind) })
	}
	t.Errorf("seed %d: %v\nTo replay, save these steps and pass -sequence.replay=FILE:\n%s", seed, failure, strings.Join(steps, "\n"))
	return false
}

// repeats reports whether the steps end in a violation of that kind in a new World.
func repeats(t *testing.T, start Start, steps []string, kind string) bool {
	var err error
	t.Run("shorten", func(t *testing.T) {
		_, err = play(t, start(t), len(steps), listed(steps), tally{})
	})
	return kindOf(err) == kind
}

// play returns the steps that it took, the failing one included.
func play(t *testing.T, world World, length int, step func(int) string, results tally) ([]string, error) {
	results.begin(world)
	var taken []string
	for i := range length {
		next := step(i)
		taken = append(taken, next)
		if testing.Verbose() {
			t.Logf("%d: %s", i+1, next)
		}
		if err := unlessIgnored(t, world.Do(next)); err != nil {
			return taken, err
		}
		results.add(world, next)
	}
	finisher, ok := world.(Finisher)
	if !ok {
		return taken, nil
	}
	return taken, unlessIgnored(t, finisher.Finish())
}

func unlessIgnored(t *testing.T, err error) error {
	kind := kindOf(err)
	if kind == "" || *ignore == "" {
		return err
	}
	matches, bad := regexp.MatchString(*ignore, kind)
	if bad != nil {
		t.Fatalf("-sequence.ignore: %v", bad)
	}
	if !matches {
		return err
	}
	t.Logf("ignored: %v", err)
	return nil
}

// kindOf returns "" unless err is a violation.
func kindOf(err error) string {
	var violation *Violation
	if !errors.As(err, &violation) {
		return ""
	}
	return violation.Kind
}

func listed(steps []string) func(int) string { return func(i int) string { return steps[i] } }

func parse(text string) []string {
	var steps []string
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if line != "" && !strings.HasPrefix(line, "#") {
			steps = append(steps, line)
		}
	}
	return steps
}
