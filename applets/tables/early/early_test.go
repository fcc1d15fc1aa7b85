package early

import (
	"testing"

	"github.com/corebox-os/corebox/pkg/testbed/clitest"
)

// The applets themselves never get as far as TestMain: early's init function runs them.
func TestMain(m *testing.M) { clitest.Main(m, Table, func([]string) int { return 99 }) }

func TestScripts(t *testing.T) { clitest.Scripts(t, clitest.Files(t, "../..", Table, "*.txtar")) }
func TestSameAsDebian(t *testing.T) {
	clitest.SameAsLocked(t, clitest.Files(t, "../..", Table, "same.txt"))
}
func TestEveryApplet(t *testing.T) { clitest.EveryApplet(t, "../..", Table) }

func TestLongInputIsNotHeld(t *testing.T) {
	clitest.Streams(t, Table, 0,
		"base64 text", "cat -n text", "cmp text same", "cut -c2- text", "cut -d\n -f2- text", "diff -q text same", "diff -q text -", "diff zeros ./zeros",
		"fold text", "head -n -30000 text", "head -c -7M text", "md5sum text", "paste text same", "rev text", "sort -c text", "sort -m text -",
		"tac text", "tac", "tail -n 30000 text", "tail -c 7M text", "tail -n 1 zeros", "tr a b", "uniq text", "wc text")
}
