package checkout

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/git/remote"
	"github.com/corebox-os/corebox/pkg/testbed/gittest"
)

// changesOf returns a line for each change.
func changesOf(t *testing.T, r remote.Repository, head, since string) (lines []string) {
	t.Helper()
	reply := Serve(t.Context(), remote.Request{Repository: r, Head: head, Since: since, Dir: t.TempDir()})
	require.Empty(t, reply.Failure)
	for _, change := range reply.Changes {
		lines = append(lines, fmt.Sprint(change.Commit.Subject, " ", change.Commit.Author, " ", change.Paths))
	}
	return lines
}

func TestChangesSayWhoHasChangedWhichFiles(t *testing.T) {
	git := gittest.New(t)
	git.Write("shop/compose.yaml", "1")
	git.Write("old", "1")
	git.Commit("root")
	git.Git("branch", "side")
	git.Write("base.bu", "1")
	since := git.Commit("since")
	git.Git("checkout", "-q", "side")
	git.Write("shop/compose.yaml", "2")
	git.Commit("side", "--author", "Bob <bob@example.com>")
	git.Git("checkout", "-q", "-b", "abandoned", since)
	abandoned := git.Commit("abandoned")
	git.Git("checkout", "-q", "main")
	git.Git("merge", "-q", "--no-commit", "side")
	git.Write("in-merge", "1")
	merge := git.Commit("merge")
	git.Git("rm", "-q", "old")
	git.Write("old/now/directory", "1")
	head := git.Commit("head", "--author", "Eve <eve@example.com>")
	want := []string{"head eve@example.com [old old/now/directory]", "merge ann@example.com [in-merge]", "side bob@example.com [shop/compose.yaml]"}

	r := overHTTPS(t, git.Handler(token))
	require.Equal(t, want, changesOf(t, overSSH(t, git), head, since))
	git.Git("config", "uploadpack.allowFilter", "true")
	require.Equal(t, want, changesOf(t, r, head, since))
	require.Equal(t, want, changesOf(t, r, head, abandoned))
	require.Equal(t, want[:1], changesOf(t, r, head, merge))
	require.Equal(t, want[:1], changesOf(t, r, head, strings.Repeat("1", 40)))
	require.Empty(t, changesOf(t, r, head, head))

	var posts atomic.Int64
	backend := git.Handler(token)
	tiring := overHTTPS(t, http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		if request.Method == http.MethodPost && posts.Add(1) > 1 {
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		backend.ServeHTTP(w, request)
	}))
	require.Empty(t, changesOf(t, tiring, head, since))
}

func TestChangesAreTheNewestOfALongHistory(t *testing.T) {
	git := gittest.New(t)
	var script strings.Builder
	for i := range remote.MaxChanges + 5 {
		fmt.Fprintf(&script, "commit refs/heads/main\ncommitter Ann <ann> %d +0000\ndata <<.\n%d\n.\nM 644 inline f%[2]d\ndata 0\n", 1000-i, i)
	}
	git.GitWith(script.String(), "fast-import", "--quiet")
	lines := changesOf(t, overHTTPS(t, git.Handler(token)), git.Git("rev-parse", "main"), git.Git("rev-parse", "main~103"))
	require.Len(t, lines, remote.MaxChanges)
	require.Equal(t, "104 ann [f104]", lines[0])
	require.Equal(t, "5 ann [f5]", lines[len(lines)-1])
}
