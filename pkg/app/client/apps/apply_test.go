package apps

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

const keyOfBob = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl bob@laptop"

// A directory has the texts of its files, by name.
type directory map[string]string

// butane returns a config with some options, and pairs of a path and its content.
func butane(options string, files ...string) string {
	text := "# x-corebox: {settle: 0s, " + options + "}\nvariant: fcos\nversion: 1.5.0\nstorage:\n  files:\n"
	for at := 0; at < len(files); at += 2 {
		text += fmt.Sprintf("    - {path: %s, contents: {inline: %q}}\n", files[at], files[at+1])
	}
	return text
}

type applied struct {
	ApplyResult
	err    error
	output string
}

func (a applied) outcomes() string {
	var words []string
	for _, g := range a.Groups {
		words = append(words, fmt.Sprintf("%s %d %s", g.Name, g.Revision, g.Outcome))
	}
	return strings.Join(words, ", ")
}

func (c *cluster) apply(files directory, r ApplyRequest) (a applied) {
	r.Dir = c.t.TempDir()
	for name, text := range files {
		require.NoError(c.t, os.WriteFile(filepath.Join(r.Dir, name), []byte(text), 0o600))
	}
	var printing sync.Mutex
	var log strings.Builder
	client := c.nodectl()
	say := client.Say
	client.Say = func(line string) {
		say(line)
		printing.Lock()
		defer printing.Unlock()
		a.output += line + "\n"
	}
	client.Warn, r.Log = client.Say, &log
	r.Diff = func(files FileChanges) error {
		for _, one := range files.Changes {
			client.Say(one.String())
		}
		return nil
	}
	ctx, cancel := context.WithTimeout(c.t.Context(), deadline)
	defer cancel()
	change, err := client.ProposeDirectory(ctx, r)
	result := change.result
	if err == nil {
		result, err = change.Run(ctx)
	}
	return applied{result, err, a.output + log.String()}
}

func (c *cluster) mustApply(files directory, r ApplyRequest, outcomes string) applied {
	c.t.Helper()
	a := c.apply(files, r)
	require.NoError(c.t, a.err, a.output)
	require.Equal(c.t, outcomes, a.outcomes(), a.output)
	return a
}

func (c *cluster) nodectl() *Client {
	client := c.newClient()
	client.Words.OfNodectl = true
	return client
}

func (c *cluster) statusOf(group string) rollout.Status {
	m, err := records.Load(c.t.Context(), c.store, false)
	require.NoError(c.t, err)
	return m.State().Status(group)
}

func (c *cluster) operate(group string, act func(catalog.Writer, context.Context, *catalog.Catalog, string) error) {
	groups, err := catalog.Open(c.t.Context(), c.store, nil)
	require.NoError(c.t, err)
	require.NoError(c.t, act(catalog.Writer{Store: c.store}, c.t.Context(), groups, group))
}

func (c *cluster) awaitSoak(group string, revision int) {
	ctx, soaks := context.WithTimeout(c.t.Context(), deadline)
	defer soaks()
	s, _ := records.Wait(ctx, c.store, group, revision, func(s rollout.Status) { // which the soak cancels
		if s.Batch.Soaks {
			soaks()
		}
	}, func(error) {})
	require.True(c.t, s.Batch.Soaks)
}

