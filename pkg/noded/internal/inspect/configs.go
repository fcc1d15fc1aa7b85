package inspect

import (
	"context"
	"crypto/x509"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/login/sshconfig/revocation"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/node/plan"
	"github.com/corebox-os/corebox/pkg/node/provision"
)

// This file has the routes for the configs of nodes: what a group's next config would do, drift, who can log in, and which units use a secret.

func (s Server) handleConfigs(mux *http.ServeMux, stall time.Duration) {
	mux.Handle("POST "+groupsPath+"{name}/preview", ofGroup(stall, preview))
	mux.Handle("POST "+groupsPath+"{name}/reapply", ofGroup(stall, s.reapply))
	mux.Handle("GET /v1/drift", stream(stall, drift))
	mux.Handle("GET /v1/logins", stream(stall, logins))
	mux.Handle("GET /v1/secret-users", stream(stall, secretUsers))
}

// isDeployersConfig reports whether a deployer asks about its own groups. It may plan only where it is root already.
func (s Server) isDeployersConfig(r *http.Request, chain []*x509.Certificate) bool {
	if len(chain) == 0 || !pki.HasRole(chain[0], layout.Deployer) {
		return false
	}
	isForeign := func(group string) bool { return !slices.Contains(chain[0].Subject.OrganizationalUnit, group) }
	path := r.URL.Path
	if path == "/v1/drift" {
		groups := r.URL.Query()["group"]
		return len(groups) > 0 && !slices.ContainsFunc(groups, isForeign)
	}
	rest, isGroups := strings.CutPrefix(path, groupsPath)
	name, verb, _ := strings.Cut(rest, "/")
	return isGroups && (verb == "preview" || verb == "reapply") && !isForeign(name) && provision.HasGroup(string(s.Root), name)
}

// preview takes the text of the config, which is empty for a deletion.
func preview(ctx context.Context, r *http.Request, out *response[plan.Preview]) error {
	text, err := io.ReadAll(r.Body)
	if err != nil {
		return invalid("cannot read the config: %v", err)
	}
	d := provision.GroupDocument{Group: r.PathValue("name")}
	if len(text) > 0 {
		d.Text, d.Digest = text, records.Digest(text)
	}
	response, err := provision.Query{Preview: &d}.Ask(ctx)
	if err != nil {
		return err
	}
	return out.send(response.Preview)
}

func (s Server) reapply(ctx context.Context, r *http.Request, out *response[plan.Drift]) error {
	if err := s.Reapply(ctx, r.PathValue("name")); err != nil {
		return err
	}
	return out.start()
}

func drift(ctx context.Context, values url.Values, out *response[plan.Drift]) error {
	ctx, cancel, err := withTimeout(ctx, values)
	if err != nil {
		return err
	}
	defer cancel()
	response, err := provision.Query{Drift: values["group"]}.Ask(ctx)
	if err != nil {
		return err
	}
	for _, d := range response.Drift {
		if err := out.send(d); err != nil {
			return err
		}
	}
	return out.start()
}

// logins also says which of the keys in the parameter revoke the node would refuse to revoke.
func logins(ctx context.Context, values url.Values, out *response[plan.Logins]) error {
	ctx, cancel, err := withTimeout(ctx, values)
	if err != nil {
		return err
	}
	defer cancel()
	q := provision.Query{Logins: true, IsDryRun: true}
	for _, key := range values["revoke"] {
		q.Revocations = append(q.Revocations, revocation.Record{Key: key, IsRevoked: true})
	}
	response, err := q.Ask(ctx)
	if err != nil {
		return err
	}
	return out.send(plan.Logins{All: response.Logins, Needed: response.Held, IsBehind: response.IsBehind})
}

// secretUsers sends each unit that uses the secret in the parameter secret.
func secretUsers(ctx context.Context, values url.Values, out *response[plan.SecretUser]) error {
	ctx, cancel, err := withTimeout(ctx, values)
	if err != nil {
		return err
	}
	defer cancel()
	response, err := provision.Query{Secret: values.Get("secret")}.Ask(ctx)
	if err != nil {
		return err
	}
	for _, unit := range response.Users {
		if err := out.send(plan.SecretUser{Unit: unit}); err != nil {
			return err
		}
	}
	return out.start()
}
