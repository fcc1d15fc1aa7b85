//go:build full

package checkout

import (
	"crypto/rand"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/git/remote"
	"github.com/corebox-os/corebox/pkg/testbed/gittest"
)

func TestLimits(t *testing.T) {
	g := tree{gittest.New(t)}
	g.Git("config", "core.compression", "1")
	r := overHTTPS(t, g.Handler(token))
	refused := func(want error, entries ...string) {
		t.Helper()
		g.commit(entries...)
		reply, _ := fetch(t, r)
		require.Equal(t, want.Error(), reply.Failure)
		require.True(t, reply.IsInvalid)
	}
	copies := func(count int, entry string) (entries []string) {
		for i := range count {
			entries = append(entries, fmt.Sprint(entry, i))
		}
		return entries
	}
	zeros := strings.Repeat("\x00", maxBytes/4)
	refused(errUnpacked, copies(5, "100644 blob "+g.blob(zeros)+"\tsame")...)
	submodules := copies(150, "160000 commit "+strings.Repeat("1", 40)+"\tlib")
	refused(errTooMany, copies(150, g.dir("dir", submodules...))...)

	var similar []string // the pack has them as deltas
	for i := range 4 {
		similar = append(similar, fmt.Sprint("100644 blob ", g.blob(fmt.Sprint(zeros, i)), "\tsimilar", i))
	}
	g.commit(similar...)
	pack, err := r.Snapshot(t.Context(), g.Git("rev-parse", "HEAD"))
	require.NoError(t, err)
	require.ErrorIs(t, checkSize(pack), errUnpacked)

	g.Git("config", "core.compression", "0")
	noise := make([]byte, remote.MaxDownload+1)
	_, _ = rand.Read(noise) // it never fails
	refused(remote.ErrTooLarge, "100644 blob "+g.blob(string(noise))+"\tnoise")
}

func TestScreenshotsDoNotCountTowardsTheLimits(t *testing.T) {
	git := gittest.New(t)
	git.Git("config", "core.compression", "0")
	git.Git("config", "uploadpack.allowFilter", "true")
	noise := make([]byte, remote.MaxDownload+1)
	_, _ = rand.Read(noise) // it never fails
	git.Write("docs/screenshot.png", string(noise))
	r := overHTTPS(t, git.Handler(token))
	for mount, want := range map[string]string{"./site": "", "${SITE}": "", "./docs": remote.ErrTooLarge.Error()} {
		git.Write("compose.yaml", "services: {web: {volumes: ['"+mount+":/srv']}}")
		git.Commit(mount)
		reply, _ := fetch(t, r)
		require.Equal(t, want, reply.Failure, mount)
	}
}
