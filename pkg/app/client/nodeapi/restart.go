package nodeapi

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
)

// MaxTimeout is the longest that a node accepts in a request.
const MaxTimeout = time.Hour

// A Restart restarts a unit, a container or GROUP/SERVICE. It needs no quorum.
type Restart struct {
	Name    string
	Timeout time.Duration // on each node
	DryRun  bool
	// Settle shortens the few seconds for which a node watches what it has restarted, unless it is nil.
	Settle *time.Duration
	// Earlier names what has been restarted without that watch, and is to be watched along with Name. Release 0.8.0 ignores both.
	Earlier []string
	// Say gets the progress, and Warn each node that cannot be asked.
	Say, Warn func(line string)
}

// A restartStep is how far a node has come.
type restartStep struct {
	State string   `json:"state"`
	Names []string `json:"names"`
}

// Run restarts on one node after the other, and stops at the first that fails.
func (r Restart) Run(ctx context.Context, t Transport, nodes []registry.Node) error {
	if r.Timeout <= 0 || r.Timeout > MaxTimeout {
		return fmt.Errorf("the timeout must be above 0, and at most %v", MaxTimeout)
	}
	restarted, unasked, hasStandby := 0, 0, false
	for _, n := range nodes {
		last, err := r.runOn(ctx, t, n)
		switch {
		case err != nil && last.State == "restarting":
			return fmt.Errorf("%s: %w; no further node was restarted", n.Name, err)
		case err != nil:
			unasked++
			r.Warn(n.Name + ": " + err.Error())
		case last.State == "restarting", last.State == "would restart":
			restarted++
		case last.State == "standby":
			hasStandby = true
		}
	}
	done := "restarted"
	if r.DryRun {
		done = "found"
	}
	switch {
	case unasked > 0:
		return fmt.Errorf("%s was %s on %d nodes, and %d could not be asked", r.Name, done, restarted, unasked)
	case restarted == 0 && hasStandby:
		return fmt.Errorf("none of the nodes runs %q, which has only standbys there; if its lock is moving, the next holder starts it anew; see 'nodectl locks'", r.Name)
	case restarted == 0:
		return fmt.Errorf("none of the nodes runs a unit, container or service named %q; see 'nodectl ps --all'", r.Name)
	}
	r.Say(fmt.Sprintf("%s: %s on %d nodes", r.Name, done, restarted))
	return nil
}

func (r Restart) runOn(ctx context.Context, t Transport, n registry.Node) (last restartStep, err error) {
	path := "/v1/restart?"
	if r.DryRun {
		path = "/v1/restart/plan?"
	}
	query := url.Values{"name": {r.Name}, "timeout": {r.Timeout.String()}, "earlier": r.Earlier}
	if r.Settle != nil {
		query.Set("settle", r.Settle.String())
	}
	request := Request{Method: http.MethodPost, Path: path + query.Encode(), Timeout: r.Timeout + 15*time.Second} // the node's own error says more
	err = Each(ctx, t, n, request, func(step restartStep) {
		last = step
		if step.State != "absent" {
			r.Say(strings.TrimSpace(n.Name + ": " + step.State + " " + strings.Join(step.Names, " ")))
		}
	})
	return last, err
}
