package early

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// Modules from elsewhere that early may import. Each is initialised before every tool.
var allowed = []string{"github.com/corebox-os/corebox/", "github.com/moby/sys/mountinfo", "github.com/pborman/getopt/v2", "golang.org/x/sys/", "golang.org/x/term"}

// Packages of the standard library that neither early nor next must import, and why.
var banned = map[string]string{
	"crypto/tls":    "initialises all ciphers; a tool that needs it stands in applets.go",
	"encoding/json": "half of it is reflection that `ls` never needs; /proc and /sys are text",
	"flag":          "stops at the first operand; use cli.Options",
	"log":           "tools talk to people through cli.Call",
	"net":           "brings the resolver and net/netip; ask the kernel through golang.org/x/sys/unix",
	"net/netip":     "imports unique, see there",
	"text/template": "parses at start-up; use fmt",
	"unique":        "imports weak, and what else net/netip needs",
}

// Packages that only early must not import: all its tools would pay for them.
var late = map[string]string{
	"crypto/rand": "imports math/big",
	"math/big":    "a tool that needs it stands in next",
	"os/exec":     "replace the process with cli.Replace, or put the tool into next",
	"os/user":     "use pkg/base/owner or pkg/base/account",
	"regexp":      "a tool that needs it stands in next",
}

func TestImports(t *testing.T) {
	for pkg, lists := range map[string][]map[string]string{"early": {banned, late}, "next": {banned}} {
		out, err := exec.Command("go", "list", "-deps", "../"+pkg).Output()
		if err != nil {
			t.Fatal("go list:", err)
		}
		for path := range strings.Lines(string(out)) {
			path = strings.TrimSpace(path)
			for _, list := range lists {
				if why, ok := list[path]; ok {
					t.Errorf("%s imports %s: %s", pkg, path, why)
				}
			}
			domain, _, _ := strings.Cut(path, "/")
			if strings.Contains(domain, ".") && !startsWithAny(path, allowed) {
				t.Errorf("%s imports %s: a tool that needs a library stands in applets.go", pkg, path)
			}
		}
	}
}

func startsWithAny(path string, prefixes []string) bool {
	for _, prefix := range prefixes {
		if strings.HasPrefix(path, prefix) {
			return true
		}
	}
	return false
}

// TestBudget counts what the whole program allocates before a tool of early, and one of
// next, does its work. The time would depend on the machine, this hardly does: some tables
// are built for some processors only, and there is room for them.
func TestBudget(t *testing.T) {
	program := need.Build(t) + "/corebox"
	for _, budget := range []struct {
		tool          []string
		bytes, allocs int
	}{
		{[]string{"true"}, 48 << 10, 200},
		{[]string{"expr", "1"}, 96 << 10, 600},
		{[]string{"sh", "-c", ":"}, 128 << 10, 900},
		{[]string{"runc", "--version"}, 96 << 10, 600},
		{[]string{"hostname"}, 128 << 10, 1000},
		{[]string{"curl", "--version"}, 192 << 10, 1400},
		{[]string{"sshd", "--help"}, 256 << 10, 1600},
		{[]string{"tar", "--help"}, 384 << 10, 1800},
		{[]string{"jq", "--version"}, 512 << 10, 4000},
		{[]string{"kvd", "--version"}, 2000 << 10, 10500},
		{[]string{"noded", "--help"}, 2750 << 10, 17200},  // none of Docker's, BuildKit's or Compose's packages
		{[]string{"box", "--version"}, 3400 << 10, 20800}, // neither BuildKit's server nor Compose
	} {
		cmd := exec.Command(program, budget.tool...)
		cmd.Env = append(os.Environ(), "GODEBUG=inittrace=1")
		trace, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("corebox %q: %v\n%s", budget.tool, err, trace)
		}
		packages, bytes, allocs := 0, 0, 0
		for line := range strings.Lines(string(trace)) {
			var path string
			var at, clock float64
			var b, a int
			if _, err := fmt.Sscanf(line, "init %s @%f ms, %f ms clock, %d bytes, %d allocs", &path, &at, &clock, &b, &a); err == nil {
				packages, bytes, allocs = packages+1, bytes+b, allocs+a
			}
		}
		if packages == 0 {
			t.Fatal("no package was initialised: is this still a Go program?")
		}
		if bytes > budget.bytes || allocs > budget.allocs {
			t.Errorf("%d bytes in %d allocations before %q; the budget is %d in %d\n%s", bytes, allocs, budget.tool, budget.bytes, budget.allocs, trace)
		}
	}
}
