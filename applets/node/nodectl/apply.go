package nodectl

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/applets/internal/appverb"
	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/applets/internal/repeated"
	"github.com/corebox-os/corebox/pkg/app/client/apps"
	"github.com/corebox-os/corebox/pkg/app/rollout"
	"github.com/corebox-os/corebox/pkg/base/cli"
)

// exitDiffers is the status of a dry run that found something to do. 1 and 2 are errors.
const exitDiffers = 3

func (g groupVerbs) applyCommand() *ucli.Command {
	return &ucli.Command{
		Name: "apply", Usage: "Make the groups and their nodes equal to a directory of configs", ArgsUsage: "DIR",
		Description: "sudo nodectl apply cluster/ --dry-run\nsudo nodectl apply cluster/ --prune",
		Flags: append([]ucli.Flag{
			&ucli.BoolFlag{Name: "dry-run", Usage: "only show the changes; exit with 3 if there are any"},
			&ucli.BoolFlag{Name: "prune", Usage: "also delete the groups that the directory does not have"},
			&ucli.BoolFlag{Name: "keep-going", Usage: "after a group has failed, still roll out the others, but delete none"},
			ctl.CredentialsFlag(),
		}, slices.Concat(appverb.Flags("yes", "no-backup"), scopedConsentFlags())...),
		Action: ctl.Counted(1, 1, g.withClient(g.apply)),
	}
}

func (g groupVerbs) apply(ctx *ucli.Context, client *apps.Client, path string) error {
	dir, err := client.ReadDirectory(ctx.Context, path, g.Err, func(name string, all []string) (apps.Overrides, error) { return overridesOf(ctx, name, all) })
	if err != nil {
		return err
	}
	drafts := dir.Changes
	for _, deletion := range dir.Extra {
		if ctx.Bool("prune") {
			drafts = append(drafts, deletion)
		} else {
			g.Sayf("%s: not in the directory; --prune deletes it", deletion.Group)
		}
	}
	for _, name := range dir.Unchanged {
		g.Sayf("%s: unchanged", name)
		client.Rollouts().WarnOfNodes(ctx.Context, name)
	}
	var failures error
	var left []string
	for _, d := range drafts {
		goesOn := ctx.Bool("keep-going") && d.Text != nil // a group that has failed may be the successor of a deleted one
		if len(left) > 0 || failures != nil && !goesOn || errors.Is(failures, appverb.ErrInterrupted) {
			left = append(left, d.Group)
			continue
		}
		i := apps.Intent{Verb: apps.Apply, Application: d.Group, Overrides: d.Consents, DryRun: ctx.Bool("dry-run"), Yes: ctx.Bool("yes"), NoBackup: ctx.Bool("no-backup")}
		if i.DryRun {
			g.Sayf("%s: %s", d.Group, describeDraft(d.Revision))
		}
		if err := g.DoWith(ctx.Context, client, i); err != nil {
			failures = errors.Join(failures, groupError(d.Group, err))
		}
	}
	switch {
	case len(left) > 0:
		return fmt.Errorf("%w; these groups were left as they are: %s", failures, strings.Join(left, " "))
	case failures != nil:
		return failures
	}
	declared := slices.Clone(dir.Unchanged)
	for _, d := range dir.Changes {
		declared = append(declared, d.Group)
	}
	if ctx.Bool("dry-run") {
		if drifting := g.sayDrift(g.readDrift(ctx.Context, client, declared...), declared...); len(drifting)+len(drafts) > 0 {
			return cli.Exit(exitDiffers)
		}
		return nil
	}
	// An earlier run may have left a rollout going. That comes last, so that such a group holds up no other.
	for _, name := range dir.Unchanged {
		if err := client.Rollouts().Resume(ctx.Context, name); err != nil {
			return err
		}
	}
	return g.repairDrift(ctx.Context, client, declared)
}

// groupError names the group once. The errors of a rollout begin with it already.
func groupError(group string, err error) error {
	switch text := err.Error(); {
	case strings.HasPrefix(text, "group "+group+": "):
		return err
	case strings.HasPrefix(text, group+": "):
		return fmt.Errorf("group %w", err)
	}
	return fmt.Errorf("group %s: %w", group, err)
}

func describeDraft(r rollout.Revision) string {
	if r.Digest == "" {
		return "would be deleted"
	}
	return fmt.Sprintf("would get revision %d; selector %s; %v; timeout %v; settle %v", r.Number, appverb.DescribeSelector(r), r.Strategy, r.Timeout, r.Settle)
}

// scopedConsentFlags are those of a command for several groups, so each value begins with its group.
func scopedConsentFlags() (flags []ucli.Flag) {
	for _, option := range appverb.OverrideOptions() {
		flags = append(flags, &ucli.GenericFlag{Name: option, Value: new(repeated.Values), Usage: "as in 'group set', for `GROUP/SERVICE`; may be repeated"})
	}
	return append(flags, &ucli.GenericFlag{Name: "adopt", Value: new(repeated.Values), Usage: "as in 'group set', for `GROUP/PROJECT`; may be repeated"})
}

// checkScopes refuses a consent that none of some groups would get.
func checkScopes(ctx *ucli.Context, groups []string) error {
	for _, flag := range scopedConsentFlags() {
		option, seen := flag.Names()[0], map[string]bool{}
		for _, text := range repeated.Of(ctx, option) {
			name, value, _ := strings.Cut(text, "/")
			switch {
			case value == "":
				return cli.Usagef("--%s %s: name the group too, as in --%[1]s GROUP/%[3]s", option, text, name)
			case !slices.Contains(groups, name):
				return cli.Usagef("--%s %s: the directory has no group %q", option, text, name)
			case option == "adopt" && seen[name]:
				return cli.Usagef("group %s can adopt only one project", name)
			}
			seen[name] = true
		}
	}
	return nil
}

// overridesOf returns those of one group, and refuses one that none of the directory's groups would get.
func overridesOf(ctx *ucli.Context, name string, all []string) (apps.Overrides, error) {
	of := func(option string) (values []string) {
		for _, text := range repeated.Of(ctx, option) {
			if value, isIts := strings.CutPrefix(text, name+"/"); isIts {
				values = append(values, value)
			}
		}
		return values
	}
	overrides := appverb.Overrides(of)
	overrides.Adopt = cmp.Or(of("adopt")...)
	return overrides, checkScopes(ctx, all)
}