func TestADirectoryChangesWhatItsGroupsShare(t *testing.T) {
	c := newCluster(t)
	sharing := func(text string) directory {
		return directory{"a.bu": butane("", "/etc/shared", text), "b.bu": butane("", "/etc/shared", text, "/etc/b", "b")}
	}
	c.mustApply(sharing("one"), ApplyRequest{}, "a 1 rolled out, b 1 rolled out")
	a := c.mustApply(sharing("two"), ApplyRequest{}, "a 2 rolled out, b 2 rolled out")
	require.Contains(t, a.output, "a: changes together with b")

	broken := sharing("three")
	broken["b.bu"] += "# breaks n2\n"
	a = c.apply(broken, ApplyRequest{})
	require.Equal(t, "a 3 failed, b 3 failed", a.outcomes())
	require.Equal(t, 2, c.statusOf("a").Goal().Number)

	moved := directory{"a.bu": butane("", "/etc/shared", "two", "/etc/b", "b"), "b.bu": butane("", "/etc/other", "")}
	a = c.mustApply(moved, ApplyRequest{DryRun: true}, "a 4 planned, b 4 planned")
	require.Contains(t, a.output, "changes together")
	require.NotContains(t, a.output, "/etc/b", "it stays on the nodes")
	require.Contains(t, a.output, "create /etc/other")
	c.mustApply(moved, ApplyRequest{}, "a 4 rolled out, b 4 rolled out")

	renamed := directory{"a.bu": moved["a.bu"], "c.bu": butane("", "/etc/other", "edited")}
	require.ErrorContains(t, c.apply(renamed, ApplyRequest{}).err, "conflicts with revision 4 of group b")
	c.mustApply(renamed, ApplyRequest{Prune: true}, "c 1 rolled out, b 5 deleted, a 4 unchanged")

	renamed["c.bu"] = butane("", "/etc/shared", "other")
	require.ErrorContains(t, c.apply(renamed, ApplyRequest{}).err, "group c: it conflicts with group a")
}

func TestTheSummaryHasLoginsPortsAndServices(t *testing.T) {
	c := newCluster(t)
	plain := directory{"base.bu": butane("", "/etc/corebox/firewall.d/base.conf", "allow tcp 22")}
	full := directory{"base.bu": plain["base.bu"], "a-web.bu": butane("", "/etc/corebox/firewall.d/web.conf", "allow tcp 80") + `
passwd: {users: [{name: bob, groups: [sudo], ssh_authorized_keys: ["` + keyOfBob + `"]}]}
systemd: {units: [{name: web.service, enabled: true, contents: "[Service]\nExecStart=/opt/web\n[Install]\nWantedBy=multi-user.target"}]}
`}
	a := c.mustApply(full, ApplyRequest{}, "a-web 1 rolled out, base 1 rolled out")
	require.Regexp(t, `^\+ login bob \(admin\): SHA256:\S+ \(bob@laptop\) on n1, n2`, a.output)
	require.Contains(t, a.output, "+ firewall: allow tcp 80 on n1")
	require.Contains(t, a.output, "+ service web.service on n1")
	require.Contains(t, a.output, "a-web: changes together with base", "or its firewall would close SSH")
	require.NotContains(t, a.output, "close SSH")
	require.NotContains(t, a.output, "create /etc")

	a = c.mustApply(plain, ApplyRequest{Prune: true}, "a-web 2 deleted, base 1 unchanged")
	require.Regexp(t, `^- login bob .*\n- firewall: allow tcp 80 on .*\n- service web.service on `, a.output)
	require.Contains(t, c.apply(directory{"base.bu": full["a-web.bu"]}, ApplyRequest{DryRun: true}).output, "close SSH")
}

func TestARefusalHasItsFileAndLine(t *testing.T) {
	c := newCluster(t)
	for line, text := range map[int]string{6: butane("", "relative", ""), 1: butane("paralel: 2", "/etc/b", "")} {
		var refusal *ConfigError
		require.ErrorAs(t, c.apply(directory{"a.bu": butane("", "/etc/a", ""), "b.bu": text}, ApplyRequest{}).err, &refusal)
		require.Equal(t, fmt.Sprint("b.bu:", line), fmt.Sprint(refusal.File, ":", refusal.Line))
	}
	require.Empty(t, c.histories())
}

// at is the request for a commit of a history without branches.
func at(commit int) ApplyRequest {
	return ApplyRequest{Prune: true, Commit: Commit{ID: strconv.Itoa(commit)}, Ancestry: func(_ context.Context, applied string) (plan.Ancestry, error) {
		if applied > strconv.Itoa(commit) {
			return plan.Descendant, nil
		}
		return plan.Ancestor, nil
	}}
}

func TestAnOlderCommitCannotAddAGroupThatTheClusterHasNeverHad(t *testing.T) {
	c := newCluster(t)
	base := butane("", "/etc/a", "1")
	c.mustApply(directory{"a.bu": base}, at(2), "a 1 rolled out")
	withBob := directory{"a.bu": base, "bob.bu": butane("", "/etc/bob", "1")}
	require.ErrorContains(t, c.apply(withBob, at(1)).err, "goes back from commit 2 to the earlier commit 1")
	c.mustApply(withBob, at(3), "bob 1 rolled out, a 1 unchanged")
}

