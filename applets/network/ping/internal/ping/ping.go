// Package ping asks hosts for an echo over ICMP and measures how long it takes. It prints
// nothing; the applet ping does.
package ping

import (
	"context"
	"time"
)

// A Plan says how many requests are sent, and how long their answers are waited for.
type Plan struct {
	Count    int           // requests; 0: until the context ends
	Interval time.Duration // between two requests, above 0
	Timeout  time.Duration // for the answers after the last request, when none came so far
	Deadline time.Duration // for all of it; 0: none. Requests then go on until Count are answered.
}

// An Answer is what came back for a request.
type Answer struct {
	From      string // an address, with its zone if it has one
	Seq       uint16
	Size      int // of the ICMP message
	TTL       int
	Err       string // what went wrong on the way, as From says; "" for an echo
	Duplicate bool
	RTT       time.Duration

	at time.Time
}

type request struct {
	at       time.Time
	answered bool
}

// run sends requests and gives each answer to one of them to show. An error is that of the
// first request; later ones that cannot be sent count as lost, as those in the network do.
func (p Plan) run(ctx context.Context, send func(seq uint16) error, answers <-chan Answer, show func(Answer)) (s Statistics, err error) {
	if p.Deadline > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, p.Deadline)
		defer cancel()
	}
	requests := map[uint16]request{}
	var first time.Time
	next := time.NewTimer(0)
	defer next.Stop()
	for {
		select {
		case <-ctx.Done():
			return s, nil
		case <-next.C:
			if p.sentAll(s) {
				return s, nil
			}
			now := time.Now()
			if s.Sent == 0 {
				first = now
			}
			s.Sent++
			s.Time = now.Sub(first)
			seq := uint16(s.Sent)
			requests[seq] = request{at: now}
			if err := send(seq); err != nil && s.Sent == 1 {
				return s, err
			}
			next.Reset(p.wait(s))
		case a := <-answers:
			r, ok := requests[a.Seq]
			if !ok {
				continue
			}
			a.RTT, a.Duplicate = a.at.Sub(r.at), r.answered && a.Err == ""
			s.add(a)
			show(a)
			requests[a.Seq] = request{r.at, r.answered || a.Err == ""}
			if p.Count > 0 && s.Received+s.Errors >= p.Count || p.Deadline > 0 && s.Errors > 0 {
				return s, nil
			}
		}
	}
}

func (p Plan) sentAll(s Statistics) bool {
	return p.Count > 0 && s.Sent >= p.Count && p.Deadline == 0
}

// wait is the time from one request to the next, or from the last one to the end: where
// answers came, twice the slowest is enough.
func (p Plan) wait(s Statistics) time.Duration {
	switch {
	case !p.sentAll(s):
		return p.Interval
	case s.Received > 0:
		return max(2*s.Max, p.Interval)
	}
	return p.Timeout
}
