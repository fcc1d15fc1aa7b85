package nodectl

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/app/client/apps"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/secret"
)

// A service that loses its secret runs on, and fails at its next start, when the cause is long forgotten.

// usersOf returns none with --force.
func (c secretVerbs) usersOf(ctx *ucli.Context, secret string) (users []apps.SecretUser, err error) {
	if ctx.Bool("force") {
		return nil, nil
	}
	err = withOperatorClient(newGroupVerbs(c.Call, nil).Command, ctx, func(client *apps.Client) (err error) {
		call, cancel := context.WithTimeout(ctx.Context, ctx.Duration("timeout"))
		defer cancel()
		users, err = client.SecretUsers(call, secret)
		return err
	})
	return users, err
}

func refuseDeletion(secret string, users []apps.SecretUser) error {
	var names, remedies []string
	for _, user := range users {
		names = append(names, user.Name)
		remedies = lists.AppendNew(remedies, cmp.Or(user.Remedy, "deploy without it"))
	}
	if len(names) == 0 {
		return nil
	}
	return fmt.Errorf("cannot delete %s: it is needed by %s; first %s, or add --force", secret, ctl.SomeNames(names), strings.Join(remedies, " and "))
}

// refuseSelector fails if a node that needs a secret gets it before, and not after.
func refuseSelector(before, after secret.Spec, nodes []registry.Entry, users []apps.SecretUser) error {
	earning := func(spec secret.Spec, node string) bool {
		state, matches := secret.Progress(spec, nodes)[node]
		return matches && state != secret.Withheld
	}
	for _, user := range users {
		at := slices.IndexFunc(user.Nodes, func(node string) bool { return earning(before, node) && !earning(after, node) })
		if at >= 0 {
			return fmt.Errorf("cannot take %s from %s: it is needed there by %s; keep that node in the selector, or add --force", after.Name, user.Nodes[at], user.Name)
		}
	}
	return nil
}
