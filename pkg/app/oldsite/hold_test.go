package oldsite

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// fakeDocker has a file in its directory for each container that runs, and logs each stop and start.
const fakeDocker = `#!/bin/sh
cd "${0%/*}/running"
verb=$1
shift
case $verb in
stop) echo "stop $1" >>../log; [ "$1" != stuck ] || { echo it is stuck >&2; exit 1; }; rm "$1" ;;
start) for id do [ -e "$id" ] || { echo "start $id" >>../log; touch "$id"; }; done ;;
ps) ls ;;
container) shift 3; for id do [ -e "$id" ] || echo "/$id"; done ;;
esac
`

type fakeHost struct {
	t   *testing.T
	dir string
}

func newHold(t *testing.T, ids ...string) (*Hold, fakeHost) {
	t.Parallel()
	host := fakeHost{t, t.TempDir()}
	require.NoError(t, os.Mkdir(host.dir+"/running", 0o700))
	// Another process writes them, because a file that this one has open for writing cannot be run by its other children.
	const install = `printf %s "$1" >"$0/docker"; echo '#!/bin/sh' >"$0/sleep"; chmod +x "$0/docker" "$0/sleep"`
	require.NoError(t, exec.CommandContext(t.Context(), "sh", "-c", install, host.dir, fakeDocker).Run())
	login := func(ctx context.Context, words ...string) *exec.Cmd {
		cmd := exec.CommandContext(ctx, words[0], words[1:]...)
		cmd.Env = []string{"PATH=" + host.dir + ":/usr/bin:/bin"}
		return cmd
	}
	h := &Hold{site: &Site{Login: login, Host: "old", Project: "blog"}}
	for _, id := range ids {
		h.stopped = append(h.stopped, Container{ID: id, Name: id})
		host.start(id)
	}
	return h, host
}

func (h fakeHost) start(id string) {
	require.NoError(h.t, os.WriteFile(filepath.Join(h.dir, "running", id), nil, 0o600))
}

func (h fakeHost) log() string {
	text, err := os.ReadFile(h.dir + "/log")
	require.NoError(h.t, err)
	return strings.Join(strings.Fields(string(text)), " ")
}

func TestAKeptProjectStaysStoppedUntilItIsReleased(t *testing.T) {
	h, host := newHold(t, "db", "web")
	require.NoError(t, h.Stop(t.Context()))
	require.NoError(t, h.Check())
	require.NoError(t, h.Keep())
	require.Equal(t, "stop web stop db", host.log())
	require.NoError(t, h.Release(t.Context()))
	require.Equal(t, "stop web stop db start db start web", host.log())
}

func TestTheOldHostStartsTheProjectWhenTheConnectionEnds(t *testing.T) {
	h, host := newHold(t, "db", "web")
	require.NoError(t, h.Stop(t.Context()))
	require.NoError(t, h.script.Wait())
	require.Equal(t, "stop web stop db start db start web", host.log())
	require.ErrorContains(t, h.Keep(), "has not stayed stopped")
}

func TestTheOldHostStartsTheProjectWhenTheWorkstationIsSilent(t *testing.T) {
	h, host := newHold(t, "db")
	script, err := Start(h.site.Login.script(t.Context(), holdScript, "blog", "1", "db"))
	require.NoError(t, err)
	require.NoError(t, script.expect("stopped"))
	require.ErrorContains(t, script.expect("stopped"), "has ended early")
	require.Equal(t, "stop db start db", host.log())
}

func TestAProjectThatSomethingHasStartedIsNotKept(t *testing.T) {
	h, host := newHold(t, "db", "web")
	require.NoError(t, h.Stop(t.Context()))
	host.start("db")
	require.ErrorContains(t, h.Keep(), "db runs, although the project was stopped")
	require.NoError(t, h.Release(t.Context()))
	require.Equal(t, "stop web stop db start web", host.log())
}

func TestAStopThatFailsIsTakenBack(t *testing.T) {
	h, host := newHold(t, "stuck", "web")
	require.ErrorContains(t, h.Stop(t.Context()), "it is stuck")
	require.Equal(t, "stop web stop stuck start web", host.log())
}
