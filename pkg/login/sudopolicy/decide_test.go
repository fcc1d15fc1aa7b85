package sudopolicy

import (
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/base/account"
)

func accounts() *account.Database {
	return &account.Database{
		Users: []account.User{
			{Name: "root"}, {Name: "core", UID: 1000, GID: 1000}, {Name: "ops", UID: 1001, GID: 1001}, {Name: "www", UID: 33, GID: 33}, {Name: "ALL", UID: 7, GID: 7},
		},
		Groups: []account.Group{
			{Name: "root"}, {Name: "www", GID: 33}, {Name: "wheel", GID: 27, Members: []string{"core"}},
			{Name: "staff", GID: 50, Members: []string{"ops"}}, {Name: "logs", GID: 4, Members: []string{"www"}},
		},
	}
}

func person(name string) Person {
	db := accounts()
	return PersonOf(db, db.Users[slices.IndexFunc(db.Users, func(u account.User) bool { return u.Name == name })])
}

func caller(name string) Caller {
	addresses := []netip.Prefix{netip.MustParsePrefix("10.1.2.3/24"), netip.MustParsePrefix("fd00::3/64")}
	return Caller{Person: person(name), Host: Host{Name: "node.example", Addresses: addresses}, Now: time.Date(2026, 5, 1, 0, 0, 0, 0, time.UTC)}
}

func load(text string) *Policy { return Load(Source{File: "sudoers", Text: text, Group: "wheel"}) }

