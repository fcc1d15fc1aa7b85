package appctl

import (
	"errors"
	"os"
	"slices"
	"testing"

	"github.com/creack/pty"
	"github.com/stretchr/testify/require"
	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/pkg/app/client/appstatus"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// Package apps has the table of what each intent needs consent for. This file has the way from the command line to there.

// A consentReader returns what a verb makes of --yes and --dry-run.
type consentReader func(*verbs, *ucli.Context) (yes, isDryRun bool, err error)

func TestEveryVerbThatChangesSomethingPassesItsConsentOn(t *testing.T) {
	// The verbs about data read their options as Stop does, but then need credentials.
	ofIntent := func(a *verbs, ctx *ucli.Context) (bool, bool, error) {
		i, err := a.Intent(ctx, plan.Stop)
		return i.Yes, i.DryRun, err
	}
	ofProxy := func(_ *verbs, ctx *ucli.Context) (bool, bool, error) {
		i, err := proxyIntent(ctx)
		return i.Yes, i.DryRun, err
	}
	ofBackups := func(a *verbs, ctx *ucli.Context) (bool, bool, error) {
		i := a.backupsIntent(ctx)
		return i.Yes, i.DryRun, nil
	}
	changing := map[string]consentReader{
		"deploy": ofIntent, "rollback": ofIntent, "stop": ofIntent, "start": ofIntent, "restart": ofIntent, "scale": ofIntent, "rm": ofIntent,
		"rename": ofIntent, "run-job": ofIntent, "move": ofIntent, "backup": ofIntent, "restore": ofIntent, "https": ofProxy, "backups": ofBackups,
	}
	withoutPlan := []string{"ls", "status", "logs", "history", "snapshots", "exec", "run", "cp", "forward", "export", "open"}
	for _, command := range newVerbs(&cli.Call{}, nil).app().Commands {
		if slices.Contains(withoutPlan, command.Name) {
			isConsent := func(f ucli.Flag) bool { return f.Names()[0] == "yes" || f.Names()[0] == "dry-run" }
			require.False(t, slices.ContainsFunc(command.Flags, isConsent), command.Name)
			continue
		}
		if command.Name == "leftovers" || command.Name == "salvage" { // see the next test, and TestALeftoverGoesIntoAVolume
			continue
		}
		require.Contains(t, changing, command.Name, "list the verb here, and in everyConsent of package apps")
		for _, option := range []string{"", "--yes", "--dry-run"} {
			withOptions(t, command.Name, option+" shop", func(a *verbs, ctx *ucli.Context) {
				yes, isDryRun, err := changing[command.Name](a, ctx)
				require.NoError(t, err, command.Name)
				require.Equal(t, option == "--yes", yes, command.Name)
				require.Equal(t, option == "--dry-run", isDryRun, command.Name)
			})
		}
	}
}

// terminalWith returns a terminal on which a person has typed a line.
func terminalWith(t *testing.T, line string) *os.File {
	keyboard, terminal, err := pty.Open()
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, errors.Join(keyboard.Close(), terminal.Close())) })
	_, err = keyboard.WriteString(line + "\n")
	require.NoError(t, err)
	return terminal
}

func TestLeftoversAreDeletedOnlyWithConsent(t *testing.T) {
	const needsYes = "nothing was changed, because this deletes that data for good; if that is what you want, add --yes"
	for _, c := range []struct {
		options, answer string // a script has no answer
		deleted         int
		failure         string
	}{
		{options: ""},
		{options: "--yes"},
		{options: "--yes --copies"},
		{options: "", answer: "y"},
		{options: "--delete", failure: needsYes},
		{options: "--delete --yes", deleted: 1},
		{options: "--delete --yes --copies", deleted: 2},
		{options: "--delete --dry-run"},
		{options: "--delete --dry-run --yes"},
		{options: "--delete --dry-run", answer: "y"},
		{options: "--delete", answer: "y", deleted: 1},
		{options: "--delete", answer: "n", failure: "nothing was changed"},
		{options: "--delete --yes", answer: "n", deleted: 1},
	} {
		withOptions(t, "leftovers", c.options, func(a *verbs, ctx *ucli.Context) {
			if c.answer != "" {
				a.In = terminalWith(t, c.answer)
			}
			found := []appstatus.Data{{}, {Stored: project.Stored{Displaced: true}}, {Stored: project.Stored{External: true}}}
			doomed, err := a.chooseDoomed(ctx, found)
			require.Len(t, doomed, c.deleted, "%+v", c)
			if c.failure == "" {
				require.NoError(t, err, "%+v", c)
			} else {
				require.EqualError(t, err, c.failure, "%+v", c)
			}
		})
	}
}
