package nodectl

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	ucli "github.com/urfave/cli/v2"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/applets/internal/repeated"
	"github.com/corebox-os/corebox/pkg/cli"
	"github.com/corebox-os/corebox/pkg/cluster/group"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/rollout"
)

// groupVerbs are the verbs of `nodectl group`.
type groupVerbs struct {
	configVerbs
	app      *appVerbs   // set if appctl runs the verb
	printing *sync.Mutex // set while several goroutines print
}

func groupCommands(call *cli.Call, applets cli.Table) []*ucli.Command {
	g := groupVerbs{configVerbs: configVerbs{Call: call}}
	for _, a := range applets {
		g.applets = append(g.applets, a.Name)
	}
	return g.commands()
}

func (g groupVerbs) commands() []*ucli.Command {
	file := &ucli.GenericFlag{Name: "file", Aliases: []string{"f"}, Value: new(repeated.Values), Usage: "the config: a Compose, Butane, Ignition or cloud-config `FILE`, a directory with a Compose file or Quadlet files, or - for standard input; repeat it for Compose's override files; without it, the other options change the config in effect"}
	envFile := &ucli.GenericFlag{Name: "env-file", Value: new(repeated.Values), Usage: "read Compose's variables from `FILE`; may be repeated (default: .env)"}
	profile := &ucli.GenericFlag{Name: "profile", Value: new(repeated.Values), Usage: "enable the Compose services of a `PROFILE`; may be repeated"}
	empty := &ucli.GenericFlag{Name: "empty-volumes", Value: new(repeated.Values), Usage: "let a Compose `SERVICE` start without its data, on another node or with other mounts; may be repeated"}
	replace := &ucli.GenericFlag{Name: "replace-files", Value: new(repeated.Values), Usage: "overwrite what a Compose `SERVICE` has written with the project's files; may be repeated"}
	keep := &ucli.GenericFlag{Name: "keep-files", Value: new(repeated.Values), Usage: "keep what a Compose `SERVICE` has written, although the project's files differ; may be repeated"}
	share := &ucli.GenericFlag{Name: "share-data", Value: new(repeated.Values), Usage: "let a Compose `SERVICE` write to data that another container writes; may be repeated"}
	split := &ucli.GenericFlag{Name: "split-data", Value: new(repeated.Values), Usage: "separate a Compose `SERVICE` from others that read or write its data; may be repeated"}
	downgrade := &ucli.GenericFlag{Name: "downgrade", Value: new(repeated.Values), Usage: "start a Compose `SERVICE`'s earlier image on data that a failed revision has written; may be repeated"}
	adopt := &ucli.StringFlag{Name: "adopt", Usage: "take over the data of a `PROJECT` that 'docker compose up' runs, or of a deleted group"}
	files := &ucli.GenericFlag{Name: "files-dir", Aliases: []string{"d"}, Value: new(ctl.OnePath), Usage: "read Butane's local files, or Compose's relative paths, from `DIR` (default: the config's directory)"}
	selector := &ucli.GenericFlag{Name: "selector", Aliases: []string{"l"}, Value: new(ctl.AllTerms), Usage: "the nodes, by `LABELS` such as role=web,zone!=a; may be repeated; '' is all (default: as before, or all)"}
	parallel := &ucli.IntFlag{Name: "parallel", Usage: "change `N` nodes at a time", DefaultText: "as before, or 1"}
	timeout := &ucli.DurationFlag{Name: "timeout", Usage: "a node must be healthy within `DURATION`", DefaultText: "as before, or 5m"}
	settle := &ucli.DurationFlag{Name: "settle", Usage: "and must stay healthy for `DURATION`", DefaultText: "as before, or 5s"}
	noWait := &ucli.BoolFlag{Name: "no-wait", Usage: "return when the rollout has begun"}
	output := ctl.FormatFlag()
	verb := func(name, usage, example string, action groupAction, flags ...ucli.Flag) *ucli.Command {
		return &ucli.Command{Name: name, ArgsUsage: "NAME", Usage: usage, Description: example, Flags: append(flags, ctl.CredentialsFlag()), Action: named(action)}
	}
	return []*ucli.Command{{
		Name: "group", Usage: "Give one config to a group of nodes", Description: "sudo nodectl group set web -f web.bu --selector role=web\nnodectl group status web",
		Subcommands: append([]*ucli.Command{
			verb("set", "Store a group's config and roll it out", "sudo nodectl group set shop -f compose.yaml\nsudo nodectl group set web -f web.bu --selector role=web --parallel 2",
				g.change(g.fromFile), file, files, envFile, profile, empty, replace, keep, share, split, downgrade, adopt, selector, parallel, timeout, settle, noWait, noBackupFlag()),
			verb("diff", "Show what 'set' or, with --to, 'rollback' would change", "sudo nodectl group diff web -f web.bu",
				g.plan, file, files, envFile, profile, empty, replace, keep, share, split, downgrade, adopt, selector, &ucli.IntFlag{Name: "to", Usage: "an earlier `REVISION` instead of a file", DefaultText: "none"}, output),
			{Name: "list", Usage: "List the groups", Description: "nodectl group list", Flags: []ucli.Flag{output, ctl.CredentialsFlag()}, Action: g.list},
			verb("status", "Show a group's rollout, node by node", "nodectl group status web --wait",
				g.status, output, &ucli.BoolFlag{Name: "wait", Aliases: []string{"w"}, Usage: "follow the rollout to its end; fail if it halts"}),
			verb("show", "Print a group's config", "sudo nodectl group show web > web.bu",
				g.document, &ucli.IntFlag{Name: "revision", Usage: "print that of `REVISION`", DefaultText: "the one in effect"}),
			verb("history", "List a group's revisions", "sudo nodectl group history web", g.history, output),
			verb("rollback", "Roll out an earlier revision again", "sudo nodectl group rollback web --to 3",
				g.change(rollBack), &ucli.IntFlag{Name: "to", Usage: "the `REVISION`", DefaultText: "the last good one before the latest"}, empty, replace, keep, share, split, downgrade, parallel, timeout, settle, noWait, noBackupFlag()),
			verb("delete", "Remove a group's config from its nodes", "sudo nodectl group delete web",
				g.change(func(ctx *ucli.Context, c *group.Catalog) (group.Draft, error) { return c.Deletion(ctx.Args().First()) }), parallel, timeout, settle, noWait),
			g.renameCommand(file, files, envFile, profile),
		}, g.dataCommands(file, files, envFile, profile, empty, share, split)...),
	}, g.applyCommand(), dashboardCommand(g.Call), {Name: group.HelperVerb, Hidden: true, Action: g.trial}}
}