// programs returns a root directory with empty programs. /home/id and /home/sh are links to /bin/id.
func programs(t *testing.T) fs.FS {
	dir := t.TempDir()
	for _, name := range []string{"/bin/id", "/bin/sh", "/bin/echo", "/opt/id", "/home/own"} {
		if err := os.MkdirAll(dir+path.Dir(name), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(dir+name, nil, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"/home/id", "/home/sh"} {
		if err := os.Symlink("../bin/id", dir+name); err != nil {
			t.Fatal(err)
		}
	}
	return os.DirFS(dir)
}

// request reads CALLER [-u USER] [-g GROUP] PATH [ARGUMENT...].
func request(policy *Policy, files fs.FS, call string) Request {
	words := strings.Fields(call)
	r, words := Request{Caller: caller(words[0])}, words[1:]
	r.Target = person(policy.DefaultTarget(r.Caller))
	namesTarget := strings.HasPrefix(words[0], "-")
	if namesTarget {
		r.Target = r.Person
	}
	if words[0] == "-u" {
		r.Target, words = person(words[1]), words[2:]
	}
	if words[0] == "-g" {
		groups := accounts().Groups
		r.Group = &groups[slices.IndexFunc(groups, func(g account.Group) bool { return g.Name == words[1] })]
		words = words[2:]
	}
	r.Command = Command{Files: files, Path: words[0], Args: words[1:]}
	if namesTarget {
		return r
	}
	return policy.WithoutTarget(r)
}

// A decision has rules, and the calls that they grant and refuse.
type decision struct{ rules, granted, refused string }

func checkDecisions(t *testing.T, decisions []decision) {
	t.Helper()
	files := programs(t)
	for _, d := range decisions {
		policy := load(d.rules)
		for want, calls := range map[bool]string{true: d.granted, false: d.refused} {
			for call := range strings.FieldsFuncSeq(calls, func(r rune) bool { return r == ';' }) {
				if _, err := policy.Decide(request(policy, files, call)); (err == nil) != want {
					t.Errorf("%s\n%s: want granted %t, got %v", d.rules, call, want, err)
				}
			}
		}
	}
}

func TestWhomARuleIsFor(t *testing.T) {
	const grant, ops, www = " ALL=NOPASSWD: ALL", "ops /bin/id", "www /bin/id"
	checkDecisions(t, []decision{
		{"", "root /bin/id; core /bin/id; core -u www -g staff /bin/id", ops},
		{"ops" + grant, ops, www},
		{`"OPS"` + grant, ops, www},
		{`\x6fp\s` + grant, ops, www},
		{"\"o\\\n  ps\"" + grant, ops, www},
		{"ops\\\n" + grant + " # why", ops, www},
		{"#1001" + grant, ops, www},
		{"# 1001" + grant, "", ops},
		{"%staff" + grant, ops, www},
		{"%#50" + grant, ops, www},
		{"%#1001" + grant, ops, www},
		{"%www" + grant, www, ops},
		{"ALL, !www" + grant, ops, www},
		{"!www" + grant, "", ops + ";" + www},
		{"!!ops" + grant, ops, www},
		{`"ALL"` + grant, "ALL /bin/id", ops},
		{"User_Alias A = ops : B = ALL, !A\nB" + grant, www, ops},
		{"User_Alias A = ALL, !ops\n!A" + grant, ops, www},
		{"User_Alias OPS = www\n\"OPS\"" + grant, ops, www},
		{"Runas_Alias A = ops\nA" + grant, "", ops},
		{"User_Alias A = ops\nUser_Alias A = www\nA" + grant, ops, www},
		{"#-1 ALL=!ALL\n#4294967296 ALL=!ALL", "root /bin/id", ""},
	})
}

func TestWhereAndWhenARuleHolds(t *testing.T) {
	var decisions []decision
	for where, holds := range map[string]bool{
		"node=": true, "NODe=": true, "*.example=": true, "HERE=": true, "other=ALL : node=": true,
		"other=": false, "node.other=": false, "ALL,!node=": false, "ALL,!HERE=": false, "node=/bin/sh : other=": false,
		"10.1.2.3=": true, "10.1.2.0=": true, "10.0.0.0/8=": true, "10.1.0.0/255.255.0.0=": true, "fd00::/8=": true,
		"10.1.2.4=": false, "10.2.0.0/16=": false, "10.2.0.0/255.255.0.0=": false, "10.2.0.0/x=": false, "fd01::/16=": false,
		"10.9.2.0/255.0.255.0=": true, "10.2.0.0/255.227.0.0=": false, "fd01::/255.0.0.0=": false, "10.0.0.0/33=": false,
		"ALL=NOTBEFORE=2026050100Z": true, "ALL=NOTAFTER=20260501000000Z": true, "ALL=NOTAFTER=202604302300-0200": true,
		"ALL=NOTBEFORE=202605010001Z": false, "ALL=NOTAFTER=20260430235959Z": false, "ALL=NOTAFTER=soon": false,
	} {
		d := decision{rules: "Host_Alias HERE = node\nops " + where + " NOPASSWD: ALL", refused: "ops /bin/id"}
		if holds {
			d.granted, d.refused = d.refused, ""
		}
		decisions = append(decisions, d)
	}
	checkDecisions(t, decisions)
}

func TestWhomACallerMayBecome(t *testing.T) {
	as := func(runas string) string { return "Runas_Alias WEB = www, logs\nops ALL=" + runas + " NOPASSWD: ALL" }
	checkDecisions(t, []decision{
		{as(""), "ops /a; ops -u root /a; ops -u root -g root /a", "ops -u www /a; ops -u ops /a; ops -g logs /a; ops -u root -g logs /a"},
		{as("(www)"), "ops -u www /a; ops -u www -g logs /a; ops -u www -g www /a", "ops /a; ops -u www -g staff /a; ops -g staff /a"},
		{as("(WEB:WEB)"), "ops -u www /a; ops -g logs /a", "ops /a; ops -u ops /a; ops -g root /a; ops -u core -g logs /a"},
		{as("( :logs)"), "ops -g logs /a; ops -g staff /a; ops -u ops /a", "ops /a; ops -g www /a; ops -u root -g logs /a; ops -u www /a"},
		{as("(ALL:ALL)"), "ops /a; ops -u www -g staff /a", ""},
		{as("(ALL,!root:ALL,!logs)"), "ops -u www -g staff /a", "ops /a; ops -u www -g logs /a; ops -u root -g staff /a"},
		{as("(ALL,!ops:ALL)"), "ops -u www /a", "ops -g logs /a"},
		{as("(%logs,#0:#50)"), "ops /a; ops -u www -g staff /a", "ops -u core /a; ops -u www -g root /a"},
		{as("()"), "ops /a; ops -u ops /a", "ops -u root /a; ops -g logs /a"},
		{as("(ALL)"), "ops -u ops -g staff /a", "ops -g logs /a"},
		{"ops ALL=(root) NOPASSWD: NOEXEC: ALL, (ops) EXEC: ALL", "ops -u ops /a", "ops /a"},
		{as("(:)"), "ops /a", "ops -u root /a"},
		{as("") + "\nDefaults:ops runas_default=www", "ops /a; ops -u www /a", "ops -u root /a"},
		{as("") + "\nDefaults runas_default=ALL", "ops -u ALL /a", "ops -u root /a"},
		{"ops ALL=(www) NOPASSWD: /bin/id, /bin/sh, (root) /bin/echo", "ops -u www /bin/sh; ops /bin/echo", "ops /bin/sh; ops -u www /bin/echo"},
	})
	for runas, want := range map[string]string{"": "root", "(ALL)": "root", "()": "ops"} {
		policy := load(as(runas))
		r := request(policy, nil, "ops /a")
		if _, ok := policy.Permits(r); !ok || r.Target.Name != want {
			t.Errorf("%q: the command runs as %s, permitted %t", runas, r.Target.Name, ok)
		}
	}
}

func TestWhichCommandsARuleNames(t *testing.T) {
	const may = "ops ALL=NOPASSWD: "
	checkDecisions(t, []decision{
		{may + "/bin/id", "ops /bin/id; ops /bin/id -u; ops /home/id", "ops /bin/sh; ops /opt/id; ops /home/sh; ops /none/id; ops id"},
		{may + "/bin/ID", "", "ops /bin/id"},
		{may + "/bin/", "ops /bin/id; ops /bin/sh -c", "ops /opt/id"},
		{may + "/[!o]*/i?", "ops /bin/id", "ops /opt/id; ops /bin/sh"},
		{may + "ALL, !/bin/id", "ops /bin/sh; ops /opt/id", "ops /bin/id; ops /home/id"},
		{may + "!/bin/id, ALL", "ops /bin/id", ""},
		{may + "ALL\nops ALL=!/bin/id", "ops /bin/sh", "ops /bin/id"},
		{may + `/bin/id ""`, "ops /bin/id", "ops /bin/id -u"},
		{may + "/bin/echo a *", "ops /bin/echo a b c", "ops /bin/echo; ops /bin/echo b a; ops /bin/echo A b"},
		{may + "/bin/echo a\\,b \\* c\\\n d", "ops /bin/echo a,b * c d", "ops /bin/echo a,b x c d; ops /bin/echo a,b * c"},
		{may + "^/bin/(id|echo)$ ^-[un]( x)?$", "ops /bin/id -u; ops /bin/echo -n x", "ops /bin/id -g; ops /bin/id -U; ops /bin/sh -u; ops /home/id -u"},
		{may + "/bin/echo ^[[:alpha:]]+$", "ops /bin/echo e", "ops /bin/echo é"},
		{may + "^.*id$", "ops /bin/id", "ops id"},
		{may + `/bin/echo ^(?i)a\#\$$`, "ops /bin/echo A#$", "ops /bin/echo b#$"},
		{may + "sudoedit /bin/id, list, /bin/sh", "ops /bin/sh", "ops /bin/id; ops /bin/sudoedit"},
		{may + "ALL, !/bin/i.", "ops /bin/id; ops /none", ""},
		{may + "ALL, !/bin/echo ^a:b,c$, !/bin/id --k=v", "ops /bin/echo a; ops /bin/id", "ops /bin/echo a:b,c; ops /bin/id --k=v"},
		{"Cmnd_Alias A = /bin/echo a\n" + may + "A", "ops /bin/echo a", "ops /bin/echo b"},
		{"Cmd_Alias A = /bin/sh\n" + may + "ALL, !A", "ops /bin/id", "ops /bin/sh"},
	})
}

func TestTheRulesPathIsRun(t *testing.T) {
	policy := load("ops ALL=NOPASSWD: /bin/id")
	if grant, err := policy.Decide(request(policy, programs(t), "ops /home/id")); err != nil || grant.Path != "/bin/id" {
		t.Errorf("it runs %q: %v", grant.Path, err)
	}
}

func TestDigests(t *testing.T) {
	files, empty, other := programs(t), sha256.Sum256(nil), sha256.Sum256([]byte("other"))
	for command, want := range map[string]bool{
		fmt.Sprintf("sha256:%x /bin/id", empty):                                true,
		fmt.Sprintf("sha256:%x, sha256: %x /bin/id", other, empty):             true,
		"sha256:" + base64.StdEncoding.EncodeToString(empty[:]) + " /bin/id":   true,
		fmt.Sprintf("sha224:%x /bin/id", sha256.Sum224(nil)):                   true,
		fmt.Sprintf("sha384:%x /bin/id", sha512.Sum384(nil)):                   true,
		fmt.Sprintf("sha512:%x /bin/id", sha512.Sum512(nil)):                   true,
		fmt.Sprintf("sha256:%x /bin/id", other):                                false,
		fmt.Sprintf("sha256:%x ALL", other):                                    false,
		fmt.Sprintf("sha256:%x /bin/id", empty[:16]):                           false,
		fmt.Sprintf("sha256:%x /bin/sh, sha256:%x /bin/id", empty, other):      false,
		fmt.Sprintf("/bin/id, sha256:%x !ALL, sha256:%x !/opt/", empty, empty): false,
	} {
		policy := load("ops ALL=NOPASSWD: " + command)
		if _, got := policy.Permits(request(policy, files, "ops /bin/id")); got != want {
			t.Errorf("%s: permitted %t", command, got)
		}
	}
}

func TestOnlyAFileHasADigest(t *testing.T) {
	files, policy := programs(t), load(fmt.Sprintf("ops ALL=NOPASSWD: sha256:%x ALL", sha256.Sum256(nil)))
	for _, call := range []string{"ops /none", "ops /bin"} {
		if _, ok := policy.Permits(request(policy, files, call)); ok {
			t.Errorf("%s is permitted", call)
		}
	}
}

func TestACallerWhoseGroupsOrAddressesAreNotListed(t *testing.T) {
	policy, c := load("%staff 192.0.2.1=NOPASSWD: ALL"), caller("www")
	c.Host.MatchesAll = true
	for group, known := range map[string]bool{"staff": true, "logs": false} {
		c.InGroup = func(name string) bool { return name == group }
		if policy.Knows(c) != known {
			t.Errorf("a member of %s: want known %t", group, known)
		}
	}
}

func TestWhoNeedsAPassword(t *testing.T) {
	const rule = "ALL ALL=(ALL:ALL) ALL\n"
	checkDecisions(t, []decision{
		{rule, "root -u www /a; core /a; ops -u ops /a; ops -g staff /a", "ops /a; ops -g logs /a"},
		{rule + "Defaults exempt_group=staff", "ops /a", "www /a"},
		{rule + "Defaults:ops !authenticate", "ops /a", "www /a"},
		{rule + "Defaults@node !authenticate\nDefaults@other authenticate", "ops /a", ""},
		{rule + "Defaults>www !authenticate", "ops -u www /a", "ops /a"},
		{rule + "Defaults!/bin/id !authenticate\nDefaults authenticate", "ops /bin/id", "ops /bin/sh"},
		{rule + "User_Alias A=ops\nHost_Alias B=node\nRunas_Alias C=core\nDefaults@B !authenticate\nDefaults:A authenticate\nDefaults>C authenticate",
			"www /a", "ops /a; www -u core /a"},
		{"ops ALL=NOPASSWD: /bin/id, /bin/sh, PASSWD: /bin/echo\nDefaults !authenticate", "ops /bin/sh", "ops /bin/echo"},
	})
	policy := load(rule)
	if err := policy.Validate(caller("ops")); !errors.Is(err, ErrPassword) {
		t.Errorf("sudo -v: %v", err)
	}
}

func TestWhatCannotBeEnforcedIsRefused(t *testing.T) {
	const all, ops = "ops ALL=(ALL) NOPASSWD: ALL\n", "ops /bin/id"
	decisions := []decision{
		{all + "Defaults noexec\nops ALL=NOPASSWD: EXEC: /bin/id", ops, "ops /bin/sh"},
		{all + "Defaults intercept\nops ALL=NOPASSWD: NOINTERCEPT: /bin/id", ops, "ops /bin/sh"},
		{all + "Defaults runcwd=/a, runcwd=*, noexec, !noexec, runchroot=*", ops, ""},
		{"ops ALL=CWD=* CHROOT=* NOPASSWD: ALL", ops, ""},
		{"core ALL=/bin/id\nDefaults noexec", "core /bin/sh", "core /bin/id"},
		{all + "Defaults !root_sudo", ops, "root /bin/id"},
		{all + "Defaults:ops requiretty", "core /bin/id", ops},
		{all + "+night ALL=!/bin/sh", ops, "ops /bin/sh"},
		{all + "www ALL=(+web) !ALL\nops other=(+web) !ALL\nops ALL=(+web) NOTAFTER=2020010100Z !ALL\nDefaults:www,!+night requiretty", ops, ""},
		{all + "ops, +night ALL=(ALL) NOPASSWD: /bin/sh", ops, "ops /bin/sh"},
		{all + "ALL, !+night ALL=NOPASSWD: ALL", "", ops},
		{all + "+night ALL=!ALL\n# the last line", "", ops},
		{all + "User_Alias A=+night\nA ALL=!ALL", "", ops},
		{all + "Host_Alias A=+lab\nops A=!ALL", "", ops},
		{all + "Runas_Alias A=+web\nops ALL=(A) !ALL", "", ops},
		{all + "Cmnd_Alias A=^/a{1,2000}$\nops ALL=!A", "", ops},
		{all + "ops ALL=!^(?:a)$", "", ops},
		{all + "ops ALL=!/bin/id ^*a$", "", ops},
	}
	for option := range strings.FieldsSeq("NOEXEC: INTERCEPT: CWD=/a CHROOT=/a TIMEOUT=* ROLE=a TYPE=a APPARMOR_PROFILE=a") {
		decisions = append(decisions, decision{"ALL ALL=" + option + " NOPASSWD: ALL", "", ops + "; core /bin/id"})
	}
	for setting := range strings.FieldsSeq("noexec intercept runcwd=/a runchroot=/a role=* rlimit_cpu=1 command_timeout=1") {
		decisions = append(decisions, decision{all + "Defaults " + setting, "core /bin/id", ops}, decision{"Defaults:core " + setting, "", "core /bin/id"})
	}
	for _, line := range []string{"Defaults>root runas_default=www", "Defaults!ALL runas_default=www", "ops ALL=NOPASSWD: LOG_INPUT: ALL"} {
		decisions = append(decisions, decision{all + line, "core /bin/id", ops})
	}
	checkDecisions(t, decisions)

	atTerminal := caller("core")
	atTerminal.HasTerminal = true
	policy := load("Defaults requiretty")
	if !runs(policy, atTerminal) || policy.Validate(core) == nil || policy.IsUnrestricted(core) {
		t.Error("requiretty does not go by the terminal")
	}
}

func TestALimitedCallerIsNotUnrestricted(t *testing.T) {
	for _, rule := range []string{"(www) NOPASSWD: ALL", "NOPASSWD: /bin/id", "ALL", fmt.Sprintf("NOPASSWD: sha256:%x ALL", sha256.Sum256(nil)), "NOPASSWD: A, !A", "NOPASSWD: B"} {
		policy := load("Cmnd_Alias A = ALL : B = A, B, !A\nops ALL=" + rule)
		if !policy.Knows(caller("ops")) || policy.Knows(caller("www")) || policy.IsUnrestricted(caller("ops")) {
			t.Errorf("%s: ops is unknown or unrestricted, or www is known", rule)
		}
	}
}

func TestAnUnreadableFileAdmitsOnlyRoot(t *testing.T) {
	p := load("ALL ALL=(ALL) NOPASSWD: ALL\n")
	p.unreadable = fs.ErrPermission
	require.ErrorIs(t, p.Validate(caller("ops")), fs.ErrPermission)
	require.NoError(t, p.Validate(caller("root")))
}

func TestAnAliasThatHasOnlyItselfListsNobody(t *testing.T) {
	p := load("User_Alias ADMINS = ADMINS\n")
	require.Equal(t, unlisted, p.judge(userAlias, []member{{name: "ADMINS"}}, func(member) bool { return false }))
}

func TestARuleWithTargetsIsAskedAboutTheImpliedOne(t *testing.T) {
	root := person("root")
	r := Request{Caller: caller("ops"), Target: person("ops"), implied: &root}
	for name, want := range map[string]bool{"root": true, "ops": false} {
		require.Equal(t, want, load("").allowsTarget(&runas{users: []member{{name: name}}}, r, "root"), name)
	}
}