func TestACheckoutThatGitCannotReadNeedsConsent(t *testing.T) {
	c := newCluster(t)
	text := func(content string) directory { return directory{"a.bu": butane("", "/etc/a", content)} }
	c.mustApply(text("0"), ApplyRequest{HidesCommit: true}, "a 1 rolled out")
	c.mustApply(text("2"), at(2), "a 2 rolled out")
	c.mustApply(text("2"), ApplyRequest{HidesCommit: true}, "a 2 unchanged")
	require.ErrorContains(t, c.apply(text("1"), ApplyRequest{HidesCommit: true}).err, "replaces commit 2")
}

func TestADirectoryWithoutACommitNeedsConsentToReplaceOne(t *testing.T) {
	c := newCluster(t)
	text := func(content string) directory { return directory{"a.bu": butane("", "/etc/a", content)} }
	c.mustApply(text("2"), at(2), "a 1 rolled out")
	c.mustApply(text("2"), ApplyRequest{}, "a 1 unchanged")
	require.ErrorContains(t, c.apply(text("1"), ApplyRequest{}).err, "replaces commit 2 by a directory that has no commit")
	c.mustApply(text("1"), ApplyRequest{Yes: true}, "a 2 rolled out")
	c.mustApply(text("0"), ApplyRequest{}, "a 3 rolled out")
	require.ErrorContains(t, c.apply(text("1"), at(1)).err, "goes back from commit 2")
	c.mustApply(text("3"), at(3), "a 4 rolled out")
	require.ErrorContains(t, c.apply(text("1"), ApplyRequest{}).err, "replaces commit 3")
}

func TestADamagedRecordHoldsUpNoOtherGroup(t *testing.T) {
	c := newCluster(t)
	a := butane("", "/etc/a", "1")
	c.mustApply(directory{"a.bu": a, "b.bu": butane("", "/etc/b", "1")}, at(1), "a 1 rolled out, b 1 rolled out")
	c.put(string(keys.Applied("b")), []byte("{"))
	c.mustApply(directory{"a.bu": a}, at(2), "a 1 unchanged")
}

func TestAHoldByHandOutlastsTheSameHoldInAFile(t *testing.T) {
	c := newCluster(t)
	web := func(options string) directory { return directory{"web.bu": butane(options, "/etc/web", "1")} }
	c.mustApply(web(""), ApplyRequest{}, "web 1 rolled out")
	c.succeed(command{Intent: plan.Intent{Verb: plan.Deploy, Application: "web", Rollout: project.Options{Hold: &[]string{"n1"}}}, isNodectl: true})
	for _, options := range []string{"hold: n1", `hold: "n1,n2"`, ""} {
		require.NoError(t, c.apply(web(options), ApplyRequest{}).err)
	}
	require.Equal(t, []string{"n1"}, c.history("web").Latest().Strategy.Hold)
}

func TestAnOlderCommitNeedsConsent(t *testing.T) {
	c := newCluster(t)
	first, second := directory{"a.bu": butane("", "/etc/a", "1"), "b.bu": butane("", "/etc/b", "1")}, directory{"a.bu": butane("", "/etc/a", "1")}
	c.mustApply(first, at(1), "a 1 rolled out, b 1 rolled out")
	c.mustApply(second, at(3), "b 2 deleted, a 1 unchanged")
	c.mustApply(second, at(2), "a 1 unchanged")

	var missing *ConsentError
	require.ErrorAs(t, c.apply(directory{"a.bu": butane("", "/etc/a", "2")}, at(2)).err, &missing, "the group has kept commit 3")
	require.ErrorAs(t, c.apply(first, at(1)).err, &missing)
	require.ErrorContains(t, missing, "goes back from commit 3 to the earlier commit 1; if that is what you want, add --yes")
	require.Equal(t, "b.bu", missing.Missing[0].File)
	agreed := at(1)
	agreed.Yes = true
	c.mustApply(first, agreed, "b 3 rolled out, a 1 unchanged")

	history, err := c.nodectl().History(t.Context(), "b")
	require.NoError(t, err)
	require.Equal(t, "1 3 1", fmt.Sprint(history[0].Commit, history[1].Commit, history[2].Commit))
}

