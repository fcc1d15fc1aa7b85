package rules

import (
	"fmt"
	"io/fs"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

// valid has lines, and the canonical form of each.
func valid() [][2]string {
	return [][2]string{
		{"allow tcp 22", "allow tcp 22"},
		{"\ufeff  Allow\tTCP\u00a080, 443 8000-8099 # web\r\n", "allow tcp 80,443,8000-8099"},
		{"allow tcp,udp,tcp 53 from any", "allow tcp,udp 53"},
		{"allow sctp 1-65535 ON eth* FROM 10.0.0.0/8,192.0.2.7, 2001:DB8::/32 fe80::1", "allow sctp 1-65535 from 10.0.0.0/8 192.0.2.7 2001:db8::/32 fe80::1 on eth*"},
		{"allow tcp 5432 from containers zone!=a,role=Web 0.0.0.0/0 ::/0", "allow tcp 5432 from 0.0.0.0/0 ::/0 role=Web,zone!=a containers"},
		{"allow esp, ah from nodes", "allow esp,ah from nodes"},
		{"allow all on wg0", "allow all on wg0"},
		{"allow tcp 53 from containers", "allow tcp 53 from containers"},
		{"allow all from 9.0.0.0/8 on fifteen-letters", "allow all from 9.0.0.0/8 on fifteen-letters"},
		{"allow cluster from 10.0.0.0/24", "allow cluster from 10.0.0.0/24"},
	}
}

// invalid has lines, and a part of the message for each.
func invalid() [][2]string {
	return [][2]string{
		{"deny tcp 22", "begins with allow"},
		{"allow", "missing protocol"},
		{"allow from 10.0.0.0/8", "missing protocol"},
		{"allow 22/tcp", "as in 'allow tcp 22'"},
		{"allow ssh", `unknown protocol "ssh"`},
		{"allow tcp", "missing ports"},
		{"allow tcp ssh", `invalid port "ssh"`},
		{"allow tcp 0", "invalid port"},
		{"allow tcp 65536", "invalid port"},
		{"allow tcp 8,080", `invalid port "080"`},
		{"allow tcp 90-80", "invalid port"},
		{"allow tcp 80 - 90", "invalid port"},
		{"allow tcp 80:90", "invalid port"},
		{"allow tcp 22 form 10.0.0.0/8", `invalid port "form"`},
		{"allow tcp 22 10.0.0.0/8", "invalid port"},
		{"allow tcp,gre 22", "gre has no ports"},
		{"allow all 22", "only from and on"},
		{"allow tcp 22 from", "missing source"},
		{"allow tcp 22 from ,", "missing source"},
		{"allow tcp 22 from 10.0.0.1 from 10.0.0.2", "given twice"},
		{"allow tcp 22 from office.example.com", "unknown source"},
		{"allow tcp 22 from 10.0.0.5/24", "10.0.0.0/24 for the network, or 10.0.0.5 for the host"},
		{"allow tcp 22 from 10.0.0.0/33", "invalid address"},
		{"allow tcp 22 from 010.0.0.1", "invalid address"},
		{"allow tcp 22 from fe80::1%eth0", "invalid address"},
		{"allow tcp 22 from ::ffff:10.0.0.1", "as an IPv4 address"},
		{"allow tcp 22 from 0.0.0.0", "0.0.0.0/0"},
		{"allow tcp 22 from role=web zone=a", "only once"},
		{"allow tcp 22 from role=web, zone=a", "without spaces"},
		{"allow tcp 22 from role=web,10.0.0.0/8", "invalid labels"},
		{"allow tcp 22 from role=web,role=db", "no node can match"},
		{"allow all on", "one interface"},
		{"allow all on eth0 eth1", "one interface"},
		{"allow all on eth0,eth1", "invalid interface"},
		{"allow all on *", "invalid interface"},
		{"allow all on sixteen-letters-", "invalid interface"},
		{"allow all on 10.0.0.1", "not the address"},
		{"a\x00l\x00", "save it as UTF-8"},
	}
}

func TestParse(t *testing.T) {
	for _, c := range valid() {
		rules, problems := Parse("f", c[0])
		if len(problems) > 0 || len(rules) != 1 || rules[0].String() != c[1] {
			t.Errorf("%q: got %v, %v; want %s", c[0], rules, problems, c[1])
		}
	}
	for _, c := range invalid() {
		rules, problems := Parse("f", c[0])
		if len(rules) > 0 || len(problems) != 1 || !strings.Contains(problems[0].Message, c[1]) {
			t.Errorf("%q: got %v, %v; want a problem with %q", c[0], rules, problems, c[1])
		}
	}
}

// checkRoundTrip checks that what is shown as a rule means the same as what was written.
func checkRoundTrip(t *testing.T, text string) {
	rules, _ := Parse("f", text)
	for _, rule := range rules {
		again, problems := Parse("f", rule.String())
		rule.Origin.Line = 1
		if len(problems) > 0 || !reflect.DeepEqual(again, []Rule{rule}) {
			t.Fatalf("%q is shown as %q, which reads as %v, %v", text, rule, again, problems)
		}
	}
}

func FuzzParse(f *testing.F) {
	for _, c := range slices.Concat(valid(), invalid()) {
		f.Add(c[0])
	}
	f.Fuzz(checkRoundTrip)
}

// TestMutatedLines replaces random parts of valid lines with parts of other lines.
func TestMutatedLines(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	lines, donors := valid(), slices.Concat(valid(), invalid())
	for range 20_000 {
		line := lines[random.IntN(len(lines))][0]
		for range 1 + random.IntN(3) {
			donor := donors[random.IntN(len(donors))][0]
			fragment := donor[random.IntN(len(donor)):]
			at := random.IntN(len(line) + 1)
			line = line[:at] + fragment[:random.IntN(len(fragment)+1)] + line[min(at+random.IntN(4), len(line)):]
		}
		checkRoundTrip(t, line)
	}
}

func files(namesAndTexts ...string) fstest.MapFS {
	root := fstest.MapFS{}
	for pair := range slices.Chunk(namesAndTexts, 2) {
		root[pair[0][1:]] = &fstest.MapFile{Data: []byte(pair[1])}
	}
	return root
}

func TestRead(t *testing.T) {
	for _, c := range []struct {
		root         fs.FS
		files, rules int
		problem      string
	}{
		{files(), 0, 0, ""},
		{files(Dir+"/a.conf.bak", "x", Dir+"/.a.conf", "x"), 0, 0, ""},
		{files(File, "allow tcp 22", Dir+"/a.conf", "allow tcp 80\rallow tcp 81", Dir+"/b.conf", "# later"), 3, 3, ""},
		{files(Dir+"/a.conf", "allow tcp 80\r\n\r\nallow tcp x\r\nallow tcp 81"), 1, 2, Dir + "/a.conf:3: invalid port"},
		{files(KubernetesFile, "allow tcp 6443"), 0, 0, ""},
		{files(File, "allow tcp 22", KubernetesFile, "allow tcp 6443"), 2, 2, ""},
		{files(File, ""), 1, 0, "there is no rule"},
		{files(Dir, "allow tcp 22"), 1, 0, "cannot read it"},
		{files(File, strings.Repeat("#", MaxFileSize+1)), 1, 0, "larger than 256 KiB"},
		{files(File, strings.Repeat("allow tcp 22\n", MaxRules), Dir+"/a.conf", "allow tcp 80"), 2, MaxRules, "a.conf:1: there are more than 500"},
		{files(File, strings.Repeat("x\n", 25)), 1, 0, "and 15 more problems"},
		{fstest.MapFS{File[1:]: {Mode: fs.ModeNamedPipe}}, 1, 0, "not a regular file"},
		{fstest.MapFS{File[1:]: {Mode: fs.ModeSymlink, Data: []byte("absent")}}, 1, 0, "cannot read it"},
	} {
		got := Read(c.root)
		err := got.Err()
		if len(got.Files) != c.files || len(got.Rules) != c.rules || (err == nil) != (c.problem == "") || !strings.Contains(fmt.Sprint(err), c.problem) {
			t.Errorf("got %d files, %d rules, %v; want %d, %d, %q", len(got.Files), len(got.Rules), err, c.files, c.rules, c.problem)
		}
	}
}

func TestIsFile(t *testing.T) {
	for name, want := range map[string]bool{File: true, Dir + "/a.conf": true, Dir + "/old/a.conf": false, "/etc/corebox/update.conf": false} {
		if got := IsFile(name); got != want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
