package apps

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A consentCase is a command, and the consent that it needs.
type consentCase struct {
	verb     plan.Verb // empty for a command that has no Intent
	needsYes string    // the risk for which a script is refused without --yes, if any
	asks     bool      // a person at a terminal is asked
	// try reports whether the command has gone on.
	try func(client *Client, yes, isDryRun bool) (bool, error)
}

// everyConsent has each command that deletes or replaces something, and one for each other verb.
func (c *cluster) everyConsent() map[string]consentCase {
	of := func(cmd command, asks bool, needsYes string) consentCase {
		return consentCase{cmd.Verb, needsYes, asks, c.proposing(cmd)}
	}
	rename, removeGroup := yes(plan.Intent{Verb: plan.Rename, NewName: "store"}), yes(plan.Intent{Verb: plan.Remove})
	rename.file, rename.isNodectl, removeGroup.isNodectl = deploySite("1").file, true, true
	upgrade, convert := deploySite("1"), deploySite("1")
	upgrade.file.DB, convert.file.DB, convert.Database = "2", "2", "db"
	unsaved := upgrade
	unsaved.NoBackup = true
	unsavedGroup, restoreGroup := unsaved, yes(plan.Intent{Verb: plan.Restore})
	unsavedGroup.isNodectl, restoreGroup.isNodectl = true, true
	moveProxy := command{Intent: plan.Intent{Verb: plan.SetProxy, Application: project.ProxyGroup, Proxy: plan.ProxyOptions{Node: "n2"}}}
	keeping := func(repository, daily string) *Destination {
		return &Destination{Repository: repository, Password: "a long password", Keep: map[string]string{"daily": daily}}
	}
	return map[string]consentCase{
		"deploy of a client":                    of(deploySite("2"), true, ""),
		"deploy of an image on data":            of(upgrade, true, ""),
		"the same with --no-backup":             of(unsaved, true, "cannot be undone"),
		"deploy --upgrade-database":             of(convert, true, "upgrade the database"),
		"deploy without the domain":             of(deploy(func(*file) {}), true, "a.test"),
		"rollback":                              of(yes(plan.Intent{Verb: plan.Rollback, Revision: 1}), true, "a.test"),
		"restore":                               of(yes(plan.Intent{Verb: plan.Restore}), true, "replaces"),
		"restore --undo":                        of(yes(plan.Intent{Verb: plan.Undo}), true, "replaces"),
		"rm":                                    of(yes(plan.Intent{Verb: plan.Remove}), true, "removes"),
		"move":                                  of(yes(plan.Intent{Verb: plan.Move, Node: "n2"}), true, ""),
		"stop":                                  of(yes(plan.Intent{Verb: plan.Stop}), false, ""),
		"scale":                                 of(yes(plan.Intent{Verb: plan.Scale, Replicas: map[string]int{"web": 0}}), false, ""),
		"start":                                 of(yes(plan.Intent{Verb: plan.Start}), false, ""),
		"restart":                               of(yes(plan.Intent{Verb: plan.Restart}), false, ""),
		"backup":                                of(yes(plan.Intent{Verb: plan.BackUp}), false, ""),
		"https --node":                          of(moveProxy, true, "can interrupt a.test"),
		"run-job":                               of(yes(plan.Intent{Verb: plan.RunJob, Services: []string{"cron"}}), false, ""),
		"nodectl group rename":                  of(rename, false, ""),
		"nodectl group delete":                  of(removeGroup, true, "removes"),
		"nodectl group set of an image on data": of(unsavedGroup, true, "cannot be undone"),
		"nodectl group restore":                 of(restoreGroup, true, "replaces"),
		"nodectl secret set":                    of(yes(plan.Intent{Verb: plan.Rotate, Secret: "token"}), false, ""),
		"nodectl remove":                        of(yes(plan.Intent{Verb: plan.RemoveNode, Node: "n1"}), true, ""),
		"backups --off":                         {needsYes: "ends the cluster's backups", asks: true, try: c.settingBackups(nil)},
		"backups elsewhere":                     {needsYes: "leaves the earlier snapshots behind", asks: true, try: c.settingBackups(keeping("s3:other", "7"))},
		"backups with a shorter retention":      {needsYes: "keeps fewer snapshots", asks: true, try: c.settingBackups(keeping("s3:all", "6"))},
		"backups with the same retention":       {asks: true, try: c.settingBackups(keeping("s3:all", "7"))},
		"backups with a longer retention":       {asks: true, try: c.settingBackups(keeping("s3:all", "8"))},
	}
}

