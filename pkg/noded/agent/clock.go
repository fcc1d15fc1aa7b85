package agent

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

const (
	clockInterval = 30 * time.Second
	// watcherInterval spares the replicas, which thousands of watchers may ask.
	watcherInterval = 10 * time.Minute
	// maxOffset warns well before pki.MaxSkew, beyond which the node's next certificates are refused.
	maxOffset = time.Minute
)

// runClock compares the node's clock with the replicas' clocks. It needs no quorum, because a
// wrong clock may be why the node has none.
func runClock(ctx context.Context, env *Env) error {
	path := env.Root.Path(local.ClockFile)
	defer func() { _ = os.Remove(path) }() // it is there only while the clock is wrong
	for {
		_, changed := env.state.get()
		var offsets []time.Duration
		for _, replica := range env.otherReplicas() {
			offset, err := clockOffset(ctx, env.Access, local.URL(replica.Addr(), layout.JoinPort))
			if err == nil { // otherwise that replica is down or unreachable, which shows by itself
				offsets = append(offsets, offset)
			}
		}
		problem := clockProblem(offsets)
		env.Report("clock", problem)
		if err := noteClock(path, problem); err != nil {
			return err
		}
		node, _ := env.Node()
		next := clockInterval
		switch {
		case !node.Replica && problem == nil && len(offsets) > 0:
			next = watcherInterval
		case node.Replica && len(offsets) < len(env.otherReplicas()): // a new replica listens a moment after it has joined
			next /= 6
		}
		if !awaitClockCheck(ctx, changed, next) {
			return nil
		}
	}
}

// awaitClockCheck waits for an interval, or less if the clock is set. It returns false when ctx ends.
func awaitClockCheck(ctx context.Context, changed <-chan struct{}, interval time.Duration) bool {
	began := time.Now()
	for {
		select {
		case <-ctx.Done():
			return false
		case <-changed:
			return true
		case <-time.After(min(interval, clockInterval)):
		}
		elapsed := time.Since(began)
		step := time.Since(began.Round(0)) - elapsed // Round drops the monotonic reading
		if elapsed >= interval || step.Abs() > maxOffset/2 {
			return true
		}
	}
}

func noteClock(path string, problem error) error {
	if problem != nil {
		return atomicfile.Write(path, []byte(problem.Error()+"\n"), 0o644)
	}
	if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// clockProblem takes how far this clock is ahead of each other clock, and blames it if most disagree.
func clockProblem(offsets []time.Duration) error {
	wrong := slices.DeleteFunc(slices.Clone(offsets), func(offset time.Duration) bool { return offset.Abs() <= maxOffset })
	if 2*len(wrong) <= len(offsets) {
		return nil
	}
	slices.Sort(wrong)
	offset, direction := wrong[len(wrong)/2], "ahead of"
	if offset < 0 {
		direction = "behind"
	}
	return fmt.Errorf("this node's clock is about %d min %s the other replicas'; check systemd-timesyncd on all of them",
		offset.Abs().Round(time.Minute)/time.Minute, direction)
}

// clockOffset reads the Date of a response, which the join port of every release sends.
func clockOffset(ctx context.Context, access local.Access, url string) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodHead, url, nil)
	if err != nil {
		return 0, err
	}
	config := access.TLS()
	config.VerifyConnection = func(state tls.ConnectionState) error { return verifyAtAnyTime(access, state.PeerCertificates) }
	response, err := local.Transport(config, callTimeout).RoundTrip(request)
	if err != nil {
		return 0, err
	}
	_ = response.Body.Close() // it is empty
	theirs, err := http.ParseTime(response.Header.Get("Date"))
	return time.Since(theirs), err
}

// verifyAtAnyTime accepts a replica whose certificate is not valid by this node's clock.
func verifyAtAnyTime(access local.Access, chain []*x509.Certificate) error {
	roots, err := access.Roots()
	if err != nil {
		return err
	}
	leaf := chain[0]
	if !pki.HasRole(leaf, layout.Replica) {
		return fmt.Errorf("%s is not a replica of the store", leaf.Subject.CommonName)
	}
	_, err = leaf.Verify(x509.VerifyOptions{Roots: roots, Intermediates: pki.Pool(chain[1:]), CurrentTime: leaf.NotBefore})
	return err
}
