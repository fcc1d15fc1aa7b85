package calls

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/scripts/internal/sequence"
)

// A reference is dockerd, or a recording of it.
type reference interface {
	do(call string) response
	settled() state
}

// A comparison sends each call to boxd and to the reference.
type comparison struct {
	sequence.Outcome
	ours   *daemon
	theirs reference
	// lag is how long the two may differ. dockerd removes a container from its list before its volumes.
	lag time.Duration

	agreed    state
	unlabeled map[string]bool // see noteUnlabeled
	recording []string
}

func newComparison(t *testing.T, theirs reference, lag time.Duration) *comparison {
	return &comparison{ours: startBoxd(t), theirs: theirs, lag: lag, unlabeled: map[string]bool{}}
}

// Next is never called in a replay. liveComparison has its own.
func (c *comparison) Next(*rand.Rand) string { panic("a recording cannot answer new calls") }

func (c *comparison) Do(call string) error {
	if _, known := c.ours.expand(call); !known {
		c.Skipped()
		return nil
	}
	answered := make(chan response)
	go func() {
		defer close(answered)
		answered <- c.theirs.do(call)
	}()
	got := c.ours.do(call)
	if !got.ok() {
		c.Refused()
	}
	o := outcome{call: call, got: got, want: <-answered, before: c.agreed, unlabeled: c.unlabeled}
	o.noteUnlabeled()
	for deadline := time.Now().Add(c.lag); ; time.Sleep(20 * time.Millisecond) {
		c.observe(&o)
		if maps.Equal(o.ours, o.theirs) || time.Now().After(deadline) {
			break
		}
	}
	c.recording = append(c.recording, call, fmt.Sprint("= ", o.want.code))
	c.recording = append(c.recording, c.agreed.changes(o.theirs)...)
	c.agreed = o.theirs
	if !maps.Equal(o.ours, o.theirs) { // with -sequence.ignore, every later call would wait
		c.lag = 0
	}
	maps.DeleteFunc(c.unlabeled, func(volume string, _ bool) bool { return !c.agreed.has("volume", volume) })
	return o.judge()
}

// observe reads both states, after it has undone the differences that are meant.
func (c *comparison) observe(o *outcome) {
	read := func() { o.theirs, o.ours = o.withoutLabels(c.theirs.settled()), o.withoutLabels(c.ours.settled()) }
	read()
	ours, theirs := o.repairs()
	for _, call := range ours {
		c.ours.do(call)
	}
	if dockerd, live := c.theirs.(*daemon); live { // a recording has the state after them
		for _, call := range theirs {
			dockerd.do(call)
		}
	}
	if len(ours)+len(theirs) > 0 {
		read()
	}
}

// An outcome is what a call did on both sides.
type outcome struct {
	call                 string
	got, want            response
	before, ours, theirs state
	unlabeled            map[string]bool
}

func (o *outcome) judge() error {
	responses := fmt.Sprintf("%s\nboxd: %v\ndockerd: %v", o.call, o.got, o.want)
	differences := o.theirs.changes(o.ours)
	if len(differences) > 0 {
		words := strings.Fields(differences[0])
		kind := map[string]string{"-": "boxd lacks a ", "+": "boxd has another "}[words[0]] + words[1]
		return sequence.Violated(kind, fmt.Sprintf("%s\nboxd, compared with dockerd:\n%s\ndockerd, compared with boxd:\n%s",
			responses, strings.Join(differences, "\n"), strings.Join(o.ours.changes(o.theirs), "\n")))
	}
	if o.got.ok() != o.want.ok() {
		return sequence.Violated("only one succeeds", responses)
	}
	return nil
}

// A recording has each call on a line, then "= CODE", and then the changes of dockerd's state.
type recording struct {
	lines []string
	now   state
}

const recordingFile = "testdata/dockerd.txt"

func (r *recording) calls() (calls []string) {
	for _, line := range r.lines {
		if !strings.ContainsAny(line[:1], "=+-") {
			calls = append(calls, line)
		}
	}
	return calls
}

func (r *recording) do(call string) (got response) {
	if r.lines[0] != call {
		return response{body: "the recording has another call: " + r.lines[0]}
	}
	r.now = maps.Clone(r.now)
	for r.lines = r.lines[1:]; len(r.lines) > 0; r.lines = r.lines[1:] {
		mark, rest, _ := strings.Cut(r.lines[0], " ")
		key, facts, _ := strings.Cut(rest, " |")
		switch mark {
		case "=":
			_, _ = fmt.Sscan(rest, &got.code) // 0 is a failure
		case "+":
			r.now[key] = strings.TrimSpace(facts)
		case "-":
			delete(r.now, key)
		default:
			return got
		}
	}
	return got
}

func (r *recording) settled() state { return r.now }

// TestRecorded replays what TestRecord has written.
func TestRecorded(t *testing.T) {
	text, err := os.ReadFile(recordingFile)
	require.NoError(t, err)
	r := &recording{lines: strings.Split(strings.TrimSpace(string(text)), "\n"), now: state{}}
	sequence.Replay(t, func(t *testing.T) sequence.World {
		return newComparison(t, r, 30*time.Second)
	}, strings.Join(r.calls(), "\n"))
	require.Empty(t, r.lines, "calls were skipped")
}
