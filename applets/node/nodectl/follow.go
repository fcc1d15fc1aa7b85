package nodectl

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	ucli "github.com/urfave/cli/v2"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/events"
	"github.com/corebox-os/corebox/pkg/cluster/mirror"
	"github.com/corebox-os/corebox/pkg/control/following"
	"github.com/corebox-os/corebox/pkg/git/remote"
	"github.com/corebox-os/corebox/pkg/model/gitsource"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

var errNotFollowing = errors.New("the cluster follows no repository; 'nodectl follow URL' starts that")

func (g groupVerbs) followCommand() *ucli.Command {
	return &ucli.Command{
		Name: "follow", Usage: "Have the cluster apply each commit of a Git repository; without options, show how far it is", ArgsUsage: "[URL]",
		Description: "nodectl follow https://git.example.com/ops/fleet.git --path production --secret git-token\nnodectl follow",
		Flags: []ucli.Flag{
			&ucli.StringFlag{Name: "branch", Usage: "follow the branch `NAME`", DefaultText: "the repository's default branch"},
			&ucli.StringFlag{Name: "path", Usage: "apply the directory `DIR` of the repository", DefaultText: "its top"},
			&ucli.DurationFlag{Name: "interval", Usage: "look for a new commit after each `DURATION`", DefaultText: "1m"},
			&ucli.StringFlag{Name: "secret", Usage: "log in with the token or private SSH key in the cluster's secret `NAME`; off removes it"},
			&ucli.StringFlag{Name: "ca", Usage: "for HTTPS, trust only the CAs in `FILE`; off goes back to the public ones"},
			&ucli.StringFlag{Name: "known-hosts", Usage: "for SSH, take the server's host keys from `FILE`"},
			&ucli.StringFlag{Name: "signers", Usage: "apply only commits that a public SSH or OpenPGP key in `FILE` has signed; off ends that"},
			&ucli.StringFlag{Name: "sops-key", Usage: "decrypt the files of SOPS with the age keys in the cluster's secret `NAME`; off removes it"},
			&ucli.StringFlag{Name: "approve", Usage: "consent to the risks of a group that were shown with this `CODE`; commas separate several"},
			&ucli.BoolFlag{Name: "retry", Usage: "apply the newest commit again, also what has failed, and repair drift"},
			&ucli.BoolFlag{Name: "pause", Usage: "take no commit until --resume; the settings stay"},
			&ucli.BoolFlag{Name: "resume", Usage: "end a pause"},
			&ucli.BoolFlag{Name: "off", Usage: "stop following; the groups stay as they are"},
			&ucli.BoolFlag{Name: "yes", Aliases: []string{"y"}, Usage: "do not ask before following a repository; a commit's risks still need --approve"},
			&ucli.BoolFlag{Name: "no-wait", Usage: "return when the store has the change"},
			ctl.FormatFlag(), ctl.CredentialsFlag(), ctl.TimeoutFlag(time.Minute),
		},
		Action: ctl.Counted(0, 1, g.follow),
	}
}

// followModes returns the ways in which a command line would change the following.
func followModes(ctx *ucli.Context) (modes []string) {
	if ctx.NArg() > 0 || slices.ContainsFunc([]string{"branch", "path", "interval", "secret", "ca", "known-hosts", "signers", "sops-key"}, ctx.IsSet) {
		modes = append(modes, "the settings")
	}
	if ctx.IsSet("approve") {
		modes = append(modes, "--approve")
	}
	for _, option := range []string{"retry", "pause", "resume", "off"} {
		if ctx.Bool(option) {
			modes = append(modes, "--"+option)
		}
	}
	return modes
}

func (g groupVerbs) follow(ctx *ucli.Context) error {
	modes := followModes(ctx)
	if len(modes) > 1 {
		return cli.Usagef("%s and %s need a command each", modes[0], modes[1])
	}
	if ctx.NArg() > 0 {
		if _, err := gitsource.ParseURL(ctx.Args().First()); err != nil {
			return cli.Usagef("%w", err)
		}
	}
	return ctl.WithStore(ctx, func(store *clientv3.Client) error {
		s, err := following.Read(ctx.Context, store)
		switch {
		case err != nil:
		case len(modes) == 0:
			err = g.showFollowing(ctx, store, s)
		case s.Settings.URL == "" && ctx.NArg() == 0:
			err = errNotFollowing
		case ctx.Bool("off"):
			err = g.endFollowing(ctx, store, s)
		default:
			err = g.changeFollowing(ctx, store, s)
		}
		return ctl.ExplainStore(ctx, err)
	})
}

func (g groupVerbs) endFollowing(ctx *ucli.Context, store *clientv3.Client, s following.Snapshot) error {
	effects, err := s.End(events.With(ctx.Context, events.Event{Target: "repository"}), store)
	if err != nil {
		return err
	}
	g.Sayf("the cluster no longer follows %s; %s", s.Settings.URL, strings.TrimSuffix("its groups stay as they are; "+effects, "; "))
	return nil
}

