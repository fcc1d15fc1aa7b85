//go:build full

package vm_test

import (
	"flag"
	"os/exec"
	"testing"
)

var suitesOnNode = flag.Bool("suites", false, "run TestSuitesOnNode, which needs the programs that `make compat-box` builds")

// TestSuitesOnNode runs critest, and the tests of moby and OCI that concern resources, with a node's kernel,
// cgroup v2, AppArmor and boxd.service.
func TestSuitesOnNode(t *testing.T) {
	if !*suitesOnNode {
		t.Skip("`make compat-box` runs it")
	}
	www := t.TempDir()
	command(t, exec.Command("../../box/same/testdata/node/pack", www+"/suites.tar"))
	v := newVMs(t, t.TempDir())
	v.want("node1: ready$", "up", "--quiet", "--offline", "--serve", www)
	v.want("", "ssh", "sudo sh -ec 'mkdir /var/suites; cd /var/suites; curl -fsS http://10.0.2.100/suites.tar | tar -x; sh scripts/box/same/testdata/node/prepare'")
	suites := v.command(t.Context(), "ssh", "sudo sh -ec 'cd /var/suites/scripts/box/same; ./test -test.v -test.timeout 3h -test.run ^TestNode$ -all'")
	suites.Stdout, suites.Stderr = t.Output(), t.Output()
	if err := suites.Run(); err != nil {
		t.Error(err)
	}
}
