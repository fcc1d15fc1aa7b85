package apps

import (
	"context"
	"encoding/json"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/secret"
	"github.com/corebox-os/corebox/pkg/control/following"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/gitsource"
	"github.com/corebox-os/corebox/pkg/model/layout"
	nodeplan "github.com/corebox-os/corebox/pkg/node/plan"
)

func TestARecoveryKeepsTheCommitsThePausesAndWhatIsFollowed(t *testing.T) {
	const onN2 = "selector: corebox.io/name=n2" // which the recovery leaves as it is
	lost := newCluster(t)
	lost.found()
	first := directory{"a.bu": butane(onN2, "/etc/a", "1"), "b.bu": butane(onN2, "/etc/b", "1"), "bob.bu": butane(onN2, "/etc/bob", "1")}
	second := directory{"a.bu": butane(onN2, "/etc/a", "2"), "b.bu": first["b.bu"]}
	lost.mustApply(first, at(1), "a 1 rolled out, b 1 rolled out, bob 1 rolled out")
	lost.mustApply(second, at(2), "a 2 rolled out, bob 2 deleted, b 1 unchanged")
	lost.put(layout.Pauses+"a", encode(rollout.Pause{}))
	_, err := secret.Set(t.Context(), lost.store, "b.env", time.Now(), func(s *secret.Secret) error {
		s.Value = []byte("A=1")
		return nil
	})
	require.NoError(t, err)
	lost.put(layout.FollowSettings, encode(gitsource.Settings{URL: "https://git.test/fleet"}))
	failed := gitsource.Attempt{Outcome: gitsource.Failed, Variables: map[string]string{"b.env": "of the lost cluster"}}
	lost.put(layout.FollowState, encode(gitsource.State{Groups: map[string]string{"b": ""}, Attempt: failed}))

	from, c := lost.save(), lost.heir(t)
	require.NoError(t, c.recover(from))
	now, err := following.Read(t.Context(), c.store)
	require.NoError(t, err)
	require.Equal(t, "https://git.test/fleet", now.Settings.URL)
	versions, err := following.SecretVersions(t.Context(), c.store)
	require.NoError(t, err)
	require.Equal(t, map[string]string{"b.env": versions["b.env"]}, now.State.Attempt.Variables, "or the commit that has failed is tried again")

	var missing *ConsentError
	require.ErrorAs(t, c.apply(first, at(1)).err, &missing)
	require.Equal(t, "a bob", missing.Missing[0].Group+" "+missing.Missing[1].Group)
	a := c.mustApply(directory{"a.bu": second["a.bu"]}, at(3), "b 2 deleted, a 1 unchanged")
	require.Contains(t, a.output, "b follows a Git repository, so the next commit will replace this change")
	require.NotContains(t, a.output, "a follows")
	c.mustApply(directory{"a.bu": butane(onN2, "/etc/a", "4")}, at(4), "a 2 paused")
}

func TestAFencedClientStoresNothingOnceFollowingHasChanged(t *testing.T) {
	c := newCluster(t)
	c.mustApply(directory{"a.bu": butane("", "/etc/a", "a")}, ApplyRequest{}, "a 1 rolled out")
	client, fenced := c.nodectl(), following.Settings.Fence(t.Context(), 0)
	change, err := client.Propose(fenced, plan.Intent{Verb: plan.Remove, Application: "a", Yes: true})
	require.NoError(t, err)
	require.NoError(t, following.Settings.Set(t.Context(), c.store, gitsource.Settings{URL: "https://git.test/fleet"}))
	require.ErrorIs(t, client.Run(fenced, change), keyspace.ErrFenced)
	require.Equal(t, 1, c.history("a").Latest().Number)
}

func TestOnlyAProjectHasSecretsWithVariables(t *testing.T) {
	c := newCluster(t)
	c.mustApply(directory{"web.bu": butane("", "/etc/a", "a"), "blog.yaml": `{"services": {}, "File": {"Web": "1"}}`}, ApplyRequest{}, "blog 1 rolled out, web 1 rolled out")
	groups, err := catalog.Open(t.Context(), c.store, nil)
	require.NoError(t, err)
	require.Empty(t, groups.VariablesSecrets(t.Context(), "web"))
	require.Equal(t, []string{"blog.env"}, groups.VariablesSecrets(t.Context(), "blog"))
	require.NoError(t, groups.Err())
}

func TestAGroupForAllNodesIsUnchangedAfterARecovery(t *testing.T) {
	lost := newCluster(t)
	lost.found()
	lost.setSecret("of blog")
	files := directory{"base.bu": butane("", "/etc/base", "1"), "blog.yaml": `{"services": {}, "File": {"Web": "1"}}`}
	lost.mustApply(files, at(1), "base 1 rolled out, blog 1 rolled out")
	from, c := lost.save(), lost.heir(t)
	require.NoError(t, c.recover(from))
	c.mustApply(files, at(1), "base 1 unchanged, blog 1 unchanged")
}

func blogWith(web string) directory {
	return directory{"blog.yaml": `{"services": {}, "File": {"Web": "` + web + `"}}`}
}

// followingBlog returns a cluster that follows the project blog, whose variables are in a secret.
func followingBlog(t *testing.T) *cluster {
	c := newCluster(t)
	c.mustApply(blogWith("1"), at(1), "blog 1 rolled out")
	_, err := secret.Set(t.Context(), c.store, "blog.env", time.Now(), func(s *secret.Secret) error {
		s.Value = []byte("A=1")
		return nil
	})
	require.NoError(t, err)
	c.put(layout.FollowSettings, encode(gitsource.Settings{URL: "https://git.test/fleet", Secret: "git-token", SOPSKey: "sops-key"}))
	c.put(layout.FollowState, encode(gitsource.State{Groups: map[string]string{"blog": ""}}))
	return c
}

