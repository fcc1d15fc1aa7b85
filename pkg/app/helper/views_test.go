//go:build full

package helper_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// A gate holds up each `restic backup` of the application shop after the pause, until the test lets it pass.
type gate struct {
	*node
	dir string
}

func (v *vault) newGatedLab() gate {
	const wrapper = `#!/bin/sh
if [ $1 = backup ] && [ -e /repository/gated ]; then
	: >/repository/waiting
	while [ -e /repository/waiting ]; do sleep 0.1; done
	if [ -e /repository/untied ]; then export TMPDIR=/tmp; fi
	real "$@"
	code=$?
	echo "restic has exited with $code" >/repository/ended
	exit $code
fi
exec real "$@"
`
	require.NoError(v.t, os.WriteFile(v.dir+"/restic", []byte(wrapper), 0o755))
	n := newLab(v.t, "role=shop").first
	n.pushPrograms("restic:1", "cp "+v.restic+" bin/real; cp "+v.dir+"/restic bin", "", "/usr/bin/env")
	return gate{n, v.dir + "/shop"}
}

// pass runs a script while restic waits.
func (g gate) pass(script string) {
	g.t.Helper()
	g.await("waiting", "ls "+g.dir)
	g.sh(script + "; rm " + g.dir + "/waiting")
}

// backUp runs one script in each attempt, and returns the output.
func (g gate) backUp(scripts ...string) string {
	g.t.Helper()
	g.sh(": >" + g.dir + "/gated; (appctl backup -p shop && echo exit 0 || echo exit 1) >output 2>&1 &")
	for _, script := range scripts {
		g.pass(script)
	}
	g.await("exit ", "cat output")
	return g.sh("rm " + g.dir + "/gated; cat output")
}

func (g gate) saved(name string) string {
	g.t.Helper()
	return g.sh("appctl cp -p shop --snapshot latest web:" + name + " saved >/dev/null 2>&1; cksum <saved; rm saved")
}

// ext4 mounts a file system of its own. It must come before the lab.
func (v *vault) ext4(size string) string {
	dir := v.dir + "/disk"
	out, err := exec.Command("sh", "-ec", "mkdir $0; truncate -s $1 $0.img; mkfs.ext4 -q -m 0 $0.img; mount -o loop $0.img $0; mkdir $0/media", dir, size).CombinedOutput()
	require.NoError(v.t, err, string(out))
	v.t.Cleanup(func() { require.NoError(v.t, unix.Unmount(dir, unix.MNT_DETACH)) })
	return dir + "/media"
}

// holderOf returns the process that has a directory of the test open.
func holderOf(t *testing.T, dir string) int {
	t.Helper()
	links, _ := filepath.Glob("/proc/[0-9]*/fd/*") // the pattern is valid
	at := slices.IndexFunc(links, func(link string) bool {
		target, _ := os.Readlink(link) // it may have been closed
		return target == dir
	})
	require.NotEqual(t, -1, at)
	pid, err := strconv.Atoi(strings.Split(links[at], "/")[2])
	require.NoError(t, err)
	return pid
}

func TestDataThatFillsItsDiskIsSavedAsOfOneInstant(t *testing.T) {
	t.Parallel()
	v := newVault(t)
	media := v.ext4("200m")
	g := v.newGatedLab()
	g.shrinkSystemDisk()
	g.says(g.deploy("shop", "services: {web: {<<: *app, volumes: ['"+media+":/media']}}"))
	g.sh("cd " + media + "; for f in a b c; do yes $f | head -c 50000000 >$f; done; echo first >note")
	sum := func(name string) string { return g.sh("cksum <" + media + "/" + name) }
	require.NotContains(t, g.says(v.setting(), "backed up web"), "copying all")
	require.Equal(t, sum("a"), g.saved("/media/a"))

	t.Log("a file that has not changed is not read, and a small change is copied")
	g.sh("echo second >" + media + "/note")
	a, note := sum("a"), sum("note")
	output := g.backUp("cd " + media + "; echo more >>a; echo third >note")
	require.Contains(t, output, "exit 0")
	require.NotContains(t, output, "trying again")
	require.Equal(t, []string{a, note}, []string{g.saved("/media/a"), g.saved("/media/note")})

	t.Log("a large file is read in place, and its change costs an attempt")
	change := "echo more >>" + media + "/a"
	g.contains("backup", g.backUp(change, ":"), []string{`trying again, because a file has changed before restic has read it: "/media/a"`, "exit 0"})
	require.Equal(t, sum("a"), g.saved("/media/a"))
	require.Len(t, g.snapshotsOfAll(), 3)

	t.Log("the attempts end")
	a = sum("a")
	g.sh(change)
	g.contains("backup", g.backUp(change, change, change, change), []string{"files that keep changing", `"live: true"`, "exit 1"})
	require.Equal(t, a, g.saved("/media/a"))

	orphan := func(end string) (added int) {
		before, _ := filepath.Glob(g.dir + "/snapshots/*") // the pattern is valid
		g.sh(": >" + g.dir + "/gated; : >" + g.dir + "/ended")
		g.inBackground("appctl backup -p shop")
		g.await("waiting", "ls "+g.dir)
		noded := g.Pid("noded")
		require.NoError(t, unix.Kill(noded, unix.SIGSTOP)) // it would stop restic
		require.NoError(t, unix.Kill(holderOf(t, media), unix.SIGKILL))
		g.pass("rm " + g.dir + "/gated")
		g.await(end, "cat "+g.dir+"/ended")
		require.NoError(t, unix.Kill(noded, unix.SIGCONT))
		g.await("[0]", "echo [$(grep -c "+g.Root.Path("/")+".*fuse.corebox /proc/mounts)]")
		after, _ := filepath.Glob(g.dir + "/snapshots/*") // likewise
		return len(after) - len(before)
	}
	t.Log("restic saves nothing after the helper has died")
	require.Zero(t, orphan("exited with 1"))

	t.Log("a snapshot that lacks files does not count, although nobody has marked it")
	g.sh(": >" + g.dir + "/untied")
	require.Equal(t, 1, orphan("exited with 3"))
	require.Equal(t, a, g.saved("/media/a"))
	g.says("appctl backup -p shop 2>&1")
	require.Equal(t, sum("a"), g.saved("/media/a"))
	require.Equal(t, 2, strings.Count(g.sh("appctl snapshots -p shop web"), "state=incomplete"))
}
