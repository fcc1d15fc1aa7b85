package nodeapi

import (
	"context"
	"net/http"
	"net/url"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/node/plan"
)

// surveyTimeout is how long a node may take to look at its files and units.
const surveyTimeout = 15 * time.Second

// Preview returns what a config would do on each node. Without a text, that is the group's deletion.
func Preview(ctx context.Context, t Transport, group string, nodes []registry.Node, text []byte) []Response[plan.Preview] {
	r := Request{Method: http.MethodPost, Path: "/v1/groups/" + group + "/preview?" + withTimeout(url.Values{}), Body: text, Timeout: 2 * surveyTimeout}
	return Ask[plan.Preview](ctx, t, nodes, func(string) Request { return r })
}

// Drift returns how each node differs from those among some groups that it has.
func Drift(ctx context.Context, t Transport, groups []string, nodes []registry.Node) []Response[plan.Drift] {
	r := Request{Path: "/v1/drift?" + withTimeout(url.Values{"group": groups}), Timeout: surveyTimeout}
	return Ask[plan.Drift](ctx, t, nodes, func(string) Request { return r })
}

// Reapply has each node ask for a turn that repairs its drift. The responses have no values.
func Reapply(ctx context.Context, t Transport, group string, nodes []registry.Node) []Response[plan.Drift] {
	r := Request{Method: http.MethodPost, Path: "/v1/groups/" + group + "/reapply?" + withTimeout(url.Values{}), Timeout: 2 * surveyTimeout}
	return Ask[plan.Drift](ctx, t, nodes, func(string) Request { return r })
}

// Logins returns who can log in to each node, and which of some keys it cannot do without.
func Logins(ctx context.Context, t Transport, nodes []registry.Node, keys ...string) []Response[plan.Logins] {
	r := Request{Path: "/v1/logins?" + withTimeout(url.Values{"revoke": keys}), Timeout: surveyTimeout}
	return Ask[plan.Logins](ctx, t, nodes, func(string) Request { return r })
}

// SecretUsers returns the units of each node that use a secret.
func SecretUsers(ctx context.Context, t Transport, nodes []registry.Node, secret string) []Response[plan.SecretUser] {
	r := Request{Path: "/v1/secret-users?" + withTimeout(url.Values{"secret": {secret}}), Timeout: surveyTimeout}
	return Ask[plan.SecretUser](ctx, t, nodes, func(string) Request { return r })
}

func withTimeout(values url.Values) string {
	values.Set("timeout", surveyTimeout.String())
	return values.Encode()
}
