package nodeapi

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// foreseeTimeout is how long a node may take to plan its turn.
const foreseeTimeout = time.Minute

// Foresee returns the steps, warnings and refusals of each node's plan. bodies has a project.Outline for each node.
func Foresee(ctx context.Context, t Transport, group string, nodes []registry.Node, bodies map[string][]byte) []Response[project.Problem] {
	return post[project.Problem](ctx, t, nodes, group, "foresee", foreseeTimeout, bodies)
}

// Repair has each node start what does not run of a group, and returns its verdict.
func Repair(ctx context.Context, t Transport, group string, nodes []registry.Node, timeout time.Duration) []Response[project.Verdict] {
	return post[project.Verdict](ctx, t, nodes, group, "repair", timeout, nil)
}

func post[T project.Problem | project.Verdict](ctx context.Context, t Transport, nodes []registry.Node, group, verb string, timeout time.Duration, bodies map[string][]byte) []Response[T] {
	path := "/v1/groups/" + group + "/" + verb + "?timeout=" + url.QueryEscape(timeout.String())
	responses := Ask[T](ctx, t, nodes, func(node string) Request {
		return Request{Method: http.MethodPost, Path: path, Body: bodies[node], Timeout: timeout + time.Minute} // the node's own error says more
	})
	for i, r := range responses {
		if errors.Is(r.Err, errors.ErrUnsupported) {
			responses[i].Err = errors.New("its release is older than 0.5.0, and neither guards data nor repairs services")
		}
	}
	return responses
}

// A restartStep is how far a restart has come on a node.
type restartStep struct {
	State string   `json:"state"`
	Names []string `json:"names"`
}

// Restart restarts a unit, a container or GROUP/SERVICE on one node after the other, and stops at the first that fails.
// It needs no quorum. say gets the progress, and warn each node that cannot be asked.
func Restart(ctx context.Context, t Transport, name string, nodes []registry.Node, timeout time.Duration, say, warn func(string)) error {
	query := url.Values{"name": {name}, "timeout": {timeout.String()}}
	request := Request{Method: http.MethodPost, Path: "/v1/restart?" + query.Encode(), Timeout: timeout + 15*time.Second} // the node's own error says more
	restarted, unasked, hasStandby := 0, 0, false
	for _, n := range nodes {
		state := ""
		err := Each(ctx, t, n, request, func(step restartStep) {
			state = step.State
			if state != "absent" {
				say(strings.TrimSpace(n.Name + ": " + state + " " + strings.Join(step.Names, " ")))
			}
		})
		if errors.Is(err, errors.ErrUnsupported) {
			err = errors.New("its release is older than 0.4.0, and cannot do this; update it")
		}
		switch {
		case err != nil && state == "restarting":
			return fmt.Errorf("%s: %w; no further node was restarted", n.Name, err)
		case err != nil:
			unasked++
			warn(n.Name + ": " + err.Error())
		case state == "restarting":
			restarted++
		case state == "standby":
			hasStandby = true
		}
	}
	switch {
	case unasked > 0:
		return fmt.Errorf("%s was restarted on %d nodes, and %d could not be asked", name, restarted, unasked)
	case restarted == 0 && hasStandby:
		return fmt.Errorf("none of the nodes runs %q, which has only standbys there; if its lock is moving, the next holder starts it anew; see 'nodectl locks'", name)
	case restarted == 0:
		return fmt.Errorf("none of the nodes runs a unit, container or service named %q; see 'nodectl ps --all'", name)
	}
	say(fmt.Sprintf("%s: restarted on %d nodes", name, restarted))
	return nil
}