func TestFollowingNeedsItsSecrets(t *testing.T) {
	c := followingBlog(t)
	for name, want := range map[string]int{"git-token": 1, "sops-key": 1, "blog.env": 1, "blog.key": 0, "other.env": 0} {
		client := c.nodectl()
		require.NoError(t, client.reader().NeedCatalog(t.Context()))
		client.groups().Live = nil // the model of a node names no units
		users, err := client.SecretUsers(t.Context(), name)
		require.NoError(t, err)
		require.Len(t, users, want, name)
	}
}

// propose plans a directory as an author, with nodes that respond through a transport.
func (c *cluster) propose(author string, nodes nodeapi.Transport, files directory, r ApplyRequest) (output string, err error) {
	r.Dir, r.Log = c.t.TempDir(), io.Discard
	for name, text := range files {
		require.NoError(c.t, os.WriteFile(filepath.Join(r.Dir, name), []byte(text), 0o600))
	}
	client := c.nodectl()
	client.Author, client.Nodes = author, nodes
	client.Say = func(line string) { output += line + "\n" }
	_, err = client.ProposeDirectory(c.t.Context(), r)
	return output, err
}

func TestADeployByHandNeedsConsentToIgnoreTheSecretsOfACommit(t *testing.T) {
	c := followingBlog(t)
	const refusal = "ignores the variables in the cluster's secrets (blog.env)"
	c.mustApply(blogWith("1"), at(1), "blog 1 unchanged")
	_, err := c.propose("dana", c, blogWith("2"), at(2))
	require.NoError(t, err, "apply reads them too")

	file := filepath.Join(t.TempDir(), "compose.yaml")
	require.NoError(t, os.WriteFile(file, []byte(blogWith("2")["blog.yaml"]), 0o600))
	_, err = c.nodectl().Propose(t.Context(), plan.Intent{Verb: plan.Deploy, Application: "blog", Source: Source{Files: []string{file}, Log: io.Discard}})
	require.ErrorContains(t, err, refusal)
}

// losing has each node report some losses, if it is asked about exactly some groups.
type losing struct {
	*cluster
	groups []string
	lost   nodeplan.Losses
}

func (l losing) Call(ctx context.Context, n registry.Node, r nodeapi.Request, each func(json.RawMessage) error) error {
	if !strings.HasPrefix(r.Path, "/v1/losses") {
		return l.cluster.Call(ctx, n, r, each)
	}
	var configs map[string][]byte
	if err := json.NewDecoder(r.Body).Decode(&configs); err != nil || !slices.Equal(slices.Sorted(maps.Keys(configs)), l.groups) {
		return err
	}
	return each(encode(l.lost))
}

func TestADirectoryNeedsConsentToLockTheAdministratorsOut(t *testing.T) {
	c := newCluster(t)
	c.mustApply(directory{"a.bu": butane("", "/etc/a", "1"), "gone.bu": butane("", "/etc/gone", "1")}, at(1), "a 1 rolled out, gone 1 rolled out")
	next := directory{"a.bu": butane("", "/etc/a", "2")}
	nodes := losing{cluster: c, groups: []string{"a", "gone"}}
	nodes.lost.Logins = []nodeplan.Login{{User: "core", IsAdmin: true, Kind: nodeplan.ByKey, Key: "SHA256:ann"}}
	output, err := c.propose("commit 2", nodes, next, at(2))
	require.NoError(t, err, "another administrator stays")
	require.Contains(t, output, "- login core (admin): SHA256:ann on n1, n2")

	nodes.lost.AdminKeys, nodes.lost.Sources = []string{"SHA256:ann"}, []string{"10.0.0.0/8"}
	nodes.lost.Ports, nodes.lost.SourcesLeft = []uint16{22}, []string{"10.0.0.7/32"}
	output, err = c.propose("dana", nodes, next, at(2))
	require.Contains(t, output, "this takes sshd off port 22")
	require.Contains(t, output, "this closes SSH to some or all of 10.0.0.0/8, and leaves it open to only 10.0.0.7/32")
	var missing *ConsentError
	require.ErrorAs(t, err, &missing)
	require.Len(t, missing.Missing, 6, "only both groups together do that")
	agreed := at(2)
	agreed.Yes = true
	_, err = c.propose("commit 2", nodes, next, agreed)
	require.NoError(t, err)
}

func TestARenameKeepsTheVariablesOfAFollowedProject(t *testing.T) {
	c := newCluster(t)
	c.mustApply(directory{"blog.yaml": `{"services": {}, "Token": "first", "File": {"Web": "1"}}`}, at(1), "blog 1 rolled out")
	c.put(layout.FollowState, encode(gitsource.State{Groups: map[string]string{"blog": ""}}))
	file := filepath.Join(t.TempDir(), "compose.yaml")
	require.NoError(t, os.WriteFile(file, []byte(blogWith("1")["blog.yaml"]), 0o600))
	change, err := c.nodectl().Plan(t.Context(), plan.Intent{Verb: plan.Rename, Application: "blog", NewName: "news", Source: Source{Files: []string{file}, Log: io.Discard}})
	require.NoError(t, err)
	require.Equal(t, "first", change.facts.Wanted.Services[0].Variables["TOKEN"])
}