func TestPruneDeletesOnlyWhatADirectoryHasHadAndAsksForAnApplication(t *testing.T) {
	c := newCluster(t)
	c.succeed(deploy(func(*file) {}))
	base := directory{"base.bu": butane("", "/etc/a", "1")}
	a := c.mustApply(base, ApplyRequest{Prune: true, Yes: true}, "base 1 rolled out")
	require.Contains(t, a.output, "not deleted, because they are not from a directory: shop")

	both := directory{"base.bu": base["base.bu"], "shop.yaml": `{"services": {}, "File": {"Web": "1"}}`}
	a = c.apply(both, ApplyRequest{})
	require.ErrorContains(t, a.err, "would spread")
	both["blog.yaml"] = both["shop.yaml"]
	delete(both, "shop.yaml")
	c.mustApply(both, ApplyRequest{}, "blog 1 rolled out, base 1 unchanged")

	edited := directory{"base.bu": butane("", "/etc/a", "2")}
	require.ErrorContains(t, c.apply(edited, ApplyRequest{Prune: true}).err, "removes the application blog")
	require.Equal(t, 1, c.history("base").Latest().Number, "nothing changes without every consent")
	c.mustApply(edited, ApplyRequest{Prune: true, Yes: true}, "base 2 rolled out, blog 2 deleted")

	anew := deploy(func(f *file) { f.DB = "" })
	anew.Application = "blog"
	c.succeed(anew)
	c.mustApply(edited, ApplyRequest{Prune: true, Yes: true}, "base 2 unchanged")
}

func TestPausesAndHoldsStayAndOptionsAreNoRevision(t *testing.T) {
	c := newCluster(t)
	for _, name := range nodeNames {
		c.put(layout.Live+name, encode(registry.Status{Compose: project.OwnAbility}))
	}
	web := func(options, text string) directory { return directory{"web.bu": butane(options, "/etc/web", text)} }
	c.mustApply(web("hold: n1", "1"), ApplyRequest{}, "web 1 rolled out")
	c.succeed(command{Intent: plan.Intent{Verb: plan.Deploy, Application: "web", Rollout: project.Options{Hold: &[]string{"n1", "n2"}}}, isNodectl: true})
	a := c.mustApply(web("parallel: 2", "1"), ApplyRequest{}, "web 1 rolled out")
	require.Contains(t, a.output, "web: held back: n2\nweb: no longer held back: n1\n")
	require.Equal(t, "2 at a time; holds back n2", c.statusOf("web").Target.Strategy.String())
	require.Equal(t, rollout.Current, c.statusOf("web").Members[0].Standing)
	c.succeed(command{Intent: plan.Intent{Verb: plan.Deploy, Application: "web", Rollout: project.Options{Hold: &[]string{}}}, isNodectl: true})

	const soak = "canary: 1, soak: 1h"
	c.mustApply(web(soak, "2"), ApplyRequest{NoWait: true}, "web 2 stored")
	c.awaitSoak("web", 2)
	c.operate("web", catalog.Writer.Pause)
	a = c.mustApply(web(soak, "2"), ApplyRequest{DryRun: true}, "web 2 unchanged")
	require.True(t, a.Differs)
	require.Contains(t, a.output, "paused")

	next := web(soak, "3")
	next["x.bu"] = butane("", "/etc/x", "")
	c.mustApply(next, ApplyRequest{}, "web 3 paused, x 1 rolled out")
	require.Empty(t, c.statusOf("web").With(rollout.Current))
	c.operate("web", catalog.Writer.Resume)
	c.awaitSoak("web", 3)
	c.operate("web", catalog.Writer.Promote)
	c.mustApply(next, ApplyRequest{}, "web 3 unchanged, x 1 unchanged")
	require.Equal(t, rollout.Done, c.statusOf("web").Phase)

	c.mustApply(web(soak, "4"), ApplyRequest{NoWait: true}, "web 4 stored, x 1 extra")
	c.operate("web", catalog.Writer.Pause)
	c.succeed(command{Intent: plan.Intent{Verb: plan.Rollback, Application: "web", Revision: 1}, isNodectl: true})
	require.True(t, c.statusOf("web").HasPause)
}

