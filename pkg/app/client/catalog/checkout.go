package catalog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// addCheckout gives a project in a directory of configs the variables that are not in its files.
func (c *Catalog) addCheckout(ctx context.Context, request *project.LoadRequest, s source) error {
	switch {
	case s.isBlind:
		request.Checkout = &project.Checkout{IsBlind: true}
		return nil
	case !s.isInDirectory, c.IsDeployer(): // who can read no secret
		return nil
	}
	secrets, err := c.secretsOfVariables(ctx, request.Group)
	if err != nil {
		return fmt.Errorf("cannot read the secrets with its variables: %w", err)
	}
	request.Checkout = &project.Checkout{Root: s.Checkout, Secrets: secrets, SOPSKeys: c.SOPSKeys}
	group := cmp.Or(s.variablesOf, request.Group)
	if _, isFollowed := c.Followed.Groups[group]; !isFollowed && s.Checkout == "" { // or no variable could ever be removed
		return nil
	}
	last, err := c.inputsAt(ctx, group, c.lastDeployed(group))
	if err != nil {
		return fmt.Errorf("cannot read the variables of its last deploy: %w", err)
	}
	if s.variablesOf != "" { // also those from the secrets of the former name
		last.ByHand = nil
	}
	request.Checkout.ByHand = last.LastByHand()
	if len(request.Profiles) == 0 {
		request.Profiles = request.Checkout.ByHand.Profiles
	}
	return nil
}

func (c *Catalog) secretsOfVariables(ctx context.Context, group string) (map[string][]byte, error) {
	prefix := project.VariablesSecret(group, "")
	values := map[string][]byte{}
	if c.secrets != nil && !slices.ContainsFunc(c.secrets, func(name string) bool { return strings.HasPrefix(name, prefix) }) {
		return values, nil
	}
	secrets := keys.Secrets.Below(prefix)
	entries, _, err := secrets.Entries(ctx, c.store)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		if e.IsDamaged {
			return nil, fmt.Errorf("%s is damaged", secrets.At(e.Name))
		}
		values[e.Value.Name] = e.Value.Value
	}
	return values, nil
}

// inputsAt returns the zero value for a revision without any. A variable that the project then lacks is an error.
func (c *Catalog) inputsAt(ctx context.Context, group string, r rollout.Revision) (project.Inputs, error) {
	if len(r.Services) == 0 {
		return project.Inputs{}, nil
	}
	m, err := c.Manifest(ctx, group, r)
	if err != nil || m.Source == "" {
		return project.Inputs{}, err
	}
	inputs, err := c.inputsOf(ctx, group, m)
	if errors.Is(err, project.ErrNoInputs) {
		return project.Inputs{}, nil
	}
	return inputs, err
}

// VariablesSecrets names the secrets that continue the files of a group's latest revision, whether or not they exist.
func (c *Catalog) VariablesSecrets(ctx context.Context, group string) []string {
	latest := c.Groups[group].Latest()
	if len(latest.Services) == 0 {
		return nil
	}
	inputs, _ := c.inputsAt(ctx, group, latest) // Err has a failure of the store
	names := []string{project.VariablesSecret(group, ".env")}
	for file := range inputs.Files {
		names = append(names, project.VariablesSecret(group, file))
	}
	return names
}

// FollowedSecrets names the existing secrets that a commit takes a group's variables from. It returns none unless the group is followed.
func (c *Catalog) FollowedSecrets(ctx context.Context, group string) (existing []string, err error) {
	if _, isFollowed := c.Followed.Groups[group]; !isFollowed {
		return nil, nil
	}
	names := []string{project.VariablesSecret(group, ".env")}
	for name := range c.Followed.Attempt.Variables {
		if strings.HasPrefix(name, project.VariablesSecret(group, "")) {
			names = append(names, name)
		}
	}
	if !c.IsDeployer() { // who cannot read a project's inputs
		names = append(names, c.VariablesSecrets(ctx, group)...)
	}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		index, err := c.secretIndex(ctx, name)
		if err != nil {
			return nil, fmt.Errorf("cannot tell whether the secret %s exists: %w", name, err)
		}
		if index.Exists() {
			existing = append(existing, name)
		}
	}
	return existing, c.Err()
}
