package nodectl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/cluster/authority"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/secret"
)

// secretVerbs are the subcommands of `nodectl secret`. None of them prints a value.
type secretVerbs struct{ *cli.Call }

func secretCommands(call *cli.Call) []*ucli.Command {
	c := secretVerbs{call}
	return []*ucli.Command{{
		Name: "secret", Usage: "Give passwords and keys to the nodes of a selector",
		Description: "sudo nodectl secret set db-password --selector role=db\nsudo nodectl secret list",
		Subcommands: []*ucli.Command{
			{
				Name: "set", Usage: "Create or change a secret, and wait until the nodes use it; the value is read from standard input", ArgsUsage: "NAME",
				Description: "sudo nodectl secret set db-password --selector role=db --restart postgres.service\nsudo nodectl secret set tls.key --file key.pem --selector role=web --owner 101",
				Flags:       secretSetFlags(), Action: c.set,
			}, {
				Name: "list", Usage: "List the secrets and the nodes that have them, without values", Description: "sudo nodectl secret list -o json",
				Flags: []ucli.Flag{ctl.FormatFlag(), ctl.CredentialsFlag(), ctl.TimeoutFlag(20 * time.Second)}, Action: c.list,
			}, {
				Name: "delete", Usage: "Delete a secret from the store and from the nodes", ArgsUsage: "NAME", Description: "sudo nodectl secret delete db-password",
				Flags: []ucli.Flag{
					&ucli.BoolFlag{Name: "force", Usage: "also if an application or a unit needs it"}, ctl.CredentialsFlag(), ctl.TimeoutFlag(20 * time.Second),
				},
				Action: c.delete,
			}, {
				Name: "wait", Usage: "Wait until this node has a secret (run by corebox-secret@NAME.service)", ArgsUsage: "NAME", Description: "nodectl secret wait db-password --timeout 1m",
				Flags: []ucli.Flag{&ucli.DurationFlag{Name: "timeout", Usage: "give up after `DURATION`", DefaultText: "never"}}, Action: c.wait,
			},
		},
	}}
}

// secretName returns the only operand.
func secretName(ctx *ucli.Context) (string, error) {
	if err := ctl.WantOperands(ctx, 1, 1); err != nil {
		return "", err
	}
	name := ctx.Args().First()
	if err := secret.CheckName(name); err != nil {
		return "", cli.Usagef("%w", err)
	}
	return name, nil
}

// A secretRow is a line of `nodectl secret list`.
type secretRow struct {
	secret.Spec
	Mode  string                  `json:"mode"` // in octal
	Nodes map[string]secret.State `json:"nodes"`
}

func (c secretVerbs) list(ctx *ucli.Context) error {
	return asOperator(ctx, func(call context.Context, a authority.Authority) error {
		specs, err := secret.List(call, a.Store)
		if err != nil {
			return err
		}
		nodes, _, err := registry.List(call, a.Store)
		if err != nil {
			return err
		}
		secrets := []secretRow{}
		rows := [][]string{{"NAME", "SELECTOR", "DELIVERED", "OWNER", "MODE", "RESTART", "UPDATED"}}
		var notes []string
		for _, s := range specs {
			row := secretRow{Spec: s, Mode: fmt.Sprintf("%04o", uint32(s.Mode)), Nodes: secret.Progress(s, nodes)}
			secrets = append(secrets, row)
			users := strings.Join(slices.Concat(s.Restart.Units, s.Restart.Containers), ",")
			rows = append(rows, []string{s.Name, describeScope(s), deliveredShare(row.Nodes), cmp.Or(s.Owner, "root"), row.Mode, users, s.Updated.Format(time.RFC3339)})
			notes = append(notes, secretNotes(s, row.Nodes)...)
		}
		if err := ctl.PrintRows(c.Out, ctx, secrets, rows, "RESTART", "SELECTOR"); err != nil {
			return err
		}
		if len(notes) > 0 && ctx.String("output") != "json" {
			_, err = fmt.Fprintf(c.Out, "\n%s\n", strings.Join(notes, "\n"))
		}
		return err
	})
}

func describeScope(s secret.Spec) string {
	if s.Selector.String() == noNodes {
		return "(none)"
	}
	return cmp.Or(s.Selector.String(), "(all)")
}

// nodesIn returns the sorted names of the nodes that are in a state.
func nodesIn(states map[string]secret.State, state secret.State) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(states)), func(node string) bool { return states[node] != state })
}

// deliveredShare returns how many nodes have a secret, of those that should.
func deliveredShare(states map[string]secret.State) string {
	earning := len(states) - len(nodesIn(states, secret.Withheld))
	return fmt.Sprintf("%d/%d", len(nodesIn(states, secret.Delivered)), earning)
}

// secretNotes explains why matching nodes do not have a secret.
func secretNotes(s secret.Spec, states map[string]secret.State) (notes []string) {
	if s.Selector.String() == noNodes {
		return nil
	}
	if len(states) == 0 {
		return []string{fmt.Sprintf("%s: no node matches the selector %s", s.Name, s.Selector)}
	}
	for _, kind := range []struct {
		state secret.State
		note  string
	}{
		{secret.Failed, "failed on %s; 'nodectl nodes' shows why"},
		{secret.Pending, "not yet delivered to %s"},
		{secret.Down, "not delivered to nodes that are down: %s"},
		{secret.Withheld, "withheld from nodes that chose their own labels: %s; grant the labels with 'nodectl label NODE KEY=VALUE', or those of corebox.yaml with 'nodectl admit NODE'"},
	} {
		nodes := nodesIn(states, kind.state)
		if len(nodes) > 0 {
			notes = append(notes, s.Name+": "+fmt.Sprintf(kind.note, ctl.SomeNames(nodes)))
		}
	}
	return notes
}

func (c secretVerbs) delete(ctx *ucli.Context) error {
	name, err := secretName(ctx)
	if err != nil {
		return err
	}
	users, err := c.usersOf(ctx, name)
	if err != nil {
		return err
	}
	if err := refuseDeletion(name, users); err != nil {
		return err
	}
	return asOperator(ctx, func(call context.Context, a authority.Authority) error { return secret.Delete(call, a.Store, name) })
}

// wait polls: it runs seldom, and the directory may not exist yet.
func (c secretVerbs) wait(ctx *ucli.Context) error {
	name, err := secretName(ctx)
	if err != nil {
		return err
	}
	var expired <-chan time.Time
	if ctx.IsSet("timeout") {
		expired = time.After(ctx.Duration("timeout"))
	}
	dir := local.FindRoot().Path(local.SecretsDir)
	_, err = os.Stat(dir)
	if err != nil && !ctl.IsNode() { // a container may have the node's directory mounted
		return errNoNode
	}
	path := filepath.Join(dir, name)
	for delay := 50 * time.Millisecond; ; delay = min(2*delay, time.Second) {
		info, err := os.Stat(path)
		if err == nil && info.Mode().IsRegular() {
			return nil
		}
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
		select {
		case <-expired:
			return fmt.Errorf("this node does not have the secret %s; 'sudo nodectl secret list' shows why", name)
		case <-time.After(delay):
		}
	}
}
