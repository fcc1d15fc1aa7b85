//go:build full

package application

import (
	"crypto/rand"
	"fmt"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/scripts/internal/lab"
	"github.com/corebox-os/corebox/scripts/internal/sequence"
)

// TestUpgradesUnderWriters upgrades applications of many shapes, several at a time, while clients write to them: through
// published ports, through the proxy on another node, and through a mailbox that a worker empties. Every acknowledged
// write has to be there afterwards, and none may have reached a version that was taken back. The type shelf explains the steps.
func TestUpgradesUnderWriters(t *testing.T) {
	sequence.Run(t, sequence.Size{Seeds: 1, Steps: 12}, func(t *testing.T) sequence.World {
		o := newNotesNodes(t, 2)
		home := o.Nodes[1]
		o.Host("sh", "-ec", `mkfs.ext4 -q -m 0 "$0" "$1"; mkdir -p "$2"; mount -o loop "$0" "$2"`, o.Dir+"/small.ext4", smallDiskSize, home.Dir+smallDisk)
		t.Cleanup(func() { o.Host("umount", "--lazy", home.Dir+smallDisk) })
		o.pushRestic()
		listener, err := net.Listen("tcp", lab.Gateway+":0")
		o.Check(err)
		o.Serve(listener, &restServer{})
		s := newShelf(o, home, "rest:http://"+listener.Addr().String())
		s.visitor = o.startHTTPS().Transport.(*http.Transport)
		s.checkInterval = "30s" // Docker's default, which must not delay the opening
		return s
	})
}

// TestUpgradesOfSitesThatAnswerEarlyOrElsewhere has the shapes of TestUpgradesUnderWriters that decide when a new version works.
func TestUpgradesOfSitesThatAnswerEarlyOrElsewhere(t *testing.T) {
	sequence.Replay(t, func(t *testing.T) sequence.World {
		o := newNotesNodes(t, 1)
		o.pushRestic()
		o.Check(os.Mkdir(o.Nodes[0].Dir+"/var/snapshots", 0o700))
		return newShelf(o, o.Nodes[0], "/var/snapshots")
	}, `
		a new moving logging; b new ranged stateless
		a upgrade good; b upgrade busy
		a upgrade busy; b upgrade good
		a upgrade astray; b upgrade astray
	`)
}

// composedNotes is notesProject for plain Compose.
const composedNotes = `
services:
  db: {image: "registry.test/notes:%d", restart: always, ports: ["6000:7000"], volumes: [data:/data]}
volumes: {data: }
`

// TestUpgradeCosts is the benchmark of upgrades. It judges no figure. Half of the data is one file of which each write
// changes a page, as in a database.
func TestUpgradeCosts(t *testing.T) {
	o := newNotesNodes(t, 1)
	o.pushRestic()
	o.Check(os.Mkdir(o.Nodes[0].Dir+"/var/snapshots", 0o700))
	s := newShelf(o, o.Nodes[0], "/var/snapshots")
	o.Check(s.Do("notes new checked"))
	o.Check(s.Finish())
	n := s.applications["notes"]
	n.fill(*backupMB*1e6, *backupFiles)
	n.appctl(n.dir, "backup")

	composeUp := func() {
		n.Write(n.home.Dir+"/var/plain/compose.yaml", fmt.Sprintf(composedNotes, n.pushed))
		n.home.Run("cd /var/plain && docker compose up -d")
	}
	composeUp()
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: 500 * time.Millisecond}
	n.authors.keepWriting("ours", 20*time.Millisecond, posting(client, n.url(n.appPort)))
	plain := newAuthors(t, "r")
	plain.keepWriting("peer", 20*time.Millisecond, posting(client, n.url(6000)))
	downtime := func(a *authors, name string, upgrade func()) time.Duration {
		await := func() {
			now := time.Now()
			n.Await("the clients get in", func() error { return a.haveWrittenSince(now) })
		}
		await()
		a.review()
		upgrade()
		await()
		return a.review()[name].longest
	}

	for range 3 {
		n.release("good")
		ours := downtime(n.authors, "ours", func() { n.appctl(n.dir, "deploy") })
		peer := downtime(plain, "peer", composeUp)
		const format = "RESULT a good upgrade of %d MB is down for %.2fs, and with docker compose up for %.2fs; that is %.2f times the target of 3s more"
		t.Logf(format, *backupMB, ours.Seconds(), peer.Seconds(), ours.Seconds()/(peer.Seconds()+3))
		require.NoError(t, n.judge(n.pushed))
	}

	n.release("crash")
	var output strings.Builder
	deploy := n.commandIn(n.dir, "appctl", "deploy")
	deploy.Stdout, deploy.Stderr = &output, &output
	n.Check(deploy.Start())
	require.True(t, n.awaitMoment(t.Context(), "migrating"))
	crashed := time.Now() // which is BEFORE the verdict
	n.Await("the clients get in", func() error { return n.authors.haveWrittenSince(crashed) })
	back := time.Since(crashed)
	require.Error(t, deploy.Wait(), output.String())
	t.Logf("RESULT a failed upgrade of %d MB is back %.2fs after its first crash; that is at most %.2f times the target of 15s after the verdict", *backupMB, back.Seconds(), back.Seconds()/15)
	require.NoError(t, n.judge(n.serving))
}

// fill writes data that does not compress.
func (n *notes) fill(size, files int) {
	write := func(name string, size int) {
		content := make([]byte, size)
		_, _ = rand.Read(content) // it never fails
		n.Check(os.WriteFile(n.volume+"/"+name, content, 0o644))
	}
	write("table.new", size/2)
	n.Check(os.Rename(n.volume+"/table.new", n.volume+"/table"))
	n.Check(os.Mkdir(n.volume+"/files", 0o755))
	for i := range files {
		write(fmt.Sprint("files/", i), size/2/files)
	}
}
