package become

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/base/account"
	"github.com/corebox-os/corebox/pkg/base/tty"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// hostWith returns the files of a host on which core is in wheel.
func hostWith(sudoers string) fstest.MapFS {
	return fstest.MapFS{
		"etc/passwd":  {Data: []byte("root:x:0:0::/:/bin/sh\ncore:x:64123:64123::/:/bin/sh\nops:x:64124:64124::/:/bin/sh\nwww:x:33:33::/usr:/bin/sh\n")},
		"etc/group":   {Data: []byte("root:x:0:\nwheel:x:27:core\nstaff:x:50:ops\nlogs:x:4:www\n")},
		"etc/sudoers": {Data: []byte(sudoers)},
	}
}

func callOf(t *testing.T, name, sudoers string) call {
	t.Helper()
	root := hostWith(sudoers)
	db, err := account.Read(root)
	require.NoError(t, err)
	user, err := db.Find(name)
	require.NoError(t, err)
	return call{db: db, policy: loadPolicy(root, "wheel"), caller: describe(db, user)}
}

// workspace returns a directory that everybody can enter, and restores what prepare changes.
func workspace(t *testing.T) string {
	t.Helper()
	need.Root(t)
	dir := t.TempDir()
	require.NoError(t, os.Chmod(dir, 0o755))
	require.NoError(t, os.Chmod(dir+"/..", 0o755))
	t.Chdir(dir)
	umask := syscall.Umask(0o022)
	t.Cleanup(func() { syscall.Umask(umask) })
	return dir
}

func prepare(t *testing.T, name, sudoers string, r Request) (*exec.Cmd, error) {
	t.Helper()
	return callOf(t, name, sudoers).prepare(r, make([]*os.File, 3))
}

func TestAsWhomACommandRuns(t *testing.T) {
	workspace(t)
	for _, test := range []struct{ runas, user, group, want string }{
		{"", "", "", "0 0 [0]"},
		{"()", "", "", "64124 64124 [50 64124]"},
		{"(www)", "www", "", "33 33 [4 33]"},
		{"(www:staff)", "#33", "#50", "33 50 [4 33 50]"},
		{"(:logs)", "", "logs", "64124 4 [4 50 64124]"},
		{"(www)", "", "", "may not run"},
		{"()", "root", "", "may not run"},
		{"()", "", "root", "may not run"},
		{"(www)", "www", "staff", "may not run"},
		{"(ALL:ALL)", "#-1", "", "no such user"},
		{"(ALL:ALL)", "33", "", "no such user"},
		{"(ALL:ALL)", "", "#x", "no such group"},
		{"(ALL:ALL)", "", "#51", "no such group"},
	} {
		cmd, err := prepare(t, "ops", "ops ALL="+test.runas+" NOPASSWD: ALL", Request{User: test.user, Group: test.group, Command: []string{"/bin/sh"}})
		got := fmt.Sprint(err)
		if err == nil {
			as := cmd.SysProcAttr.Credential
			got = fmt.Sprint(as.Uid, as.Gid, slices.Sorted(slices.Values(as.Groups)))
		}
		if !strings.Contains(got, test.want) {
			t.Errorf("%+v: got %s", test, got)
		}
	}
}