func TestAGroupWithoutANodeHoldsUpNoOther(t *testing.T) {
	c := newCluster(t)
	files := directory{"gpu.bu": butane("selector: role=gpu", "/etc/gpu", ""), "web.bu": butane("", "/etc/web", "")}
	c.mustApply(files, ApplyRequest{}, "gpu 1 waiting, web 1 rolled out")
	c.mustApply(files, ApplyRequest{}, "gpu 1 waiting, web 1 unchanged")
	require.False(t, c.mustApply(files, ApplyRequest{DryRun: true}, "gpu 1 unchanged, web 1 unchanged").Differs)
}

func TestASiteMovesBetweenApplications(t *testing.T) {
	c := newCluster(t)
	const plain, site = `{"services": {}, "File": {"Web": "1"}}`, `{"services": {}, "File": {"Web": "1", "Domain": "a.test"}}`
	c.mustApply(directory{"a.yaml": plain, "b.yaml": site}, ApplyRequest{}, "a 1 rolled out, b 1 rolled out")
	require.ErrorContains(t, c.apply(directory{"a.yaml": site, "b.yaml": site}, ApplyRequest{}).err, "has the name a.test too")
	c.mustApply(directory{"a.yaml": site, "b.yaml": plain}, ApplyRequest{Yes: true}, "b 2 rolled out, a 2 rolled out")
}

func TestLabelsThatTakeTheLastNodeNeedConsent(t *testing.T) {
	c := newCluster(t)
	node := func(name, role string) registry.Node {
		return registry.Node{Name: name, MachineID: name, Replica: true, Labels: registry.Labels{"role": role}}
	}
	c.mustApply(directory{"db.bu": butane(`selector: "role!=web"`, "/etc/db", "")}, ApplyRequest{}, "db 1 rolled out")
	var all []registry.Node
	for _, name := range nodeNames {
		all = append(all, node(name, "web"))
	}
	require.NoError(t, c.nodectl().ProposeLabels(t.Context(), plan.Intent{}, all[1:]))
	require.ErrorContains(t, c.nodectl().ProposeLabels(t.Context(), plan.Intent{}, all), "takes the last node from group db")
	require.NoError(t, c.nodectl().ProposeLabels(t.Context(), plan.Intent{Yes: true}, all))

	c.dataNode = "n1"
	shop := deploy(func(*file) {})
	shop.isNodectl, shop.Rollout.Selector = true, new(c.history("db").Latest().Selector)
	c.succeed(shop)
	require.ErrorContains(t, c.nodectl().ProposeLabels(t.Context(), plan.Intent{}, []registry.Node{node("n1", "web")}), "stops db")
}

func TestANodeThatIsHeldBackShowsItsRevision(t *testing.T) {
	c := newCluster(t)
	for at, options := range []string{"", "hold: n1", "hold: n1", "hold: n1"} {
		c.mustApply(directory{"web.bu": butane(options, "/etc/web", strconv.Itoa(at))}, ApplyRequest{}, fmt.Sprintf("web %d rolled out", at+1))
	}
	require.Equal(t, 1, c.statusOf("web").Members[0].Revision)
}

func TestADirectoryReadsTheSameHoweverItWasSaved(t *testing.T) {
	c := newCluster(t)
	plain := butane(`selector: "corebox.io/name!=n1", hold: n2`, "/etc/web", "1")
	c.mustApply(directory{"web.bu": plain}, ApplyRequest{}, "web 1 rolled out")
	windows := strings.ReplaceAll(plain, "\n", "\r\n")
	wide := "\xff\xfe" + strings.Join(strings.Split(windows, ""), "\x00") + "\x00"
	for _, text := range []string{windows, "\ufeff" + plain, "\ufeff" + windows, wide} {
		c.mustApply(directory{"web.bu": text}, ApplyRequest{}, "web 1 unchanged")
	}
}

