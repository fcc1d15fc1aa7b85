package apps

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/facts"
	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/control/following"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A SecretUser is a service, a site, a unit or a followed repository that cannot start or serve without a secret.
type SecretUser struct {
	Name  string   // APPLICATION/SERVICE, a URL, or the name of a unit
	Nodes []string // that need the secret for it
	// Remedy says how to end the need, if a deploy without the secret does not.
	Remedy string
}

// SetSecret shows what a value does to the applications, and then has store store it. See Around.
func (c *Client) SetSecret(ctx context.Context, i plan.Intent, value []byte, store func() error) error {
	brief, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	if !i.KeepsValue && c.reader().NeedCatalog(brief) == nil { // Around reports that failure
		before := c.groups().SecretValue(brief, i.Secret)
		i.KeepsValue = bytes.Equal(before, value)
		c.showRedeploys(brief, i.Secret, before, value)
	}
	return c.Around(ctx, i, store)
}

// showRedeploys names the followed projects that take variables from a secret. Their own plans need the consent.
func (c *Client) showRedeploys(ctx context.Context, secret string, before, after []byte) {
	groups := c.groups()
	for _, name := range slices.Sorted(maps.Keys(groups.Followed.Groups)) {
		if !strings.HasPrefix(secret, project.VariablesSecret(name, "")) || !slices.Contains(groups.VariablesSecrets(ctx, name), secret) {
			continue
		}
		now, err := groups.StateAt(ctx, name, groups.InEffect(name))
		if err != nil {
			c.Warn(fmt.Sprintf("%s takes variables from this secret, and may be deployed again: %v", name, err))
			continue
		}
		r := now.RedeployFor(before, after, groups.InsertedVariables(ctx, name))
		switch {
		case len(r.Services) > 0:
			c.Say(fmt.Sprintf("%s: the cluster deploys %s again, with the new %s", name, english.WordSeries(r.Services, "and"), english.WordSeries(r.Variables, "and")))
		case len(r.Variables) > 0:
			c.Say(fmt.Sprintf("%s: the cluster deploys the services again that use %s", name, english.WordSeries(r.Variables, "or")))
		}
		c.showFindings(name+": ", r.Plan)
		if len(r.Plan.Risks) > 0 {
			c.Say(name + ": that deploy waits for consent; 'nodectl follow' shows how to give it")
		}
	}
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
		found := &facts.Change{Intent: plan.Intent{Application: name}}
		if err := r.ReadStates(ctx, found); err != nil {
			return nil, fmt.Errorf("cannot tell whether %s needs the secret: %w", name, err)
		}
		states = append(states, found.Now)
	}
	followers, err := c.followersUsing(ctx, r.Catalog, secret)
	if err != nil {
		return nil, err
	}
	units, err := c.unitsUsing(ctx, r.Catalog, secret)
	return slices.Concat(secretUsers(states, secret), followers, units), err
}

// followersUsing returns what `nodectl follow` reads a secret for. No node needs it as a file for that.
func (c *Client) followersUsing(ctx context.Context, cluster *catalog.Catalog, secret string) (users []SecretUser, err error) {
	followed, err := following.Read(ctx, c.Store)
	if err != nil {
		return nil, err
	}
	if followed.Settings.Secret == secret {
		users = append(users, SecretUser{Name: "'nodectl follow' for its login to the repository", Remedy: "name another secret with 'nodectl follow --secret NAME'"})
	}
	if followed.Settings.SOPSKey == secret {
		users = append(users, SecretUser{Name: "'nodectl follow' for the files of SOPS", Remedy: "name another secret with 'nodectl follow --sops-key NAME'"})
	}
	for _, group := range slices.Sorted(maps.Keys(followed.State.Groups)) {
		if slices.Contains(cluster.VariablesSecrets(ctx, group), secret) {
			users = append(users, SecretUser{Name: "'nodectl follow' for the variables of " + group, Remedy: "run 'nodectl follow --off'"})
		}
	}
	return users, cluster.Err()
}

// unitsUsing knows the units of groups from the store. Only a node that is up can name its other units.
func (c *Client) unitsUsing(ctx context.Context, cluster *catalog.Catalog, secret string) (users []SecretUser, err error) {
	nodesOf, err := cluster.UnitsUsing(ctx, secret)
	if err != nil {
		return nil, err
	}
	live, err := cluster.NodesWithSecret(ctx, secret)
	if err != nil {
		return nil, err
	}
	for _, response := range nodeapi.SecretUsers.Ask(ctx, c.Nodes, live, nodeapi.SurveyTimeout, nodeapi.SecretQuery{Secret: secret}) {
		if response.Err != nil {
			return nil, fmt.Errorf("cannot tell whether a unit on %s needs the secret: %w; --force goes on without that", response.Node, response.Err)
		}
		for _, user := range response.Values {
			nodesOf[user.Unit] = append(nodesOf[user.Unit], response.Node)
		}
	}
	for _, unit := range slices.Sorted(maps.Keys(nodesOf)) {
		users = append(users, SecretUser{Name: unit, Nodes: slices.Compact(slices.Sorted(slices.Values(nodesOf[unit])))})
	}
	return users, nil
}

func secretUsers(applications []plan.State, secret string) (users []SecretUser) {
	var proxies []string
	for _, a := range applications {
		for _, s := range a.Services {
			if a.Name == project.ProxyGroup {
				proxies = append(proxies, s.Nodes...)
			}
			if s.RegistryAuth == secret || slices.Contains(slices.Collect(maps.Values(s.Secrets)), secret) {
				users = append(users, SecretUser{Name: a.Name + "/" + s.Name, Nodes: s.Nodes})
			}
		}
	}
	needsIt := func(route project.Route) bool {
		return route.Certificate == secret || route.Login.Secret == secret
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
