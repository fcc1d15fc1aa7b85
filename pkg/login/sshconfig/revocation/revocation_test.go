package revocation

import (
	"fmt"
	"math"
	"math/big"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/crypto/ssh"

	"github.com/corebox-os/corebox/pkg/testbed/clitest"
)

// TestSameAsSSHKeygen compares with `ssh-keygen -Q`, for each kind of entry that a list can have.
func TestSameAsSSHKeygen(t *testing.T) {
	clitest.UseLocked(t)
	dir := t.TempDir()
	run := func(script string) string {
		cmd := exec.Command("sh", "-ec", script)
		cmd.Dir = dir
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", script, err, out)
		}
		return string(out)
	}
	read := func(name string) []byte {
		text, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		return text
	}
	run(`for k in ca other a b; do ssh-keygen -q -t ed25519 -N '' -f $k; done
		for n in 1 2 7 500 90000; do cp a.pub c$n.pub; ssh-keygen -q -s ca -I id$n -z $n c$n.pub; done
		ssh-keygen -q -s other -I id1 -z 1 b.pub`)
	names := strings.Fields("a.pub b.pub b-cert.pub c1-cert.pub c2-cert.pub c7-cert.pub c500-cert.pub c90000-cert.pub")
	for _, entry := range []struct{ ca, lines string }{
		{"ca.pub", "serial: 500"}, {"ca.pub", "serial: 3-80000"}, {"ca.pub", `serial: 1\nserial: 3\nserial: 5\nserial: 7\nserial: 9`},
		{"ca.pub", "id: id1"}, {"none", "id: id1"}, {"ca.pub", "key: $(cat a.pub)"}, {"ca.pub", "sha1: $(cat b.pub)"},
		{"ca.pub", "sha256: $(cat other.pub)"},
	} {
		run(fmt.Sprintf(`printf "%s\n" >spec; ssh-keygen -q -k -f krl -s %s spec`, entry.lines, entry.ca))
		list, err := Parse(read("krl"))
		if err != nil {
			t.Fatal(err)
		}
		verdicts := strings.Split(run("ssh-keygen -Q -f krl "+strings.Join(names, " ")+" && exit 1; true"), "\n")
		for i, name := range names {
			key, _, _, _, err := ssh.ParseAuthorizedKey(read(name))
			if err != nil || list.Revokes(key) != strings.HasSuffix(verdicts[i], "REVOKED") {
				t.Errorf("%s: we differ from %q: %v", entry.lines, verdicts[i], err)
			}
		}
		if whole := read("krl"); !refuses(whole[:len(whole)-1]) {
			t.Errorf("%s: a truncated list is accepted", entry.lines)
		}
	}
}

func refuses(text []byte) bool {
	_, err := Parse(text)
	return err != nil
}

func FuzzParse(f *testing.F) {
	header := magic + "\x00\x00\x00\x01" + strings.Repeat("\x00", 32)
	f.Add([]byte(header + "\x01\x00\x00\x00\x15" + strings.Repeat("\x00", 8) + "\x20\x00\x00\x00\x08" + strings.Repeat("\x00", 8)))
	f.Add([]byte("# nothing\n"))
	f.Fuzz(func(t *testing.T, text []byte) {
		if !refuses(text) && !refuses(append(text, "\nx"...)) {
			t.Error("a list is accepted with something unknown at its end")
		}
	})
}

func TestABitmapRevokesNoSerialOutsideOfIt(t *testing.T) {
	revokes := func(first, serial uint64) bool {
		return authority{bitmaps: []bitmap{{first, big.NewInt(0b11)}}}.revokes(&ssh.Certificate{Serial: serial})
	}
	require.True(t, revokes(1, 2))
	require.False(t, revokes(1, math.MaxUint64))
	require.False(t, revokes(math.MaxUint64, 0))
}
