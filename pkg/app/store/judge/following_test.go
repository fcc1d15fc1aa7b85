package judge

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/gitsource"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestWhatFollowingReports(t *testing.T) {
	r := gitsource.Record{Settings: gitsource.Settings{URL: "https://h/a"}, Leader: "n1"}
	r.State = gitsource.State{Applied: gitsource.Commit{ID: "1111111111"}, Groups: map[string]string{"web": "applied"}}
	groups := []rollout.Status{{Name: "web"}, {Name: "other"}}
	groups[0].Target, groups[1].Target = rollout.Revision{Digest: "applied"}, rollout.Revision{Digest: "own", Author: "bob"}
	lines := func() (all []string) {
		for _, f := range Following(r, groups) {
			all = append(all, f.Line())
		}
		return all
	}
	require.Empty(t, lines())
	groups[0].Target = rollout.Revision{Digest: "new image", Author: project.AutoUpdateAuthor}
	require.Empty(t, lines())

	groups[0].Target.Author, r.Leader, r.State.Unreadable = "bob", "", "it is away"
	r.State.Drift = map[string][]string{"base": {"n1", "n2", "n3", "n4"}}
	r.State.Attempt = gitsource.Attempt{Commit: gitsource.Commit{ID: "2222222222"}, Outcome: gitsource.Invalid, Reason: "it is not signed"}
	r.State.Results = map[string]gitsource.Result{"db": {Commit: r.State.Attempt.Commit, Outcome: gitsource.Invalid, File: "fleet/db.bu", Line: 7}}
	const repair = " commit 1111111; the next commit repairs that, and so does 'nodectl follow --retry'"
	require.Equal(t, []string{
		"cluster: git replica: no replica follows the repository",
		"cluster: git repository: cannot read it: it is away",
		"cluster: git commit: 2222222 is invalid: it is not signed; see 'nodectl follow'",
		"cluster: git group db: commit 2222222 is invalid: fleet/db.bu:7; see 'nodectl follow'",
		"cluster: warning: drift base: files or units on n1, n2, n3 and 1 more differ from" + repair,
		"cluster: warning: drift web: bob has changed the group after" + repair,
	}, lines())
	r.Settings.IsPaused = true
	require.Equal(t, "cluster: warning: git pause: no commit arrives; 'nodectl follow --resume' goes on", lines()[0])
	require.Len(t, lines(), 6, "a pause resolves nothing")
	r.IsRehearsal = true
	require.Empty(t, lines())
}
