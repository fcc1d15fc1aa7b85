package inspect

import (
	"context"
	"maps"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/login/sshconfig/revocation"
	"github.com/corebox-os/corebox/pkg/node/plan"
	"github.com/corebox-os/corebox/pkg/node/provision"
)

// This file has the routes for the configs of nodes: what a group's next config would do, drift, who can log in, and which units use a secret.

// documentOf takes no text for the group's deletion.
func documentOf(group string, text []byte) provision.GroupDocument {
	if len(text) == 0 {
		return provision.GroupDocument{Group: group}
	}
	return provision.GroupDocument{Group: group, Text: text, Digest: rollout.Digest(text)}
}

func preview(ctx context.Context, g nodeapi.GroupWith[[]byte]) (plan.Preview, error) {
	response, err := provision.Query{Preview: new(documentOf(g.Name, g.Body))}.Ask(ctx)
	return response.Preview, err
}

func losses(ctx context.Context, configs nodeapi.Payload[map[string][]byte]) (plan.Losses, error) {
	var q provision.Query
	for _, group := range slices.Sorted(maps.Keys(configs.Body)) {
		q.Losses = append(q.Losses, documentOf(group, configs.Body[group]))
	}
	response, err := q.Ask(ctx)
	return response.Losses, err
}

func (s Server) reapply(ctx context.Context, g nodeapi.Group, _ *response[none]) error {
	return s.Reapply(ctx, g.Name)
}

func drift(ctx context.Context, q nodeapi.DriftQuery) ([]plan.Drift, error) {
	response, err := provision.Query{Drift: q.Groups}.Ask(ctx)
	return response.Drift, err
}

func strays(ctx context.Context, q nodeapi.DriftQuery) ([]plan.Drift, error) {
	response, err := provision.Query{Strays: q.Groups}.Ask(ctx)
	return response.Drift, err
}

func logins(ctx context.Context, request nodeapi.LoginQuery) (plan.Logins, error) {
	q := provision.Query{Logins: true, IsDryRun: true}
	q.Revocations = lists.Map(request.Revoke, func(key string) revocation.Record { return revocation.Record{Key: key, IsRevoked: true} })
	response, err := q.Ask(ctx)
	return plan.Logins{All: response.Logins, Needed: response.Held, IsBehind: response.IsBehind}, err
}

func secretUsers(ctx context.Context, q nodeapi.SecretQuery) ([]plan.SecretUser, error) {
	response, err := provision.Query{Secret: q.Secret}.Ask(ctx)
	return lists.Map(response.Users, func(unit string) plan.SecretUser { return plan.SecretUser{Unit: unit} }), err
}