func (g groupVerbs) changeFollowing(ctx *ucli.Context, store *clientv3.Client, s following.Snapshot) (err error) {
	next, detail := s.Settings, ""
	var approved []string
	switch {
	case s.Settings.IsPaused && (ctx.IsSet("approve") || ctx.Bool("retry")):
		return errors.New("following is paused; run 'nodectl follow --resume' first")
	case ctx.IsSet("approve"):
		if err := s.ReadDetails(ctx.Context, store); err != nil {
			return err
		}
		next, approved, err = s.Approve(ctx.String("approve"), s.Dossiers)
		detail = "approve " + strings.Join(approved, ", ") + " as of commit " + s.State.Attempt.Commit.Short()
	case ctx.Bool("retry"):
		next = next.Requesting()
	case ctx.Bool("pause"):
		next.IsPaused, detail = true, "pause"
	case ctx.Bool("resume"):
		next.IsPaused, detail = false, "resume"
	default:
		next, err = g.confirmedSettings(ctx, store, s.Settings)
		detail = next.Source()
	}
	if err != nil {
		return err
	}
	next.Version = s.Settings.Version + 1
	isAboutCommit := ctx.NArg() > 0 || next.Source() != s.Settings.Source() || ctx.Bool("retry") || ctx.IsSet("sops-key") && next.SOPSKey != ""
	event := events.Event{Target: "repository", Detail: detail}
	if ctx.Bool("no-wait") {
		return s.SetSettings(events.With(ctx.Context, event), store, next)
	}
	event.Result = events.Started // if the command fails, package ctl records that
	if err := s.SetSettings(events.With(ctx.Context, event), store, next); err != nil {
		return err
	}
	s, err = awaitFollowing(ctx.Context, store, ctx.Duration("timeout"))
	if err != nil {
		return err
	}
	if err := g.showFollowing(ctx, store, s); err != nil {
		return err
	}
	if err := followingFailure(s.Record, isAboutCommit, approved); err != nil {
		return err
	}
	if s.IsActive() && s.State.Attempt.Outcome == gitsource.Applying { // the commit's own event has the outcome
		return nil
	}
	event.Result = events.OK
	return events.Record(ctx.Context, store, event)
}

func (g groupVerbs) confirmedSettings(ctx *ucli.Context, store *clientv3.Client, now gitsource.Settings) (gitsource.Settings, error) {
	next, err := followSettings(ctx, now)
	if err != nil {
		return next, err
	}
	credential, err := following.Credential(ctx.Context, store, next)
	if err != nil {
		return next, err
	}
	if err := (remote.Repository{Settings: next, Credential: credential}).CheckCredential(); err != nil {
		return next, err
	}
	if _, err := catalog.ReadSOPSKeys(ctx.Context, store, next.SOPSKey); err != nil {
		return next, err
	}
	if next.Source() == now.Source() || ctx.Bool("yes") || !g.IsInteractive() {
		return next, nil
	}
	who := "can push to"
	if next.Signers.Count() > 0 {
		who = "can sign a commit for"
	}
	g.Sayf("Whoever %s %s gets root on all nodes.", who, next.Source())
	if !g.Ask() {
		return next, plan.ErrDeclined
	}
	return next, nil
}

// awaitFollowing returns when a replica has polled with the present settings and the commit has an outcome, or after some patience.
func awaitFollowing(ctx context.Context, store *clientv3.Client, patience time.Duration) (following.Snapshot, error) {
	patient, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for {
		s, err := following.Read(ctx, store)
		hasOutcome := s.State.Unreadable != "" || s.State.Attempt.Outcome != gitsource.Applying
		if err != nil || !s.IsActive() || s.IsPolled() && hasOutcome || patient.Err() != nil {
			return s, err
		}
		_ = mirror.Await(patient, store, s.Revision, layout.FollowState, layout.FollowSettings) // the next read reports a lost store
	}
}

// followingFailure judges a change. Once a commit runs, a later one's fault does not count against settings such as the interval.
// A consent is judged only by the groups that it was for.
func followingFailure(r gitsource.Record, isAboutCommit bool, approved []string) error {
	outcome := r.State.Attempt.Outcome
	isHeldUp := func(group string) bool {
		result, exists := r.State.Results[group]
		return exists && result.Outcome != gitsource.Applied && result.Outcome != gitsource.Applying
	}
	held := lists.Filter(slices.Sorted(maps.Keys(r.State.Results)), isHeldUp)
	isRead := slices.ContainsFunc(slices.Collect(maps.Values(r.State.Results)), func(g gitsource.Result) bool { return g.Seen == r.State.Attempt.Cause })
	switch {
	case !r.IsActive():
		return nil
	case !r.IsPolled(), outcome == gitsource.Applying && r.State.Unreadable == "" && isAboutCommit && !isRead:
		return errors.New("the change is stored, but no replica has read the repository yet; 'nodectl follow' shows how it goes on")
	case r.State.Unreadable != "":
		return fmt.Errorf("cannot read the repository: %s; the cluster keeps trying until 'nodectl follow --off'", r.State.Unreadable)
	case outcome == gitsource.Applied, outcome == gitsource.Applying && len(held) == 0:
		return nil
	case len(approved) > 0 && r.State.Attempt.Reason == "":
		if group, isHeld := lists.Find(approved, isHeldUp); isHeld {
			return fmt.Errorf("the consent is stored, but group %s is not applied", group)
		}
	case isAboutCommit, r.State.Applied.ID == "", len(approved) > 0:
		what := "commit " + r.State.Attempt.Commit.Short() + " is not applied"
		if r.State.Attempt.Reason == "" {
			what += " to " + ctl.SomeNames(held)
		}
		return fmt.Errorf("%s; the cluster keeps following the repository until 'nodectl follow --off'", what)
	}
	return nil
}
