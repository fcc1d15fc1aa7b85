package scenarios_test

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestApplyRepairsDrift(t *testing.T) {
	t.Parallel()
	_, nodes := startCluster(t, 1)
	n := nodes[0]
	n.WriteFile("/repo/base.bu", motd("settle: 0s", "one"))
	n.apply("", "base: revision 1 is on 1 of 1 nodes")
	n.WriteFile("/repo/base.bu", motd("settle: 0s", "two"))
	n.apply("", "n1: no unit is known to read /etc/hello")

	n.WriteFile("/etc/hello", "by hand")
	n.group("status base", "n1 2 drifted", "base: drift on n1: /etc/hello was edited")
	n.group("status base -o json", `"state":"drifted"`, `"name":"/etc/hello"`)
	n.apply("--dry-run", "exit status 3", "base: drift on n1: /etc/hello was edited")
	n.apply("", "base: drift on n1: /etc/hello was edited", "base: repaired")
	text, err := os.ReadFile(n.Root.Path("/etc/hello"))
	require.NoError(t, err)
	require.Equal(t, "two", string(text))
	n.group("status base", "n1 2 current")
	n.apply("--dry-run")

	n.WriteFile("/repo/base.bu", motd("settle: 0s, hold: n1", "two"))
	n.group("set base -f "+n.Root.Path("/repo/base.bu")+" --hold=", "on 1 of 1 nodes")
	n.WriteFile("/etc/hello", "by hand")
	n.apply("", "base: not repaired, because those nodes are held back")
	n.group("status base", "drifted")
}
