package nodeapi

import (
	"context"
	"net/http"
	"net/url"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/project"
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
	return Ask[T](ctx, t, nodes, func(node string) Request {
		return Request{Method: http.MethodPost, Path: path, Body: bodies[node], Timeout: timeout + time.Minute} // the node's own error says more
	})
}
