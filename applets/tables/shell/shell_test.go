package shell

import (
	"testing"

	"github.com/corebox-os/corebox/pkg/testbed/clitest"
)

// The applets themselves never get as far as TestMain: the init function runs them.
func TestMain(m *testing.M) { clitest.Main(m, Table, func([]string) int { return 99 }) }

func TestScripts(t *testing.T) { clitest.Scripts(t, clitest.Files(t, "../..", Table, "*.txtar")) }
func TestSameAsDebian(t *testing.T) {
	clitest.SameAsLocked(t, clitest.Files(t, "../..", Table, "same.txt"))
}
func TestEveryApplet(t *testing.T) { clitest.EveryApplet(t, "../..", Table) }
