//go:build full

package application

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/stretchr/testify/require"
	"github.com/vishvananda/netlink"

	"github.com/corebox-os/corebox/pkg/base/tty"
	"github.com/corebox-os/corebox/pkg/base/version"
	"github.com/corebox-os/corebox/pkg/testbed/need"
	"github.com/corebox-os/corebox/scripts/internal/lab"
)

const (
	// baseSize is that of a layer that no deploy changes, and slack what a deploy may need beside its layers.
	baseSize = 50_000_000
	slack    = 1_000_000

	builtProject = `
services:
  web:
    build: .
    init: true
    command: [sleep, "9999"]
    deploy: {placement: {constraints: [node.hostname==node1]}}
x-corebox: {settle: 0s}
`
)

// A builder deploys an application with a built image, which runs on the first node.
type builder struct {
	*operator
	version int
}

// TestBuiltImagesCrossTheLinkOnce holds the figures of "Images" in docs/reference/performance.md. The fourth node has no replica,
// and its engine also stands in for the workstation's.
func TestBuiltImagesCrossTheLinkOnce(t *testing.T) {
	b := &builder{operator: &operator{binary: need.Build(t) + "/corebox", site: newSite(lab.New(t))}}
	released := strings.TrimSpace(b.Host(b.Source+"/scripts/released", "binary", version.Previous)) + "/corebox"
	for range 4 {
		b.addNode()
	}
	b.push("registry.test/busybox:1", b.layer(nil), v1.Config{})
	b.Boot()
	b.FormCluster(3)
	runner, watcher := b.Nodes[0], b.Nodes[3]
	runner.Await("", "rm -rf /var/credentials; nodectl credentials workstation --role operator --dir /var/credentials")
	b.Write(b.Dir+"/shop/compose.yaml", builtProject)
	b.setBase("")
	b.change(runner)
	b.change(watcher) // now both have the image of the registry, which is on the workstation's link
	randomBase := func(name string) string {
		return fmt.Sprintf("RUN --network=none head -c %d /dev/urandom >/%s", baseSize, name)
	}

	b.Step("a build on the node that runs it", func() {
		before := b.diskOf(runner)
		b.setBase(randomBase("first"))
		b.atMost("bytes of the first build", slack, b.change(runner))
		b.atMost("disk", 3*baseSize+slack, b.diskOf(runner)-before)
		b.atMost("bytes of a changed line", slack, b.change(runner))
		b.atMost("bytes of no change", slack, b.deployFrom(runner))

		const state = "ls /var/lib/corebox/images/shop; nodectl group history shop -o json"
		stored := runner.Run(state)
		b.Write(b.Dir+"/shop/version", "never")
		b.atMost("bytes of a dry run", slack, b.deployFrom(runner, "--dry-run"))
		require.Equal(b.T, stored, runner.Run(state))
	})
	b.Step("a build on a node without a replica", func() {
		before := b.diskOf(runner)
		b.setBase(randomBase("second"))
		b.atMost("bytes of the first build", slack, b.change(watcher))
		b.atMost("bytes of a changed line", slack, b.change(watcher))
		b.atMost("disk", 3*baseSize+slack, b.diskOf(runner)-before)
	})
	b.Step("a build on the workstation", func() {
		before, half := b.diskOf(runner), make([]byte, baseSize/2)
		_, _ = rand.Read(half) // it never fails
		b.Write(b.Dir+"/shop/base", string(half)+strings.Repeat("x", baseSize/2))
		b.setBase("COPY base /")
		b.atMost("bytes of the first build", baseSize/2*1.05+slack, b.change(nil))
		b.atMost("bytes of a changed line", slack, b.change(nil))
		b.atMost("disk", 3*baseSize+slack, b.diskOf(runner)-before)
	})
	b.Step("a terminal shows the progress", func() {
		b.Write(b.Dir+"/shop/base", strings.Repeat("y", 2*slack))
		screen, line, err := tty.Pair()
		b.Check(err)
		var shown strings.Builder
		cmd, showing := b.deployCommand(nil), make(chan error)
		cmd.Stderr = line
		go func() { showing <- tty.Show(&shown, screen, nil) }()
		b.Check(errors.Join(cmd.Run(), line.Close()))
		b.Check(errors.Join(<-showing, screen.Close()))
		require.Regexp(b.T, `copying \[[ =]+\] \S+ of 2\.0M\r\x1b\[K`, shown.String())
	})
	b.Step("the node falls back to the previous release", func() {
		b.Host("cp", released, runner.Dir+"/var/corebox")
		runner.Run(`mount --bind /var/corebox "$(realpath /usr/bin/noded)"; systemctl restart boxd kvd noded`)
		runner.Await("", "docker rm -f shop-web-1; docker system prune -af")
		b.deployFrom(nil) // it changes nothing, and the node loads the stored image
		b.awaitVersion()
		b.setBase("RUN --network=none touch /third")
		b.change(watcher)
		b.change(runner)
		b.change(nil)
	})
	b.Step("a client of the previous release builds on a node of this one", func() {
		b.binary = released
		b.change(watcher)
	})
}

