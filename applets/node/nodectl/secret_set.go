package nodectl

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"slices"
	"strconv"
	"time"

	ucli "github.com/urfave/cli/v2"
	"golang.org/x/term"

	"github.com/corebox-os/corebox/applets/internal/appverb"
	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/app/client/apps"
	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/store/judge"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/cluster/authority"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/secret"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/model/standin"
)

// noNodes is a selector that no node can match, because a node's name has no capitals.
const noNodes = "corebox.io/name=NONE"

func secretSetFlags() []ucli.Flag {
	return append(appverb.ChangeFlags(),
		&ucli.GenericFlag{Name: "file", Aliases: []string{"f"}, Value: new(ctl.OnePath), Usage: "read the value from `FILE` (default: standard input)"},
		&ucli.BoolFlag{Name: "keep-value", Usage: "read no value, and change only the settings"},
		&ucli.GenericFlag{Name: "selector", Aliases: []string{"l"}, Value: new(ctl.AllTerms), Usage: "the nodes, by `LABELS` that an operator granted, such as role=db; may be repeated (default: as before)"},
		&ucli.BoolFlag{Name: "all", Usage: "give the secret to every node, also to those that join later"},
		&ucli.BoolFlag{Name: "no-nodes", Usage: "give the secret to no node, because only 'nodectl follow' needs it"},
		&ucli.StringFlag{Name: "owner", Usage: "the file's `USER[:GROUP]`, by name or number", DefaultText: "as before, or root"},
		&ucli.StringFlag{Name: "mode", Usage: "the file's `MODE`: 0400, 0440, 0600 or 0640", DefaultText: "as before, or 0400"},
		&ucli.StringSliceFlag{Name: "restart", Usage: "restart `UNIT` when the file changes; may be repeated; '' is none", DefaultText: "as before"},
		&ucli.StringSliceFlag{Name: "restart-container", Usage: "restart the container `NAME` when the file changes; may be repeated; '' is none", DefaultText: "as before"},
		&ucli.BoolFlag{Name: "force", Usage: "also if the selector leaves out a node where an application or a unit needs the secret"},
		&ucli.BoolFlag{Name: "no-wait", Usage: "return when the store has the secret"},
		ctl.CredentialsFlag(), ctl.TimeoutFlag(2*time.Minute),
	)
}

