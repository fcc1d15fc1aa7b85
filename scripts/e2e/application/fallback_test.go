//go:build full

package application

import (
	"bufio"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/base/version"
	"github.com/corebox-os/corebox/scripts/internal/lab"
	"github.com/corebox-os/corebox/scripts/internal/sequence"
)

// TestAFallbackInTheMiddleOfAMove gives nodes the programs of version.Previous, without the reboot of a real fallback. The
// witness checks that the database never runs twice, and loses no record.
func TestAFallbackInTheMiddleOfAMove(t *testing.T) {
	o := newOperator(lab.New(t), sequence.Build(t), "10s")
	t.Setenv("COREBOX_TEST_RELEASE", version.Previous)
	released := sequence.Build(t) + "/corebox"
	source, target, third := o.Nodes[0], o.Nodes[1], o.Nodes[2]
	o.Write(o.Dir+"/shop/compose.yaml", o.Read("testdata/deploy.yaml"))
	o.deploy(source, "1")
	o.awaitShop(source, "1")

	fallBack := func(n *lab.Node) {
		o.Host("cp", released, n.Dir+"/var/corebox")
		n.Run(`mount --bind /var/corebox "$(realpath /usr/bin/noded)"; systemctl restart boxd kvd noded; box group compose boot`)
	}
	// moveUntil freezes the command at a line of its output. It is killed after the fallback.
	moveUntil := func(line string, n *lab.Node) {
		cmd := o.command("group", "move", "shop", "db", "--to", target.Name)
		cmd.Stderr = o.T.Output()
		output, err := cmd.StdoutPipe()
		o.Check(err)
		o.Check(cmd.Start())
		for lines := bufio.NewScanner(output); !strings.Contains(lines.Text(), line); {
			require.True(o.T, lines.Scan(), "the move has ended before %q", line)
		}
		o.Check(cmd.Process.Signal(syscall.SIGSTOP))
		if n == source {
			n.Run("grep db /var/lib/corebox/compose/shop/held.json")
		}
		fallBack(n)
		o.Check(cmd.Process.Kill())
		require.Error(o.T, cmd.Wait())
		third.AwaitLines(3, " healthy +voter", "nodectl nodes")
	}
	o.Step("the source falls back while it holds the database", func() {
		moveUntil("copied the rest", source)
		o.awaitShop(source, "1")
	})
	o.Step("the target falls back as it gets the database", func() {
		moveUntil("stored revision", target)
		o.deploy(target, "1")
		o.awaitShop(target, "1")
	})
	o.Step("the mixed cluster deploys and moves", func() {
		o.deploy(target, "2")
		o.succeed("group", "move", "shop", "db", "--to", third.Name)
		o.awaitShop(third, "2")
	})
}
