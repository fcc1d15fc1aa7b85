//go:build !client

package gitsync

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/git/remote"
	"github.com/corebox-os/corebox/pkg/model/gitsource"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestOnlyTheSecretsWithVariablesCount(t *testing.T) {
	a := gitsource.Attempt{Variables: map[string]string{"shop.env": "1", "shop.db.env": ""}}
	require.False(t, hasNewVariables(a, map[string]string{"shop.env": "1", "shop.crt": "1"}))
	require.True(t, hasNewVariables(a, map[string]string{"shop.env": "1", "shop.db.env": "1"}))
	require.True(t, hasNewVariables(a, map[string]string{"shop.env": "2"}))
	require.True(t, hasNewVariables(a, nil))
}

func TestWhatAnAttemptMayDoToAGroup(t *testing.T) {
	const commit, person, robot = "commit 1111111", "bob", project.AutoUpdateAuthor
	const applied, failed, delayed = gitsource.Applied, gitsource.Failed, gitsource.Delayed
	now := gitsource.Cause{Head: "new"}
	for name, test := range map[string]struct {
		outcome         gitsource.Outcome
		content         string   // that the group had; it now has "a"
		before, since   []string // the authors of its revisions after the first, before and since the attempt began
		isSeen, isAsked bool
		want            catalog.Treatment
	}{
		"a group that was deployed by hand keeps its images": {want: catalog.Restore},
		"a changed group takes its tags":                     {outcome: applied, content: "b", want: catalog.Roll},
		"an unchanged group takes none":                      {outcome: applied, content: "a", before: []string{robot}, want: catalog.Restore},
		"not on request either":                              {outcome: applied, content: "a", isAsked: true, want: catalog.Retry},
		"a commit replaces an earlier stop":                  {outcome: applied, content: "a", before: []string{person}, want: catalog.Restore},
		"a retry does not":                                   {outcome: applied, content: "a", before: []string{person}, isSeen: true, want: catalog.Leave},
		"nor does a late first try undo a later stop":        {outcome: applied, content: "a", since: []string{person}, want: catalog.Leave},
		"a pending group keeps a later stop":                 {outcome: delayed, content: "a", since: []string{person, robot}, isSeen: true, want: catalog.Compare},
		"a changed secret keeps it too":                      {outcome: applied, content: "b", since: []string{person}, isSeen: true, want: catalog.Compare},
		"a changed secret is deployed":                       {outcome: applied, content: "b", isSeen: true, want: catalog.Roll},
		"failed content stays":                               {outcome: failed, content: "a", before: []string{commit}, want: catalog.Leave},
		"until somebody asks":                                {outcome: failed, content: "a", before: []string{commit}, isAsked: true, want: catalog.Roll},
		"which counts once":                                  {outcome: failed, content: "a", since: []string{commit}, isAsked: true, isSeen: true, want: catalog.Leave},
		"or it changes":                                      {outcome: failed, content: "b", before: []string{commit}, want: catalog.Roll},
		"a person may have deployed it":                      {outcome: failed, content: "a", before: []string{commit, person}, want: catalog.Compare},
		"it stays failed after a recovery":                   {outcome: failed, since: []string{person}, isSeen: true, want: catalog.Leave},
		"a pending group is tried":                           {outcome: delayed, content: "a", isSeen: true, want: catalog.Roll},
		"a stored revision is only followed":                 {outcome: gitsource.Applying, content: "a", before: []string{commit}, want: catalog.Await},
		"a rollback during its rollout outlasts a commit":    {outcome: gitsource.Applying, content: "a", before: []string{commit, person}, want: catalog.Compare},
	} {
		h := history{last: gitsource.Result{Outcome: test.outcome, Before: 1}, before: 1 + len(test.before), applied: "first"}
		h.dossier = gitsource.Dossier{Content: test.content, WasApplied: test.outcome == applied}
		h.group.Revisions = []rollout.Revision{{Number: 1, Author: commit, Digest: "first"}}
		for at, author := range append(test.before, test.since...) {
			h.group.Revisions = append(h.group.Revisions, rollout.Revision{Number: at + 2, Author: author, Digest: author})
		}
		if test.isSeen {
			h.last.Seen = now
		}
		assert.Equal(t, test.want, h.treatment(gitsource.Attempt{Cause: now, IsAsked: test.isAsked}, "a"), name)
	}
}

func TestAGroupHasTheAuthorsOfItsFiles(t *testing.T) {
	by := func(author string, paths ...string) remote.Change {
		return remote.Change{Commit: gitsource.Commit{Author: author}, Paths: paths}
	}
	changes := []remote.Change{by("dave", "README.md", "shop2/a"), by("bob", "users.bu", "web/motd"), by("eve", "users.bu", "shop/compose.yaml"), by("bob", "users.bu")}
	for file, want := range map[string]string{"users.bu": "bob, eve", "shop": "eve", "web/config.bu": "bob", "other.bu": "dave, bob, eve"} {
		require.Equal(t, want, authorsOf(file, changes), file)
	}
}