func (c secretVerbs) set(ctx *ucli.Context) error {
	if ctx.NArg() > 1 {
		return cli.Usagef("too many operands; give the value on standard input or with --file, because every user can see a command's arguments")
	}
	name, err := secretName(ctx)
	if err != nil {
		return err
	}
	configure, err := secretSettings(ctx)
	if err != nil {
		return err
	}
	var value []byte
	if !ctx.Bool("keep-value") {
		value, err = c.readValue(ctx.String("file"))
		if err != nil {
			return err
		}
	}
	if err := standin.CheckSecret(value); err != nil {
		return cli.Cannot("store", cmp.Or(ctx.String("file"), "the value"), err)
	}
	var users []apps.SecretUser
	if ctx.IsSet("selector") || ctx.Bool("no-nodes") {
		users, err = c.usersOf(ctx, name)
		if err != nil {
			return err
		}
	}
	var nodes []registry.Entry
	edit := func(s *secret.Secret) error {
		isNew := s.Version == ""
		hasScope := ctx.IsSet("selector") || ctx.Bool("all") || ctx.Bool("no-nodes")
		switch {
		case isNew && ctx.Bool("keep-value"):
			return fmt.Errorf("no secret is named %q, so there is no value to keep", name)
		case isNew && !hasScope:
			return cli.Usagef("a new secret needs --selector, --all for every node, or --no-nodes")
		case !ctx.Bool("keep-value"):
			s.Value = value
		}
		before := s.Spec
		configure(&s.Spec)
		if !isNew && reachesNodes(before, nodes) && !reachesNodes(s.Spec, nodes) {
			return fmt.Errorf("no node earns a secret for the selector %s, so all nodes that have %s would lose it; 'nodectl secret delete' does that", s.Selector, name)
		}
		if err := refuseSelector(before, s.Spec, nodes, users); err != nil && !isNew {
			return err
		}
		if ctx.Bool("dry-run") {
			return errOnlyChecked
		}
		return nil
	}
	store := func(call context.Context, a authority.Authority) error {
		nodes, _, err = registry.List(call, a.Store)
		if err != nil {
			return err
		}
		if !ctx.Bool("keep-value") {
			if err := catalog.CheckCertificateSecret(call, a.Store, name, value); err != nil {
				return err
			}
		}
		spec, err := secret.Set(call, a.Store, name, a.Now(), edit)
		if err != nil {
			return err
		}
		if isEchoed(value) {
			_, _ = fmt.Fprintf(c.Err, "%s: the value ends with a newline, which is part of it; 'printf %%s' writes none\n", name) // only a note
		}
		for _, host := range project.LoginsWithoutPassword(value) {
			_, _ = fmt.Fprintf(c.Err, "warning: secret %s: its login for %.100s %v\n", name, ctl.OneLine(host), project.ErrNoPassword) // a container may have the helper
		}
		if ctx.Bool("no-wait") {
			return nil
		}
		return c.awaitDelivery(ctx.Context, a, spec, ctx.Duration("timeout"))
	}
	i := plan.Intent{Verb: plan.Rotate, Secret: name, DryRun: ctx.Bool("dry-run"), NoWait: ctx.Bool("no-wait"), Yes: ctx.Bool("yes"), KeepsValue: ctx.Bool("keep-value")}
	if i.DryRun {
		if err := asOperator(ctx, store); !errors.Is(err, errOnlyChecked) {
			return err
		}
	}
	return newGroupVerbs(c.Call, nil).WithClient(ctx, func(client *apps.Client) error {
		return client.SetSecret(ctx.Context, i, value, func() error { return asOperator(ctx, store) })
	})
}

// errOnlyChecked ends the edit of a dry run, after its checks and before anything is stored.
var errOnlyChecked = errors.New("this is a dry run")

// reachesNodes reports whether any node earns a secret, be it running or not.
func reachesNodes(spec secret.Spec, nodes []registry.Entry) bool {
	states := secret.Progress(spec, nodes)
	return len(states) > len(nodesIn(states, secret.Withheld))
}

// isEchoed reports whether a value is one line with its newline, as echo and editors write a password.
func isEchoed(value []byte) bool {
	_, rest, found := bytes.Cut(value, []byte("\n"))
	return found && len(rest) == 0
}

// secretSettings checks the options, and returns a function that applies those that were given.
func secretSettings(ctx *ucli.Context) (func(*secret.Spec), error) {
	if err := cmp.Or(ctl.Exclusive(ctx, "all", "selector"), ctl.Exclusive(ctx, "keep-value", "file"), ctl.Exclusive(ctx, "no-nodes", "selector", "all")); err != nil {
		return nil, err
	}
	terms := ctx.String("selector")
	if ctx.Bool("no-nodes") {
		terms = noNodes
	}
	selector, err := rollout.ParseSelector(terms)
	if err != nil {
		return nil, cli.Usagef("%w", err)
	}
	if ctx.IsSet("selector") && len(selector) == 0 { // as from a variable that is not set
		return nil, cli.Usagef("the selector is empty; use --all to give the secret to every node")
	}
	mode, err := strconv.ParseUint(ctx.String("mode"), 8, 12)
	if ctx.IsSet("mode") && err != nil {
		return nil, cli.Usagef("invalid mode %.20q: use an octal number such as 0440", ctx.String("mode"))
	}
	names := func(option string) []string {
		given := slices.Sorted(slices.Values(ctx.StringSlice(option)))
		return slices.DeleteFunc(slices.Compact(given), func(name string) bool { return name == "" })
	}
	return func(s *secret.Spec) {
		if ctx.IsSet("selector") || ctx.Bool("all") || ctx.Bool("no-nodes") {
			s.Selector = selector
		}
		if ctx.IsSet("owner") {
			s.Owner = ctx.String("owner")
		}
		if ctx.IsSet("mode") {
			s.Mode = fs.FileMode(mode)
		}
		if ctx.IsSet("restart") {
			s.Restart.Units = names("restart")
		}
		if ctx.IsSet("restart-container") {
			s.Restart.Containers = names("restart-container")
		}
	}, nil
}

