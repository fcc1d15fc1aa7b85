package next

import (
	"testing"

	"github.com/corebox-os/corebox/pkg/testbed/clitest"
)

// The applets themselves never get as far as TestMain: next's init function runs them.
func TestMain(m *testing.M) { clitest.Main(m, Table, func([]string) int { return 99 }) }

func TestScripts(t *testing.T) { clitest.Scripts(t, clitest.Files(t, "../..", Table, "*.txtar")) }
func TestSameAsDebian(t *testing.T) {
	clitest.SameAsLocked(t, clitest.Files(t, "../..", Table, "same.txt"))
}
func TestEveryApplet(t *testing.T) { clitest.EveryApplet(t, "../..", Table) }

func TestLongInputIsNotHeld(t *testing.T) {
	clitest.Streams(t, Table, 0, "grep word text", "grep -cv word zeros", "shuf -n 3 text", "shuf -n 3")
	clitest.Streams(t, Table, 1, "awk {n+=NF} text", "sed s/word/text/ text", "sed -n 1h;G;g;h text", "sed -i.old s/word/text/ text")
}