func (b *builder) setBase(instruction string) {
	b.Write(b.Dir+"/shop/Dockerfile", "FROM registry.test/busybox:1\n"+instruction+"\nCOPY version /\n")
}

// change deploys a changed line, and returns the bytes that have crossed the link.
func (b *builder) change(on *lab.Node) int {
	b.version++
	b.Write(b.Dir+"/shop/version", fmt.Sprintf("version %d.", b.version))
	bytes := b.deployFrom(on)
	b.awaitVersion()
	return bytes
}

func (b *builder) awaitVersion() {
	b.Nodes[0].Await(fmt.Sprintf("version %d.", b.version), "docker exec shop-web-1 cat /version")
}

// deployCommand builds on a node or, for nil, on the workstation.
func (b *builder) deployCommand(on *lab.Node, options ...string) *exec.Cmd {
	cmd := b.commandIn(b.Dir+"/shop", append([]string{"appctl", "deploy", "--yes"}, options...)...)
	if on == nil {
		cmd.Env = append(cmd.Env, fmt.Sprintf("DOCKER_HOST=unix:///proc/%d/root/run/docker.sock", b.Nodes[3].Pid()))
	} else {
		cmd.Args = append(cmd.Args, "--build-on", on.Name)
	}
	return cmd
}

// deployFrom returns the bytes that have crossed the link.
func (b *builder) deployFrom(on *lab.Node, options ...string) int {
	before := b.linkBytes()
	output, err := b.deployCommand(on, options...).CombinedOutput()
	require.NoError(b.T, err, "%s", output)
	require.NotContains(b.T, string(output), "\r", "progress is only for a terminal")
	require.NotContains(b.T, string(output), "through this host")
	return b.linkBytes() - before
}

// linkBytes counts the packets to and from the workstation, with their headers.
func (b *builder) linkBytes() int {
	addresses, err := netlink.AddrList(nil, netlink.FAMILY_V4)
	b.Check(err)
	for _, address := range addresses {
		if address.IP.String() == lab.Gateway {
			link, err := netlink.LinkByIndex(address.LinkIndex)
			b.Check(err)
			return int(link.Attrs().Statistics.RxBytes + link.Attrs().Statistics.TxBytes)
		}
	}
	b.T.Fatal("no link has the gateway's address")
	return 0
}

// diskOf returns the bytes of a node's images, build cache and blob store. A file with several names counts once.
func (b *builder) diskOf(n *lab.Node) int {
	total := b.Host("sh", "-c", `du -cxsB1 "$0"/boxd/images "$0"/boxd/buildkit "$0"/corebox/images | tail -n1`, n.Dir+"/var/lib")
	bytes, err := strconv.Atoi(strings.Fields(total)[0])
	b.Check(err)
	return bytes
}

func (b *builder) atMost(what string, limit, got int) {
	b.T.Helper()
	b.T.Logf("%s: %d", what, got)
	require.Positive(b.T, got, what)
	require.LessOrEqual(b.T, got, limit, what)
}