// readValue reads one byte more than a secret may have. On a terminal it reads a line, without echo.
func (c secretVerbs) readValue(path string) ([]byte, error) {
	source := c.In
	switch {
	case path != "" && path != "-":
		file, err := os.Open(path)
		if err != nil {
			return nil, cli.Cannot("read", path, err)
		}
		defer func() { _ = file.Close() }() // it was only read
		source = file
	case term.IsTerminal(int(os.Stdin.Fd())):
		_, _ = fmt.Fprint(c.Err, "Value: ")           // only a prompt
		defer func() { _, _ = fmt.Fprintln(c.Err) }() // the same
		return term.ReadPassword(int(os.Stdin.Fd()))
	}
	value, err := io.ReadAll(io.LimitReader(source, secret.MaxSize+1))
	if err != nil {
		return nil, fmt.Errorf("cannot read the value: %w", err)
	}
	return value, nil
}

// followDelivery returns the nodes when none is pending, or when none has followed for too long.
// They take turns, so patience is for each. It is short once one has failed: the others wait for that one.
func followDelivery(ctx context.Context, a authority.Authority, spec secret.Spec, patience time.Duration) (nodes []registry.Entry) {
	fewest, progress := math.MaxInt, time.Now()
	for delay := 50 * time.Millisecond; ctx.Err() == nil && time.Since(progress) < patience; delay = min(2*delay, time.Second) {
		limited, cancel := context.WithDeadline(ctx, progress.Add(patience))
		latest, _, err := registry.List(limited, a.Store)
		cancel()
		if err == nil {
			nodes = latest
			states := secret.Progress(spec, nodes)
			pending := len(nodesIn(states, secret.Pending))
			if pending == 0 {
				break
			}
			if pending < fewest {
				fewest, progress = pending, time.Now()
			}
			if len(nodesIn(states, secret.Failed)) > 0 {
				patience = min(patience, 3*time.Second)
			}
		}
		clock.Sleep(ctx, delay)
	}
	return nodes
}

// awaitDelivery waits for the nodes that are running and can take the secret.
func (c secretVerbs) awaitDelivery(ctx context.Context, a authority.Authority, spec secret.Spec, patience time.Duration) error {
	nodes := followDelivery(ctx, a, spec, patience)
	if nodes == nil {
		return fmt.Errorf("%s is stored, but the store then stopped responding; 'nodectl secret list' shows its delivery", spec.Name)
	}

	states := secret.Progress(spec, nodes)
	_, _ = fmt.Fprintf(c.Out, "%s: delivered to %s nodes\n", spec.Name, deliveredShare(states)) // Flush reports the error
	if err := c.Out.Flush(); err != nil {
		return err
	}
	notes := secretNotes(spec, states)
	lacking := slices.Concat(nodesIn(states, secret.Failed), nodesIn(states, secret.Pending))
	for _, n := range nodes {
		if !slices.Contains(lacking, n.Name) {
			continue
		}
		for _, found := range judge.Node(n.Name, n.Status) {
			if found.Kind == "secrets" {
				notes = append(notes, found.Line())
			}
		}
	}
	for _, note := range notes {
		_, _ = fmt.Fprintln(c.Err, ctl.OneLine(note)) // only a note
	}
	if len(lacking) > 0 {
		return errors.New("the secret is stored, but not all running nodes use it; they keep trying")
	}
	return nil
}