func TestWhichProgramRuns(t *testing.T) {
	dir := workspace(t)
	require.NoError(t, os.MkdirAll("bin/inner", 0o755))
	require.NoError(t, os.MkdirAll("first/id", 0o755))
	require.NoError(t, os.WriteFile("bin/id", nil, 0o755))
	require.NoError(t, os.WriteFile("bin/text", nil, 0o644))
	require.NoError(t, os.Symlink("bin/id", "id"))
	require.NoError(t, os.Symlink("bin/inner", "link"))
	login := func(words ...string) Request { return Request{InHome: true, Command: append(loginWrapper(), words...)} }
	run := func(words ...string) Request { return Request{Dir: dir, Command: words} }
	for _, test := range []struct {
		rule    string
		request Request
		want    string
	}{
		{"DIR/bin/id -u", run("id", "-u"), "DIR/bin/id [id -u]"},
		{"DIR/bin/id -u", run("id", "-g"), "may not run"},
		{"DIR/bin/id", run("./id", "-u"), "DIR/bin/id [DIR/bin/id -u]"},
		{"DIR/bin/id", run(), "may not run"},
		{"DIR/bin/id", run("bin/id/x/.."), "no such program"},
		{"ALL", run("link/../id"), "DIR/bin/id [DIR/bin/id]"},
		{"ALL", run(dir + "/link/x"), "DIR/link/x [DIR/link/x]"},
		{"ALL", run("text"), "no such program"},
		{"ALL", run(), "/bin/sh [-sh]"},
		{"ALL", Request{InHome: true}, "/bin/sh [-sh]"},
		{"ALL", Request{InHome: true, Command: []string{"id", "a", "b", "c", "d"}}, "DIR/bin/id [id a b c d]"},
		{"/bin/sh -c id", login("id"), "/bin/sh [-sh -c id]"},
		{"/bin/sh -c id", run(login("id").Command...), "may not run"},
		{"/bin/sh -c id", login("id", "-u"), "may not run"},
		{"ALL", login("az;AZ", "", "$é_0", "\n`{"), "/bin/sh [-sh -c az\\;AZ '' \\$é_0 '\n'\\`\\{]"},
	} {
		rules := strings.ReplaceAll("Defaults secure_path=DIR/first:DIR/bin\nops ALL=NOPASSWD: "+test.rule, "DIR", dir)
		cmd, err := prepare(t, "ops", rules, test.request)
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint(cmd.Path, " ", cmd.Args)
		}
		if !strings.Contains(strings.ReplaceAll(got, dir, "DIR"), test.want) {
			t.Errorf("%s, %q: got %s, want %s", test.rule, test.request.Command, got, test.want)
		}
	}
}

func TestEnvironmentOfACommand(t *testing.T) {
	workspace(t)
	const rules = "Defaults secure_path=/s, umask=020\nops ALL=(ALL) NOPASSWD: /bin/sh"
	for _, test := range []struct {
		caller  string
		request Request
		want    string // empty for a refusal
	}{
		{"ops", Request{}, "HOME=/usr PATH=/s SUDO_UID=64124 SUDO_USER=ops USER=www"},
		{"ops", Request{KeepEnviron: true}, ""},
		{"ops", Request{Set: []string{"OWN=2"}}, ""},
		{"core", Request{Set: []string{"OWN=2", "SUDO_USER=root"}}, "HOME=/usr OWN=2 PATH=/s SUDO_UID=64123 SUDO_USER=core USER=www"},
		{"core", Request{KeepEnviron: true}, "HOME=/own OWN=1 PATH=/s SUDO_UID=64123 SUDO_USER=core USER=www"},
		{"core", Request{KeepEnviron: true, SetHome: true}, "HOME=/usr OWN=1 PATH=/s SUDO_UID=64123 SUDO_USER=core USER=www"},
		{"core", Request{KeepEnviron: true, InHome: true}, "HOME=/usr OWN=1 PATH=/s SUDO_UID=64123 SUDO_USER=core USER=www"},
	} {
		r := test.request
		r.User, r.Umask, r.Environ = "www", 0o005, []string{"HOME=/own", "OWN=1", "PATH=/own", "USER=own"}
		syscall.Umask(0)
		cmd, err := prepare(t, test.caller, rules, r)
		if (err != nil) != (test.want == "") {
			t.Errorf("%+v: %v", test, err)
		}
		if err != nil {
			continue
		}
		got := slices.DeleteFunc(slices.Sorted(slices.Values(cmd.Env)), func(variable string) bool {
			name, _, _ := strings.Cut(variable, "=")
			return !slices.Contains([]string{"HOME", "OWN", "PATH", "SUDO_UID", "SUDO_USER", "USER"}, name)
		})
		if umask := syscall.Umask(0); strings.Join(got, " ") != test.want || umask != 0o025 || !cmd.SysProcAttr.Setsid {
			t.Errorf("%+v: got %s, umask %#o, own session %t", test, got, umask, cmd.SysProcAttr.Setsid)
		}
	}
}

