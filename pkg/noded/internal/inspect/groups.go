package inspect

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/boxconn"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/node/helpercall"
	"github.com/corebox-os/corebox/pkg/node/provision"
)

// groupsPath + NAME/foresee takes a project.Outline, and NAME/repair brings up what does not run.
const groupsPath = "/v1/groups/"

// roleFor returns the role that a request needs. A deployer may ask about its groups on the nodes that run them, and an upgrader may upgrade.
func (s Server) roleFor(r *http.Request, chain []*x509.Certificate) layout.Role {
	if isSession(r) {
		return roleForSession(r, chain)
	}
	if s.isDeployersConfig(r, chain) {
		return layout.Deployer
	}
	isUpgrade := slices.Contains([]string{"/v1/upgrade", "/v1/upgrade/confirm"}, r.URL.Path)
	if isUpgrade && len(chain) > 0 && pki.HasRole(chain[0], layout.Upgrader) {
		return layout.Upgrader
	}
	rest, isGroups := strings.CutPrefix(r.URL.Path, groupsPath)
	name, verb, _ := strings.Cut(rest, "/")
	if !isGroups || !slices.Contains([]string{"foresee", "repair", project.BackUpVerb, "vitals", "data", "visits"}, verb) || len(chain) == 0 {
		return layout.Operator
	}
	isOwn := pki.HasRole(chain[0], layout.Deployer) && slices.Contains(chain[0].Subject.OrganizationalUnit, name)
	_, err := os.Stat(s.Root.Path(project.AssignmentPath(name)))
	_, hasFailed := provision.ReadLastOutput(string(s.Root), name)
	isConcerned := err == nil || hasFailed && verb == "foresee" || verb == "visits" // the proxy may be on another node than the group
	if !isConcerned || !isOwn {
		return layout.Operator
	}
	return layout.Deployer
}

// ofGroup is stream for a route that has a group's name and the parameter timeout.
func ofGroup[T any](stall time.Duration, produce func(context.Context, *http.Request, *response[T]) error) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.Body = http.MaxBytesReader(w, r.Body, project.MaxOutline)
		stream(stall, func(ctx context.Context, values url.Values, out *response[T]) error {
			if err := registry.CheckName(r.PathValue("name")); err != nil {
				return invalid("%v", err)
			}
			ctx, cancel, err := withTimeout(ctx, values)
			if err != nil {
				return err
			}
			defer cancel()
			return produce(ctx, r, out)
		}).ServeHTTP(w, r)
	})
}

func (s Server) foresee(ctx context.Context, r *http.Request, out *response[project.Problem]) error {
	var outline project.Outline
	if err := json.NewDecoder(r.Body).Decode(&outline); err != nil {
		return invalid("cannot read the services: %v", err)
	}
	if outline.Members != nil {
		return s.sendMembers(ctx, *outline.Members, out)
	}
	if last, exists := provision.ReadLastOutput(string(s.Root), r.PathValue("name")); exists && outline.Output && last.Digest == outline.Document {
		return out.send(project.Problem{Service: last.Unit, Output: s.Root.SecretRedactor().Replace(last.Text)})
	}
	outline.Group, outline.NoEngine = r.PathValue("name"), !boxconn.InUse(s.Root)
	problems, err := helpercall.Foresee(ctx, string(s.Root), outline, os.Stderr)
	if err == nil {
		problems, err = s.withOpenedPorts(outline, problems)
	}
	for _, p := range problems {
		if err := out.send(p); err != nil {
			return err
		}
	}
	return err
}

func (s Server) repair(ctx context.Context, r *http.Request, out *response[project.Verdict]) error {
	v, err := s.Repair(ctx, r.PathValue("name"))
	if err != nil {
		return err
	}
	return out.send(v)
}
