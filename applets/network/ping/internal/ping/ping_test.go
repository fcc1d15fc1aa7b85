package ping

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// Each case runs on synctest's clock: no time passes.
func TestPlan(t *testing.T) {
	const second = time.Second
	three := Plan{Count: 3, Interval: second, Timeout: 10 * second}
	patient := Plan{Count: 2, Interval: second, Timeout: 10 * second, Deadline: 5500 * time.Millisecond}
	for _, test := range []struct {
		name    string
		plan    Plan
		network map[uint16]string // what happens to a request: a delay for each answer, or an error
		took    time.Duration
		want    string
	}{
		{"all answered", three, map[uint16]string{1: "10ms", 2: "20ms", 3: "30ms"}, 2030 * time.Millisecond,
			"3 packets transmitted, 3 received, 0% packet loss, time 2000ms\nrtt min/avg/max/mdev = 10.000/20.000/30.000/8.165 ms"},
		{"none answered", three, nil, 12 * second,
			"3 packets transmitted, 0 received, 100% packet loss, time 2000ms\n"},
		{"the last one lost", three, map[uint16]string{1: "10ms", 2: "10ms"}, 3 * second,
			"3 packets transmitted, 2 received, 33.3333% packet loss, time 2000ms\nrtt min/avg/max/mdev = 10.000/10.000/10.000/0.000 ms"},
		{"answered twice", three, map[uint16]string{1: "10ms 30ms", 2: "20ms", 3: "20ms"}, 2020 * time.Millisecond,
			"3 packets transmitted, 3 received, +1 duplicates, 0% packet loss, time 2000ms\nrtt min/avg/max/mdev = 10.000/20.000/30.000/7.071 ms"},
		{"unreachable", three, map[uint16]string{1: "error", 2: "error", 3: "error"}, 2 * second,
			"3 packets transmitted, 0 received, +3 errors, 100% packet loss, time 2000ms\n"},
		{"until two answers", patient, map[uint16]string{3: "10ms", 5: "10ms"}, 4010 * time.Millisecond,
			"5 packets transmitted, 2 received, 60% packet loss, time 4000ms\nrtt min/avg/max/mdev = 10.000/10.000/10.000/0.000 ms"},
		{"until the deadline", patient, map[uint16]string{3: "10ms"}, 5500 * time.Millisecond,
			"6 packets transmitted, 1 received, 83.3333% packet loss, time 5000ms\nrtt min/avg/max/mdev = 10.000/10.000/10.000/0.000 ms"},
		{"until an error", patient, map[uint16]string{2: "error"}, second,
			"2 packets transmitted, 0 received, +1 errors, 100% packet loss, time 1000ms\n"},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				answers := make(chan Answer, 10)
				send := func(seq uint16) error {
					for _, what := range strings.Fields(test.network[seq]) {
						a := Answer{Seq: seq}
						delay, err := time.ParseDuration(what)
						if err != nil {
							a.Err = what
						}
						time.AfterFunc(delay, func() {
							a.at = time.Now()
							answers <- a
						})
					}
					return nil
				}
				start := time.Now()
				got, err := test.plan.run(t.Context(), send, answers, func(Answer) {})
				if err != nil || got.String() != test.want {
					t.Errorf("error %v\n%s\nwant\n%s", err, got, test.want)
				}
				if took := time.Since(start); took != test.took {
					t.Errorf("it took %v, want %v", took, test.took)
				}
			})
		})
	}
}

func TestFirstRequestFails(t *testing.T) {
	broken := errors.New("broken")
	s, err := Plan{Interval: time.Second}.run(t.Context(), func(uint16) error { return broken }, nil, nil)
	if err != broken || s.Sent != 1 {
		t.Errorf("error %v after %d requests", err, s.Sent)
	}
}

// More requests than there are sequence numbers.
func TestSequenceWraps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		answers := make(chan Answer, 1)
		send := func(seq uint16) error {
			answers <- Answer{Seq: seq, at: time.Now()}
			return nil
		}
		plan := Plan{Count: 1<<16 + 10, Interval: time.Second}
		s, err := plan.run(t.Context(), send, answers, func(Answer) {})
		if got := fmt.Sprint(s.Received, s.Duplicates, err); got != "65546 0 <nil>" {
			t.Error(got)
		}
	})
}