// proposing takes no step, so that all cases can have the same cluster. Run takes none without isConsented.
func (c *cluster) proposing(cmd command) func(*Client, bool, bool) (bool, error) {
	if cmd.file != nil {
		cmd.Source = Source{Files: []string{filepath.Join(c.t.TempDir(), "compose.yaml")}, Log: io.Discard}
		require.NoError(c.t, os.WriteFile(cmd.Source.Files[0], encode(source{File: *cmd.file}), 0o600))
	}
	return func(client *Client, yes, isDryRun bool) (hasGoneOn bool, err error) {
		cmd.Yes, cmd.DryRun, client.Words.OfNodectl = yes, isDryRun, cmd.isNodectl
		if cmd.Verb == plan.Rotate || cmd.Verb == plan.RemoveNode {
			errActed := errors.New("it has acted")
			err = client.Around(c.t.Context(), cmd.Intent, func() error { return errActed })
			if errors.Is(err, errActed) {
				return true, nil
			}
			return false, err
		}
		change, err := client.Propose(c.t.Context(), cmd.Intent)
		return change != nil && change.isConsented, err
	}
}

// settingBackups begins with a setting that keeps 7 daily snapshots in s3:all.
func (c *cluster) settingBackups(to *Destination) func(*Client, bool, bool) (bool, error) {
	return func(client *Client, yes, isDryRun bool) (bool, error) {
		before := project.ClusterBackup{Backup: project.Backup{Repository: "s3:all", Keep: map[string]int{"daily": 7}, Image: new(image("restic", "1"))}, Password: "secret"}
		c.put(layout.Backups, encode(before.Public()))
		c.put(layout.BackupsAccess, encode(before))
		_, err := client.SetBackups(c.t.Context(), BackupsIntent{To: to, Log: io.Discard, Show: func(Backups) error { return nil }, Yes: yes, DryRun: isDryRun})
		after, unread := keyspace.Key[[]byte](layout.BackupsAccess).Get(c.t.Context(), c.store)
		require.NoError(c.t, unread)
		return string(after) != string(encode(before)), err
	}
}

func TestEveryVerbWithAndWithoutItsConsent(t *testing.T) {
	c := newSite(t)
	c.succeed(yes(plan.Intent{Verb: plan.BackUp}))
	c.succeed(yes(plan.Intent{Verb: plan.Restore}))
	// Apply and Relabel have their own tests. Nobody types the others.
	listed := []plan.Verb{plan.Apply, plan.Relabel, plan.AutoUpdate, plan.MovedIn, plan.Resettle}
	for name, want := range c.everyConsent() {
		listed = append(listed, want.verb)
		t.Run(name, func(t *testing.T) { c.checkConsent(t, want) })
	}
	require.Subset(t, listed, declaredVerbs(t), "everyConsent lacks a verb")
}

func (c *cluster) checkConsent(t *testing.T, want consentCase) {
	for _, way := range []struct {
		answer        string // of a person; a script has none
		yes, isDryRun bool
	}{{}, {yes: true}, {yes: true, isDryRun: true}, {answer: "no"}, {answer: "yes"}, {answer: "no", yes: true}, {answer: "yes", isDryRun: true}} {
		wasAsked, quiet := false, func(string) {}
		client := &Client{Store: c.store, Access: c.access, Nodes: c, Say: quiet, Warn: quiet, Table: func(*Change) error { return nil }}
		if way.answer != "" {
			client.Ask = func() bool {
				wasAsked = true
				return way.answer == "yes"
			}
		}
		hasGoneOn, err := want.try(client, way.yes, way.isDryRun)
		lacksYes := !way.yes && !way.isDryRun
		require.Equal(t, lacksYes && way.answer != "" && want.asks, wasAsked, "%+v: %v", way, err)
		switch {
		case lacksYes && way.answer == "" && want.needsYes != "":
			require.ErrorContains(t, err, want.needsYes)
			require.ErrorContains(t, err, "add --yes")
		case wasAsked && way.answer == "no":
			require.EqualError(t, err, "nothing was changed")
		default:
			require.NoError(t, err, "%+v", way)
		}
		require.Equal(t, err == nil && !way.isDryRun, hasGoneOn, "%+v", way)
	}
}

// declaredVerbs reads the constants of package plan.
func declaredVerbs(t *testing.T) (all []plan.Verb) {
	_, dir, _ := strings.Cut(reflect.TypeFor[plan.Verb]().PkgPath(), "/pkg/app/client/")
	names, err := filepath.Glob(filepath.Join("..", dir, "*.go"))
	require.NoError(t, err)
	for _, name := range names {
		text, err := os.ReadFile(name)
		require.NoError(t, err)
		for _, match := range regexp.MustCompile(`\w +Verb += "(.+?)"`).FindAllSubmatch(text, -1) {
			all = append(all, plan.Verb(match[1]))
		}
	}
	require.Contains(t, all, plan.Deploy)
	return all
}