func TestASlipDeletesNoGroup(t *testing.T) {
	c := newCluster(t)
	a, b := butane("", "/etc/a", "1"), butane("", "/etc/b", "1")
	c.mustApply(directory{"a.bu": a, "b.bu": b}, at(1), "a 1 rolled out, b 1 rolled out")
	for _, slip := range []directory{
		{}, {"README.md": ""}, {"a.bu": a, "b.bu.off": b}, {"a.bu": a, "b.BU": b}, {"a.bu": a, "B.bu": b},
		{"a.bu": a, "b.bu": ""}, {"a.bu": a, "b.yaml": "# nothing\n"}, {"a.bu": a, "b.bu": "<<<<<<< HEAD\n" + b},
	} {
		assert.ErrorAs(t, c.apply(slip, at(2)).err, new(*ConfigError), slip)
	}
	require.Equal(t, 1, c.history("b").Latest().Number)
}

func TestAHoldThatComesDuringAnApplyIsNotLost(t *testing.T) {
	c := newCluster(t)
	for _, name := range nodeNames {
		c.put(layout.Live+name, encode(registry.Status{Compose: project.OwnAbility}))
	}
	c.mustApply(directory{"web.bu": butane("", "/etc/web", "1")}, ApplyRequest{}, "web 1 rolled out")
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "web.bu"), []byte(butane("", "/etc/web", "2")), 0o600))
	change, err := c.nodectl().ProposeDirectory(t.Context(), ApplyRequest{Dir: dir, Log: io.Discard})
	require.NoError(t, err)
	c.succeed(command{Intent: plan.Intent{Verb: plan.Deploy, Application: "web", Rollout: project.Options{Hold: &[]string{"n1"}}}, isNodectl: true})
	_, err = change.Run(t.Context())
	require.ErrorIs(t, err, catalog.ErrStale)
	require.Equal(t, []string{"n1"}, c.history("web").Latest().Strategy.Hold)
}

func TestADirectoryPrunesOnlyItsOwnGroups(t *testing.T) {
	c := newCluster(t)
	of := func(team string) ApplyRequest { return ApplyRequest{Origin: team, Prune: true, Yes: true} }
	a, b, shared := butane("", "/etc/a", "1"), butane("", "/etc/b", "1"), butane("", "/etc/shared", "1")
	c.mustApply(directory{"a.bu": a, "shared.bu": shared}, of("red"), "a 1 rolled out, shared 1 rolled out")
	blue := c.mustApply(directory{"b.bu": b, "a.txt": ""}, of("blue"), "b 1 rolled out")
	require.Contains(t, blue.output, `not deleted, because they are from the directory "red": a`)

	blue = c.mustApply(directory{"b.bu": b, "shared.bu": butane("", "/etc/shared", "2")}, of("blue"), "shared 2 rolled out, b 1 unchanged")
	require.Contains(t, blue.output, `shared: taken over from the directory "red"`)
	c.mustApply(directory{"a.bu": a}, of("red"), "a 1 unchanged")
	c.mustApply(directory{"b.bu": b}, of("blue"), "shared 3 deleted, b 1 unchanged")

	c.mustApply(directory{"a.bu": a, "b.bu": b}, of("moved"), "a 1 unchanged, b 1 unchanged")
	c.mustApply(directory{"a.bu": a}, of("moved"), "b 2 deleted, a 1 unchanged")
}

func TestAFilesHoldReplacesOnlyThatOfAFile(t *testing.T) {
	c := newCluster(t)
	set := func(options string, flag *[]string) string {
		intent := plan.Intent{Verb: plan.Deploy, Application: "web", Rollout: project.Options{Hold: flag}}
		if options != "" {
			path := filepath.Join(t.TempDir(), "web.bu")
			require.NoError(t, os.WriteFile(path, []byte(butane(options, "/etc/web", "1")), 0o600))
			intent.Source = Source{Files: []string{path}, Log: io.Discard}
		}
		client := c.nodectl()
		change, err := client.Propose(t.Context(), intent)
		require.NoError(t, err)
		require.NoError(t, client.Run(t.Context(), change))
		return strings.Join(c.history("web").Latest().Strategy.Hold, ",")
	}
	require.Empty(t, set("parallel: 1", nil))
	require.Equal(t, "n1", set("", &[]string{"n1"}))
	require.Equal(t, "n1,n2", set("hold: n2", nil))
	require.Equal(t, "n1,n2", set("parallel: 1", nil), "an option that is left out stays")
	require.Equal(t, "n1", set(`hold: ""`, nil))
	require.Equal(t, "n1,n2", set("hold: n2", nil))
	require.Empty(t, set("", &[]string{}))
	require.Equal(t, "n2", set("", &[]string{"n2"}))
	require.Equal(t, "n2", set(`hold: ""`, nil), "the file's earlier hold of that node has ended")
	require.Equal(t, "n1,n2", set("hold: n1", nil))
	c.mustApply(directory{"a.bu": butane("", "/etc/a", "")}, ApplyRequest{Prune: true, Yes: true}, "a 1 rolled out")
}

