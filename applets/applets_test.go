package applets

import (
	"testing"

	"github.com/corebox-os/corebox/pkg/testbed/clitest"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

func TestMain(m *testing.M)    { clitest.Main(m, Table(), Main) }
func TestScripts(t *testing.T) { clitest.Scripts(t, clitest.Files(t, ".", late(), "*.txtar")) }
func TestSameAsDebian(t *testing.T) {
	clitest.SameAsLocked(t, clitest.Files(t, ".", late(), "same.txt"))
}
func TestEveryApplet(t *testing.T) {
	need.Long(t)
	clitest.EveryApplet(t, ".", late())
}
