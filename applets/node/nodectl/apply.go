package nodectl

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/applets/internal/appverb"
	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/applets/internal/repeated"
	"github.com/corebox-os/corebox/pkg/app/client/apps"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/client/worktree"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// exitDiffers is the status of a dry run that found something to do. 1 and 2 are errors.
const exitDiffers = 3

func (g groupVerbs) applyCommand() *ucli.Command {
	return &ucli.Command{
		Name: "apply", Usage: "Make the groups and their nodes equal to a directory of configs", ArgsUsage: "DIR",
		Description: "sudo nodectl apply cluster/ --dry-run\nsudo nodectl apply cluster/ --prune",
		Flags: append([]ucli.Flag{
			&ucli.BoolFlag{Name: "dry-run", Usage: "only show the changes, with their diffs; exit with 3 if there are any"},
			&ucli.BoolFlag{Name: "prune", Usage: "also delete the groups that this directory has had, and now lacks"},
			&ucli.BoolFlag{Name: "keep-going", Usage: "roll out the other groups although one is invalid, lacks consent or fails"},
			&ucli.StringFlag{Name: "sops-key", Usage: "decrypt the files of SOPS with the age keys in the cluster's secret `NAME`"},
			ctl.CredentialsFlag(),
		}, slices.Concat(appverb.Flags("yes", "no-wait", "no-backup"), scopedConsentFlags())...),
		Action: ctl.Counted(1, 1, g.withClient(g.apply)),
	}
}

func (g groupVerbs) apply(ctx *ucli.Context, client *apps.Client, dir string) error {
	request, err := g.applyRequest(ctx, dir)
	if err != nil {
		return err
	}
	change, err := client.ProposeDirectory(ctx.Context, request)
	if err != nil {
		return err
	}
	interruptible, release := signal.NotifyContext(ctx.Context, os.Interrupt, syscall.SIGTERM)
	defer release()
	context.AfterFunc(interruptible, release) // so that a second interrupt ends the command at once
	result, err := change.Run(interruptible)
	switch {
	case err != nil && interruptible.Err() != nil:
		return fmt.Errorf("%w: %w; a revision that was stored is still rolled out", appverb.ErrInterrupted, err)
	case err == nil && request.DryRun && result.Differs:
		return cli.Exit(exitDiffers)
	}
	return err
}

func (g groupVerbs) applyRequest(ctx *ucli.Context, dir string) (r apps.ApplyRequest, err error) {
	r = apps.ApplyRequest{
		Dir: dir, Log: g.Err, Yes: ctx.Bool("yes"), Prune: ctx.Bool("prune"), DryRun: ctx.Bool("dry-run"),
		KeepGoing: ctx.Bool("keep-going"), NoWait: ctx.Bool("no-wait"), NoBackup: ctx.Bool("no-backup"), SOPSKey: ctx.String("sops-key"),
	}
	r.Diff = func(files apps.FileChanges) error {
		g.Sayf("files on %s:", plan.SomeNodes(files.Nodes))
		return ctl.PrintShortChanges(g.Call, files.Changes)
	}
	repository, err := worktree.Open(ctx.Context, dir)
	if err != nil {
		g.Warnf("%v; no commit is recorded", err)
		r.HidesCommit = true
	}
	r.Commit, r.Ancestry = repository.Commit, repository.Ancestry
	r.Origin = worktree.Origin(ctx.Context, dir)
	r.Overrides, err = scopedOverrides(ctx)
	return r, err
}

// scopedConsentFlags are those of a command for several groups, so each value begins with its group.
func scopedConsentFlags() (flags []ucli.Flag) {
	for _, option := range appverb.OverrideOptions() {
		flags = append(flags, &ucli.GenericFlag{Name: option, Value: new(repeated.Values), Usage: "as in 'group set', for `GROUP/SERVICE`; may be repeated"})
	}
	return append(flags, &ucli.GenericFlag{Name: "adopt", Value: new(repeated.Values), Usage: "as in 'group set', for `GROUP/PROJECT`; may be repeated"})
}

// scopedOverrides returns the values of those flags, by group.
func scopedOverrides(ctx *ucli.Context) (map[string]project.Consents, error) {
	values := map[string]map[string][]string{} // by group and option
	for _, option := range append(appverb.OverrideOptions(), "adopt") {
		for _, text := range repeated.Of(ctx, option) {
			group, value, _ := strings.Cut(text, "/")
			if value == "" {
				return nil, cli.Usagef("--%s %s: name the group too, as in --%[1]s GROUP/%[3]s", option, text, group)
			}
			if values[group] == nil {
				values[group] = map[string][]string{}
			}
			values[group][option] = append(values[group][option], value)
		}
	}
	all := map[string]project.Consents{}
	for group, byOption := range values {
		if len(byOption["adopt"]) > 1 {
			return nil, cli.Usagef("group %s can adopt only one project", group)
		}
		overrides := appverb.Overrides(func(option string) []string { return byOption[option] })
		overrides.Adopt = cmp.Or(byOption["adopt"]...)
		all[group] = overrides
	}
	return all, nil
}
