package appverb

import (
	"bufio"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/pkg/app/client/apps"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/base/cli"
)

// intentOf parses a command line that has every option but those of a restart.
func intentOf(t *testing.T, verb plan.Verb, line string) (i plan.Intent) {
	c := New(&cli.Call{}, nil, apps.Words{})
	names := slices.Concat(RestoreOptions(), []string{"no-wait", "replace-files", "keep-files", "adopt", "accept-size", "change-env-file", "selector"})
	app := &ucli.App{Flags: ChangeFlags(names...), Action: func(ctx *ucli.Context) (err error) {
		i, err = c.intent(ctx, verb)
		return err
	}}
	require.NoError(t, app.Run(strings.Fields("appctl "+line)))
	i.Source = apps.Source{}
	return i
}

// An option that sets a second field would consent to more than the operator has typed.
func TestEachOptionSetsOnlyItsOwnField(t *testing.T) {
	db := []string{"db"}
	for option, set := range map[string]func(*plan.Intent){
		"":                    func(*plan.Intent) {},
		"--dry-run":           func(i *plan.Intent) { i.DryRun = true },
		"--yes":               func(i *plan.Intent) { i.Yes = true },
		"--no-wait":           func(i *plan.Intent) { i.NoWait = true },
		"--no-backup":         func(i *plan.Intent) { i.NoBackup = true },
		"--accept-size":       func(i *plan.Intent) { i.AcceptsSize = true },
		"--change-env-file":   func(i *plan.Intent) { i.ChangesEnvFile = true },
		"--empty-volumes db":  func(i *plan.Intent) { i.Overrides.EmptyVolumes = db },
		"--replace-files db":  func(i *plan.Intent) { i.Overrides.ReplaceFiles = db },
		"--keep-files db":     func(i *plan.Intent) { i.Overrides.KeepFiles = db },
		"--share-data db":     func(i *plan.Intent) { i.Overrides.ShareData = db },
		"--split-data db":     func(i *plan.Intent) { i.Overrides.SplitData = db },
		"--downgrade db":      func(i *plan.Intent) { i.Overrides.Downgrade = db },
		"--adopt old":         func(i *plan.Intent) { i.Overrides.Adopt = "old" },
		"--to n2":             func(i *plan.Intent) { i.Node = "n2" },
		"--snapshot 4f1c":     func(i *plan.Intent) { i.Restore.Snapshot = "4f1c" },
		"--from blog":         func(i *plan.Intent) { i.Restore.From = "blog" },
		"--data-only":         func(i *plan.Intent) { i.Restore.DataOnly = true },
		"--trust-snapshot":    func(i *plan.Intent) { i.Restore.TrustsSnapshot = true },
		"--accept-incomplete": func(i *plan.Intent) { i.Restore.AcceptsGaps = true },
		"--load-timeout 2h":   func(i *plan.Intent) { i.Restore.LoadTimeout = 2 * time.Hour },
		"--timeout 20m":       func(i *plan.Intent) { i.Restore.Timeout = 20 * time.Minute },
		"--undo":              func(i *plan.Intent) { i.Verb = plan.Undo },
	} {
		want := plan.Intent{Verb: plan.Restore, Application: "shop", Services: []string{}}
		set(&want)
		require.Equal(t, want, intentOf(t, plan.Restore, option+" shop"), option)
	}
}

func TestOptionsOfARolloutAreOnlyThoseThatWereGiven(t *testing.T) {
	require.Zero(t, intentOf(t, plan.Deploy, "shop").Rollout)
	given := intentOf(t, plan.Deploy, "--timeout 1m --selector role=web shop").Rollout
	require.Equal(t, time.Minute, *given.Timeout)
	require.Equal(t, "role=web", given.Selector.String())
	require.Equal(t, 3, intentOf(t, plan.Rollback, "--to 3 shop").Revision)
}

func TestOnlyYesIsAYes(t *testing.T) {
	for answer, want := range map[string]bool{"y\n": true, " Yes\n": true, "\n": false, "": false, "no\n": false, "yes, but\n": false} {
		c := New(&cli.Call{In: strings.NewReader(answer), Out: bufio.NewWriter(io.Discard), Err: io.Discard}, nil, apps.Words{})
		require.Equal(t, want, c.Ask(), "%q", answer)
	}
}

func TestAnErrorCannotControlTheTerminal(t *testing.T) {
	err := printable(fmt.Errorf("heading:\n  \x1b[2Jcause: %w", io.EOF))
	require.EqualError(t, err, "heading:\n   [2Jcause: EOF")
	require.ErrorIs(t, err, io.EOF)
}