func TestWhereACommandStarts(t *testing.T) {
	dir := workspace(t)
	for name, gid := range map[string]int{"root": 0, "staff": 50, "own": 64124} {
		require.NoError(t, os.Mkdir(name, 0o750))
		require.NoError(t, os.Chown(name, 1, gid))
	}
	for _, test := range []struct {
		caller  string
		request Request
		want    string // empty for a refusal
	}{
		{"ops", Request{Dir: dir + "/staff"}, dir + "/staff"},
		{"ops", Request{Dir: dir + "/own"}, dir + "/own"},
		{"ops", Request{Dir: dir + "/root"}, ""},
		{"ops", Request{Dir: dir + "/root", InHome: true, Command: []string{"/bin/sh"}}, ""},
		{"ops", Request{Dir: dir + "/root", InHome: true}, "/usr"},
		{"ops", Request{Dir: dir + "/gone"}, "/"},
		{"core", Request{Dir: dir + "/root"}, dir + "/root"},
		{"core", Request{Dir: dir + "/gone"}, "/"},
	} {
		test.request.User = "www"
		_, err := prepare(t, test.caller, "ops ALL=(www) NOPASSWD: /bin/sh", test.request)
		got := ""
		if err == nil {
			got, err = syscall.Getwd()
		}
		if got != test.want {
			t.Errorf("%+v: got %q, %v", test, got, err)
		}
	}
}

func TestOnlyTheCallersTerminalChangesOwner(t *testing.T) {
	workspace(t)
	screen, line, err := tty.Pair()
	require.NoError(t, err)
	file, err := os.Create("file")
	require.NoError(t, err)
	for _, test := range []struct {
		input         *os.File
		onTerminal    bool
		before, after int
	}{{line, true, 64123, 33}, {line, false, 64123, 64123}, {line, true, 64124, 64124}, {file, true, 64123, 64123}} {
		require.NoError(t, test.input.Chown(test.before, -1))
		cmd, err := callOf(t, "core", "").prepare(Request{User: "www", OnTerminal: test.onTerminal}, []*os.File{test.input, nil, nil})
		require.NoError(t, err)
		var stat syscall.Stat_t
		require.NoError(t, syscall.Fstat(int(test.input.Fd()), &stat))
		if int(stat.Uid) != test.after || cmd.SysProcAttr.Setctty != test.onTerminal {
			t.Errorf("%s, %+v: the owner is %d", test.input.Name(), test, stat.Uid)
		}
	}
	for _, f := range []*os.File{screen, line, file} {
		require.NoError(t, f.Close())
	}
}

func TestWhoMayListWhat(t *testing.T) {
	const rules = "ops ALL=NOPASSWD: /bin/sh, !/bin/sh -i, ^/none$\nwww ALL=/bin/sh"
	for _, test := range []struct {
		caller  string
		request Request
		want    string
	}{
		{"ops", Request{Validate: true}, `0 "" <nil>`},
		{"www", Request{Validate: true}, "password is required"},
		{"www", Request{List: true}, "password is required"},
		{"ops", Request{List: true}, "User ops may run"},
		{"ops", Request{List: true, About: "ops"}, "User ops may run"},
		{"ops", Request{List: true, About: "www"}, "may not list"},
		{"core", Request{List: true, About: "www"}, "User www may run"},
		{"ops", Request{List: true, Command: []string{"/bin/sh", "-c"}}, `0 "/bin/sh -c\n" <nil>`},
		{"ops", Request{List: true, Command: []string{"/bin/sh"}, User: "www"}, `1 "" <nil>`},
		{"ops", Request{List: true, Command: []string{"/bin/sh", "-i"}}, `1 "" <nil>`},
		{"ops", Request{List: true, Command: []string{"/none"}}, `1 "" <nil>`},
	} {
		result, err := callOf(t, test.caller, rules).inquire(test.request)
		if got := fmt.Sprintf("%d %q %v", result.Code, result.Output, err); !strings.Contains(got, test.want) {
			t.Errorf("%+v: got %s", test, got)
		}
	}
}

func TestWhoIsAnAdministrator(t *testing.T) {
	for _, test := range []struct {
		user, sudoers, expires string
		want                   bool
	}{
		{"core", "", "", true},
		{"core", "", "1", false},
		{"root", "", "1", true},
		{"ops", "", "", false},
		{"ops", "ops ALL=NOPASSWD: ALL", "", true},
		{"ops", "ops 203.0.113.77=NOPASSWD: ALL", "", false},
		{"ops", "ops 127.0.0.1=NOPASSWD: ALL", "", false},
		{"core", "core ALL=!/bin/sh", "", false},
		{"core", "core 0.0.0.0/0, ::/0=!ALL", "", false},
	} {
		root, c := hostWith(test.sudoers), callOf(t, test.user, test.sudoers)
		root["etc/shadow"] = &fstest.MapFile{Data: []byte(test.user + ":*:19000:::::" + test.expires + ":\n")}
		if got := IsAdministrator(root, "wheel", c.db, c.caller.User); got != test.want {
			t.Errorf("%+v: got %t", test, got)
		}
	}
}