type groupAction func(ctx *ucli.Context, store *clientv3.Client, name string) error

func named(action groupAction) ucli.ActionFunc {
	return func(ctx *ucli.Context) error {
		if err := ctl.WantOperands(ctx, 1, 1); err != nil {
			return err
		}
		if err := registry.CheckName(ctx.Args().First()); err != nil {
			return cli.Usagef("%w", err)
		}
		return ctl.WithStore(ctx, func(store *clientv3.Client) error {
			return ctl.ExplainStore(ctx, action(ctx, store, ctx.Args().First()))
		})
	}
}

type drafter func(*ucli.Context, *group.Catalog) (group.Draft, error)

func (g groupVerbs) fromFile(ctx *ucli.Context, c *group.Catalog) (group.Draft, error) {
	if ctx.String("file") == "" {
		return g.keepConfig(ctx, c)
	}
	return c.Read(ctx.Context, ctx.Args().First(), g.source(ctx))
}

func (g groupVerbs) source(ctx *ucli.Context) group.Source {
	return group.Source{
		Files: repeated.Of(ctx, "file"), Dir: ctx.String("files-dir"), EnvFiles: repeated.Of(ctx, "env-file"), Profiles: repeated.Of(ctx, "profile"), Log: g.Err,
	}
}

// keepConfig drafts a revision that changes only options.
func (g groupVerbs) keepConfig(ctx *ucli.Context, c *group.Catalog) (group.Draft, error) {
	name := ctx.Args().First()
	r := c.InEffect(name)
	needsFile := slices.ContainsFunc([]string{"file", "files-dir", "env-file", "profile"}, ctx.IsSet)
	if r.Digest == "" || needsFile || !slices.ContainsFunc([]string{"selector", "parallel", "timeout", "settle", "empty-volumes", "replace-files", "keep-files", "share-data", "split-data", "downgrade"}, ctx.IsSet) {
		return group.Draft{}, cli.Usagef("missing config: give -f FILE, or -f - for standard input")
	}
	if ctx.Command.Name == "set" {
		g.say("%s: keeping the config of revision %d", name, r.Number)
	}
	text, err := c.Document(ctx.Context, name, r)
	return c.Draft(name, text), err
}

func rollBack(ctx *ucli.Context, c *group.Catalog) (group.Draft, error) {
	if ctx.IsSet("to") && ctx.Int("to") < 1 {
		return group.Draft{}, cli.Usagef("revisions are numbered from 1")
	}
	return c.Rollback(ctx.Context, ctx.Args().First(), ctx.Int("to"))
}

