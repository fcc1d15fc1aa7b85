package apps

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/client/facts"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A SecretUser is a service or a site that cannot start or serve without a secret.
type SecretUser struct {
	Name  string   // APPLICATION/SERVICE, or a URL
	Nodes []string // that need the secret for it
}

// SecretUsers returns what needs a secret, also while it is stopped.
func (c *Client) SecretUsers(ctx context.Context, secret string) ([]SecretUser, error) {
	r := c.reader()
	if err := r.NeedCatalog(ctx); err != nil {
		return nil, err
	}
	var states []plan.State
	for _, name := range slices.Sorted(maps.Keys(r.Catalog.Groups)) {
		if len(r.Catalog.InEffect(name).Services) == 0 {
			continue
		}
		found := &facts.Change{Intent: Intent{Application: name}}
		if err := r.ReadStates(ctx, found); err != nil {
			return nil, fmt.Errorf("cannot tell whether %s needs the secret: %w", name, err)
		}
		states = append(states, found.Now)
	}
	return secretUsers(states, secret), nil
}

func secretUsers(applications []plan.State, secret string) (users []SecretUser) {
	var proxies []string
	for _, a := range applications {
		for _, s := range a.Services {
			if a.Name == ProxyApplication {
				proxies = append(proxies, s.Nodes...)
			}
			if s.RegistryAuth == secret || slices.Contains(slices.Collect(maps.Values(s.Secrets)), secret) {
				users = append(users, SecretUser{Name: a.Name + "/" + s.Name, Nodes: s.Nodes})
			}
		}
	}
	needsIt := func(route project.Route) bool {
		return route.Certificate == secret || route.Settings().Login.Secret == secret
	}
	for _, a := range applications {
		for _, route := range a.Revision.Routes {
			if needsIt(route) {
				users = append(users, SecretUser{Name: "https://" + route.Host, Nodes: proxies})
			}
		}
	}
	return users
}