func TestAllFaultsAreNamedAtOnceAndKeepGoingPassesThem(t *testing.T) {
	c := newCluster(t)
	files := directory{"a.bu": butane("", "relative", ""), "b.bu": butane("", "/etc/b", ""), "c.bu": butane("paralel: 2", "/etc/c", "")}
	a := c.apply(files, ApplyRequest{})
	require.Regexp(t, `(?s)group a: a.bu:6.*group c: .*c.bu:1`, a.err)
	require.Empty(t, c.histories())
	a = c.apply(files, ApplyRequest{KeepGoing: true})
	require.Error(t, a.err)
	require.Equal(t, "b 1 rolled out, a 0 refused, c 0 refused", a.outcomes())
}

func TestADirectoryWithTooManyGroupsStoresNone(t *testing.T) {
	c, files := newCluster(t), directory{}
	for at := range rollout.MaxGroups + 1 {
		files[fmt.Sprint("g", at, ".bu")] = butane("", fmt.Sprint("/etc/g", at), "")
	}
	require.ErrorContains(t, c.apply(files, ApplyRequest{KeepGoing: true}).err, "would have 257 groups, and may have 256")
	require.Empty(t, c.histories())
}

func TestARenamedApplicationDoesNotStartEmptyUnasked(t *testing.T) {
	c := newCluster(t)
	const wiki = `{"services": {}, "DataNode": "n1", "File": {"DB": "1", "Web": "1", "Volume": "data", "Repository": "s3:one", "Domain": "a.test"}}`
	c.mustApply(directory{"wiki.yaml": wiki}, ApplyRequest{Yes: true}, "wiki 1 rolled out")
	a := c.apply(directory{"handbook.yaml": wiki}, ApplyRequest{Prune: true, KeepGoing: true})
	require.Equal(t, "wiki 2 unconsented, handbook 1 unconsented", a.outcomes(), a.output)
	require.Contains(t, a.output, "risk: handbook: it starts empty, without the data of wiki")
	require.NotContains(t, a.output, "no longer be served")
}

func TestAProjectKeepsItsGroup(t *testing.T) {
	c := newCluster(t)
	named := func(name string) string { return `{"services": {}, "Name": "` + name + `", "File": {"Web": "1"}}` }
	c.mustApply(directory{"a.yaml": named("blog"), "b.yaml": named("")}, ApplyRequest{}, "b 1 rolled out, blog 1 rolled out")
	c.mustApply(directory{"a.yaml": named("other"), "b.yaml": named("third")}, ApplyRequest{Prune: true}, "b 1 unchanged, blog 1 unchanged")
	c.mustApply(directory{"moved.yaml": named("blog"), "b.yaml": named("")}, ApplyRequest{Prune: true}, "b 1 unchanged, blog 1 unchanged")
	require.ErrorContains(t, c.apply(directory{"copy.yaml": named("b"), "b.yaml": named("")}, ApplyRequest{}).err, "give one project another name")
}

func TestAFollowedDirectoryStartsNoEmptyCopyOfWhatItHasNotAppliedItself(t *testing.T) {
	c := newCluster(t)
	named := func(name string) string {
		return `{"services": {}, "Name": "` + name + `", "DataNode": "n1", "File": {"DB": "1", "Web": "1", "Volume": "data"}}`
	}
	following := func(origin string) ApplyRequest {
		return ApplyRequest{Origin: origin, Prune: true, PruneOnly: []string{}}
	}
	c.mustApply(directory{"a.yaml": named("blog")}, ApplyRequest{Origin: "git", Yes: true}, "blog 1 rolled out")
	c.mustApply(directory{"a.yaml": named("other")}, following("git"), "blog 1 unchanged")
	require.ErrorContains(t, c.apply(directory{"a.yaml": named("other")}, following("moved")).err, "starts other without the data of blog")
}
