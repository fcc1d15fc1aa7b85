//go:build full

package application

import (
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// TestRecoveryCosts loses the only node, and restores its cluster on one that is installed already.
func TestRecoveryCosts(t *testing.T) {
	l := newLibrary(t)
	l.plain("restic backup " + l.volume)
	l.appctl(l.dir, "backup")
	peer := l.timePlainRestore()
	l.schedule(rarely) // which returns when the cluster is saved

	l.n.CutPower()
	l.plain("rm -r " + l.volume)
	l.useSSH()
	installation := l.timeInstallation()
	l.n = l.addServer()
	var answer time.Duration
	ours := measure(l.Lab, l.n, func(*meter) { answer = l.untilAnswer(func() { l.succeed(l.restoreCommand(l.n.Address)...) }) })
	require.Equal(t, strconv.Itoa(*backupFiles), l.plain("find "+l.n.Dir+libraryVolume+"/[0-9]* -type f | wc -l"))
	l.report(fmt.Sprint("a recovery, until the site answers after ", answer), fmt.Sprint("without an installation of ", installation),
		ratio(answer-installation, peer, "restic restore and a start", 1.5), ours.String())
}

// timeInstallation returns what the same command takes without --restore, in which it starts a cluster and adds a context.
func (l *library) timeInstallation() time.Duration {
	n := l.addServer()
	defer n.CutPower()
	return measure(l.Lab, n, func(*meter) { l.succeed("install", "--yes", "--new-cluster", "--name", "spare", "root@"+n.Address) }).took
}
