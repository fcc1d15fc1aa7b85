package writers

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

func TestWhoseAProcessIs(t *testing.T) {
	id := strings.Repeat("ab", 32)
	for name, c := range map[string]struct {
		cgroups, cmdline string
		want             identity
	}{
		"a container":       {"0::/boxd/docker-" + id + ".scope/init\n", "sh\x00", identity{container: id}},
		"a cron job":        {"0::/system.slice/cron.service\n", "cp\x00a\x00b\x00", identity{kind: Others}},
		"it has exited":     {"0::/system.slice/cron.service\n", "", identity{kind: Others}},
		"the node's helper": {"0::/system.slice/run-1.scope\n", "box\x00group\x00compose\x00try\x00", identity{kind: Application}},
		"it is gone":        {"", "", identity{kind: Unknown}},
	} {
		require.Equal(t, c.want, identityOf(c.cgroups, c.cmdline), name)
	}
}

// observe serves some paths in this process.
func observe(t *testing.T, root string, paths ...string) Observer {
	need.Root(t)
	o := Observer{Local: projectdir.Local{Root: root, Group: "shop"}}
	ready, ended := make(chan struct{}), make(chan error, 1)
	go func() { ended <- o.Serve(paths, func(string) Set { return Others }, func() { close(ready) }) }()
	select {
	case <-ready:
	case err := <-ended:
		require.NoError(t, err)
	}
	t.Cleanup(func() {
		require.NoError(t, o.Stop())
		require.NoError(t, <-ended)
		_, err := o.Log()
		require.Error(t, err)
	})
	return o
}

func TestWritersAreObserved(t *testing.T) {
	dir, err := filepath.EvalSymlinks(t.TempDir())
	require.NoError(t, err)
	// The shell with these arguments passes for the node's helper. It writes by itself.
	asApplication := func(script string) {
		require.NoError(t, os.WriteFile(dir+"/group", []byte(script+"; sleep 0.2"), 0o600))
		command := exec.Command("sh", "group", "compose", "try")
		command.Dir = dir
		require.NoError(t, command.Run())
	}
	asOther := func(script string) {
		command := exec.Command("sh", "-ec", script+"; sleep 0.2")
		command.Dir = dir
		require.NoError(t, command.Run())
	}
	asOther("mkdir -p data/a/b; echo >data/a/b/feed; echo >single")
	o := observe(t, dir, dir+"/data", dir+"/single")
	asOther("echo >data/early")
	require.NoError(t, o.Reset())

	asApplication("echo >data/db; echo >data/both; echo >single; echo >beside")
	asOther("echo >>data/both; echo >>data/a/b/feed; mkdir data/new")
	asApplication("echo >data/new/own")
	require.NoError(t, os.Rename(dir+"/data/a", dir+"/data/moved"))
	asApplication("echo >data/moved/b/own")

	log, err := o.Log()
	require.NoError(t, err)
	for name, want := range map[string]Set{
		"data/db": Application, "data/both": Application | Others, "data/new/own": Application, "data/moved/b/own": Application,
		"data/moved/b/feed": Others, "single": Application, "data/early": Unknown, "beside": Unknown,
	} {
		require.Equal(t, want, log.Of(filepath.Join(dir, name), true), name)
	}
	require.Equal(t, Others, log[dir+"/data/a/b/feed"].Content)
}

func TestAWriterThatExitsAtOnceIsKnown(t *testing.T) {
	need.Root(t)
	dir, err := filepath.EvalSymlinks(t.TempDir())
	require.NoError(t, err)
	w, err := startWatch(dir, func(string) Set { return Others })
	require.NoError(t, err)
	defer w.close()
	w.reading.Lock() // as if the node were busy
	err = exec.Command("sh", "-c", `echo >"$0"/file`, dir).Run()
	w.reading.Unlock()
	require.NoError(t, err)
	log := Log{}
	require.NoError(t, w.addTo(log))
	require.Equal(t, Others, log.Of(dir+"/file", true))
}

func FuzzParseEvents(f *testing.F) {
	f.Add(make([]byte, 64))
	f.Fuzz(func(t *testing.T, buffer []byte) {
		events, _ := parseEvents(buffer)
		require.LessOrEqual(t, len(events), len(buffer))
	})
}