// draft opens the catalog, and applies the options to what from returns.
func (g groupVerbs) draft(ctx *ucli.Context, store *clientv3.Client, from drafter) (*group.Catalog, group.Draft, error) {
	c, err := g.open(ctx, store)
	if err != nil {
		return nil, group.Draft{}, err
	}
	setConsents(c, func(option string) []string { return repeated.Of(ctx, option) })
	c.Adopt = ctx.String("adopt")
	d, err := from(ctx, c)
	if err == nil && ctx.IsSet("selector") {
		d.Selector, err = rollout.ParseSelector(ctx.String("selector"))
	}
	if ctx.IsSet("parallel") {
		d.Parallel = ctx.Int("parallel")
	}
	if ctx.IsSet("timeout") {
		d.Timeout = ctx.Duration("timeout")
	}
	if ctx.IsSet("settle") {
		d.Settle = ctx.Duration("settle")
	}
	return c, d, err
}

func (g groupVerbs) change(from drafter) groupAction {
	return func(ctx *ucli.Context, store *clientv3.Client, _ string) error {
		c, d, err := g.draft(ctx, store, from)
		if err != nil {
			return err
		}
		if err := g.foresee(ctx.Context, c, d); err != nil {
			return err
		}
		return g.commit(ctx, store, c, d)
	}
}

// commit stores a draft that was foreseen, and follows its rollout.
func (g groupVerbs) commit(ctx *ucli.Context, store *clientv3.Client, c *group.Catalog, d group.Draft) error {
	if err := g.backUpBefore(ctx, store, c, d); err != nil {
		return err
	}
	name := d.Group
	finish, err := g.prepareProxy(ctx, store, c, d)
	if err != nil {
		return err
	}
	defer finish()
	r, stored, err := setAmongOthers(ctx, c, d)
	if err != nil {
		return err
	}
	if stored {
		g.say("%s: stored revision %d", name, r.Number)
	} else {
		g.say("%s: unchanged at revision %d", name, r.Number)
	}
	if !stored && g.app == nil { // appctl reports only what the repair leaves
		g.warnOfNodes(ctx.Context, store, name)
	}
	if ctx.Bool("no-wait") {
		// Until the rollout has begun, a following 'status' would show the previous one.
		brief, begun := context.WithTimeout(ctx.Context, 15*time.Second)
		defer begun()
		_, _ = group.Wait(brief, store, name, r.Number, func(rollout.Status) { begun() }, func(error) {})
	}
	return g.concludeDeploy(ctx, store, c, name, r)
}

// setAmongOthers is Set, which it repeats with all its checks if only other groups have changed since
// the catalog was read. A build may have taken minutes.
func setAmongOthers(ctx *ucli.Context, c *group.Catalog, d group.Draft) (rollout.Revision, bool, error) {
	const attempts = 10
	for attempt := 1; ; attempt++ {
		r, stored, err := c.Set(ctx.Context, d, ctl.Author(ctx))
		if !errors.Is(err, group.ErrStale) || attempt == attempts {
			return r, stored, err
		}
		if err := c.Reload(ctx.Context, d); err != nil {
			return r, false, err
		}
	}
}

func (g groupVerbs) lockOutput() (unlock func()) {
	if g.printing == nil {
		return func() {}
	}
	g.printing.Lock()
	return g.printing.Unlock
}

// say prints a line of progress at once. A lost terminal is no reason to stop.
func (g groupVerbs) say(format string, args ...any) {
	defer g.lockOutput()()
	_, _ = fmt.Fprintln(g.Out, ctl.OneLine(g.reword(fmt.Sprintf(format, args...))))
	_ = g.Out.Flush()
}

// follow prints what each node does, and fails unless the revision reaches all that are online, and at least one.
func (g groupVerbs) follow(ctx context.Context, store *clientv3.Client, name string, revision int) error {
	printed, halted := map[string]string{}, false
	wasLive := false // a config that restarts noded may end its turn before the node is up again
	status, err := awaitRollout(ctx, store, name, revision, func(s rollout.Status) {
		wasLive = wasLive || s.Live() > 0
		if s.Failure != nil && !halted {
			halted = true
			g.say("%s: halted, because %s failed: %s", name, s.Failure.Node, s.Failure.Reason)
		}
		for _, m := range s.Members {
			if line := describeMember(m); m.Standing != rollout.Waiting && printed[m.Node] != line && (m.Standing != rollout.Failed || s.Phase != rollout.Rolling) {
				printed[m.Node] = line
				g.say("  %s: %s", m.Node, line)
			}
		}
	}, func(err error) { _, _ = fmt.Fprintf(g.Err, "%v; still waiting\n", err) })
	switch {
	case err != nil:
		return err
	case status.Target.Number != revision:
		return fmt.Errorf("%s: revision %d was superseded by revision %d", name, revision, status.Target.Number)
	case hasFailed(status):
		return errors.New(ctl.OneLine(name + ": " + status.Summary()))
	}
	isCompose := len(status.Target.Services) > 0 // each of whose services needs a node
	if current, _ := status.Count(); current == 0 || !wasLive || isCompose {
		if err := reachedNoNode(status); err != nil {
			return err
		}
	}
	g.say("%s: %s", name, status.Summary())
	return nil
}
