package sudopolicy

import (
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

// A line that is read in part could grant more than it says.
func TestInvalidLinesAreReportedAndGrantNothing(t *testing.T) {
	const grant = "ops ALL=NOPASSWD: ALL"
	for _, line := range []string{
		"ops", "ops ALL NOPASSWD: ALL", "ops ALL=NOPASSWD ALL", "ops ALL=(ALL NOPASSWD: ALL", "ops ALL=(root:) NOPASSWD: ALL", `"ops ALL=NOPASSWD: ALL`,
		"ops, ALL=NOPASSWD: ALL", "ops, % ALL=NOPASSWD: ALL", "ops ALL,%a=NOPASSWD: ALL", `ops ALL=NOPASSWD: "ALL"`, `ops\`,
		grant + " extra", grant + ",", grant + ", !id", grant + ", !/bin/ a", grant + ", !/bin/sudoedit", grant + ", !/bin/a b = c",
		grant + ", !^/a", grant + ", !^/a\n$", grant + ", !^/a#$", grant + ", !^/(a$", grant + ", sha256:abc !ALL", grant + ", NOTAFTER= !ALL",
		"User_Alias lower = a", "User_Alias ALL = a", "User_Alias CWD = a", `User_Alias "A" = a`, "User_Alias A a", "User_Alias A = a b", "User_Alias A = a : A = b",
		"Defaults\n", "Defaults:ops", "Defaults setenv setenv", "Defaults !umask=0", "Defaults nosuch", "Defaults nosuch=1", "Defaults requiretty=yes",
		"Defaults secure_path", "Defaults secure_path=", "Defaults passwd_tries=many", "Defaults umask=1000", "Defaults umask+=2", "Defaults logfile=a",
		"Defaults lecture=sometimes", `Defaults env_keep="A B`, "@include", "@include /a /b", "@include /missing", "@inclde /a",
	} {
		policy := Load(Source{Root: fstest.MapFS{}, File: "sudoers", Text: line})
		isReported := slices.ContainsFunc(policy.Problems, func(p Problem) bool { return p.Severity == Invalid && p.IsSkipped() && p.Line == 1 })
		if !isReported || runs(policy, caller("ops")) {
			t.Errorf("%s: granted %t, %v", line, runs(policy, caller("ops")), policy.Problems)
		}
	}
}

func TestHowBadALineIs(t *testing.T) {
	const aliases = "User_Alias U = a\nHost_Alias H = a\nRunas_Alias R = a\nCmnd_Alias C = /a\n"
	for line, want := range map[string][]Severity{
		"# why\n\n#included\nU H=(R:R) NOPASSWD: C":             nil,
		"root ALL=ALL\nops ALL=!ALL\nDefaults_user ALL=!ALL":    nil,
		"Defaults lecture, lecture=never, syslog=auth, !noexec": {NoEffect},
		"ops ALL=ALL\nDefaults !authenticate":                   nil,
		"ops ALL=ALL\nDefaults exempt_group=staff":              nil,
		"ops ALL=ALL, /a\nDefaults authenticate, !setenv":       {Refuses},
		"root, ops ALL=ALL":                                     {Refuses},
		"ops ALL=NOPASSWD: NOEXEC: ALL":                         {Refuses},
		"Defaults noexec":                                       {Refuses},
		"Defaults fqdn":                                         {Unsupported},
		"+a ALL=!/a, !/b":                                       {Unsupported},
		"ops ALL=NOPASSWD: LOG_INPUT: ALL":                      {Unsupported},
		"ops ALL=NOPASSWD: MAIL: ALL":                           {NoEffect},
		"X Y=!ALL\nU X=!ALL\nU H=(X) !ALL\nU H=!X":              {Doubtful, Doubtful, Doubtful, Doubtful},
		"Defaults:X setenv\nUser_Alias A = X":                   {Doubtful, Doubtful},
		"User_Alias A = B, U : B = A, U":                        {Doubtful},
	} {
		var got []Severity
		problems := load(aliases + line).Problems
		for _, problem := range problems {
			got = append(got, problem.Severity)
		}
		if !slices.Equal(got, want) || slices.ContainsFunc(problems, Problem.IsSkipped) {
			t.Errorf("%s: got %v, want %v: %v", line, got, want, problems)
		}
	}
}

func TestIncludes(t *testing.T) {
	rule := []byte("ops ALL=NOPASSWD: ALL")
	for line, want := range map[string]bool{
		"@include /etc/node": true, "#include node": true, "@include %h": true, "#includedir own": true,
		"# include node": false, "@include node more": false, "@includedir open": false, "@includedir backups": false, "@include own": false,
	} {
		policy := Load(Source{Host: "node.example", Root: fstest.MapFS{
			"etc/sudoers": {Data: []byte(line)}, "etc/node": {Data: rule}, "etc/backups/a~": {Data: rule},
			"etc/own/a": {Data: rule, Mode: 0o660, Sys: &syscall.Stat_t{}},
			"etc/open":  {Mode: fs.ModeDir | 0o777}, "etc/open/a": {Data: rule},
		}})
		if runs(policy, caller("ops")) != want || !runs(policy, caller("root")) {
			t.Errorf("%s: want %t: %v", line, want, policy.Problems)
		}
	}
}

// A brokenFS fails to open one of its files.
type brokenFS struct {
	fs.FS
	name string
}

func (b brokenFS) Open(name string) (fs.File, error) {
	if name == b.name {
		return nil, syscall.EIO
	}
	return b.FS.Open(name)
}

// What cannot be read may restrict anybody.
func TestOnlyRootGetsPastAnUnreadableFile(t *testing.T) {
	dropIn, deep := fstest.MapFS{"etc/sudoers.d/a": {}}, fstest.MapFS{"etc/sudoers": {Data: []byte("@include 0")}}
	for i := range maxDepth + 1 {
		deep[fmt.Sprint("etc/", i)] = &fstest.MapFile{Data: fmt.Append(nil, "@include ", i+1)}
	}
	for name, root := range map[string]fs.FS{
		"a file":      brokenFS{dropIn, "etc/sudoers.d/a"},
		"a directory": brokenFS{dropIn, "etc/sudoers.d"},
		"too large":   fstest.MapFS{"etc/sudoers": {Data: []byte(strings.Repeat("#", maxSize+1))}},
		"too deep":    deep,
	} {
		policy := Load(Source{Root: root, Group: "wheel"})
		if runs(policy, core) || !runs(policy, caller("root")) || len(policy.Problems) != 1 {
			t.Errorf("%s: core %t, root %t, %v", name, runs(policy, core), runs(policy, caller("root")), policy.Problems)
		}
	}
	if !runs(Load(Source{Root: fstest.MapFS{}, Group: "wheel"}), core) {
		t.Error("without any file, wheel is locked out")
	}
}

func TestALinksTargetIsCheckedFromTheRoot(t *testing.T) {
	files := fstest.MapFS{
		"bin/link": {Mode: fs.ModeSymlink, Data: []byte("/tmp/a")}, "bin/tmp/a": {}, "tmp": {Mode: fs.ModeDir | 0o777}, "tmp/a": {},
		"bin/loop": {Mode: fs.ModeSymlink, Data: []byte("loop")},
	}
	for _, name := range []string{"/bin/link", "/bin/loop"} {
		if checkOnlyRootChanges(files, name) == nil {
			t.Errorf("%s is trusted", name)
		}
	}
}

func TestWhichEntriesGrantAll(t *testing.T) {
	for line, want := range map[string]bool{
		"a ALL=NOPASSWD: ALL # why": true, "a, b ALL=(root) \\\n NOPASSWD: ALL": true, "a ALL=(ALL:ALL) NOPASSWD: ALL": true,
		"a ALL=ALL": false, "a, !b ALL=NOPASSWD: ALL": false, "a node=NOPASSWD: ALL": false, "a ALL=(www) NOPASSWD: ALL": false,
		"a ALL=(ALL,!root) NOPASSWD: ALL": false, "a ALL=NOPASSWD: /a": false, "a ALL=NOPASSWD: !ALL": false, "a ALL=NOPASSWD: ALL, !/a": false,
		"a ALL=NOPASSWD: NOEXEC: ALL": false, "a ALL=NOPASSWD: LOG_INPUT: ALL": false, "#include a": false, "#includedir a": false,
		"a ALL=NOTAFTER=2030010100Z NOPASSWD: ALL": false, "a ALL=NOTBEFORE=2030010100Z NOPASSWD: ALL": false,
		"a ALL=NOPASSWD: sha256:" + strings.Repeat("0", 64) + " ALL": false,
	} {
		if entries := Outline("# first\n" + line + "\n"); len(entries) != 1 || entries[0].GrantsAll != want {
			t.Errorf("%s: %+v", line, entries)
		}
	}
}

func TestList(t *testing.T) {
	policy := load("Defaults !setenv, env_keep += \"A B\", secure_path=/a:/b, env_reset\nDefaults>ALL umask=0\n" +
		"Cmnd_Alias A = /b c, !/d\nops ALL=NOPASSWD: /a, !A, (www:logs) PASSWD: /e, () /f")
	const want = `Matching Defaults entries for ops on node:
    !setenv, env_keep+="A B", secure_path=/a\:/b, env_reset

User ops may run the following commands on node:
    (root) NOPASSWD: /a, !/b c, /d
    (www : logs) PASSWD: /e
    (ops) PASSWD: /f
`
	if got := policy.List(caller("ops")); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

func TestWhoseFilesAreTrusted(t *testing.T) {
	for _, c := range []struct {
		mode     fs.FileMode
		uid, gid int
		want     bool
	}{
		{0o660, 0, 0, true}, {0o640, os.Geteuid(), 7, true},
		{0o660, 0, 7, false}, {0o642, 0, 0, false}, {0o640, os.Geteuid() + 1, 0, false},
	} {
		info, err := fs.Stat(fstest.MapFS{"file": {Mode: c.mode, Sys: &syscall.Stat_t{Uid: uint32(c.uid), Gid: uint32(c.gid)}}}, "file")
		require.NoError(t, err)
		r := reader{Policy: &Policy{}}
		require.Equal(t, c.want, r.trusts("file", info), "%+v", c)
		if !c.want {
			require.Equal(t, Invalid, r.Problems[0].Severity)
		}
	}
}
