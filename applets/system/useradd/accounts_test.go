package useradd

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/testbed/clitest"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

func TestMain(m *testing.M) {
	for name, main := range map[string]func(*cli.Call) error{
		"useradd": Main, "usermod": Usermod, "userdel": Userdel, "chage": Chage, "groupadd": Groupadd, "groupmod": Groupmod, "groupdel": Groupdel,
	} {
		if os.Args[0] == name {
			os.Exit(cli.Applet{Name: name, Main: main}.Run(name, os.Args[1:]))
		}
	}
	os.Exit(m.Run())
}

// scene gives a mount namespace an /etc and a /var of its own, and runs its arguments there. With boss, ops is not the last administrator.
const scene = `mount -n -t tmpfs -o mode=755 none /var; mount -n -t tmpfs -o mode=755 none /etc
mkdir -p /var/lib/corebox /var/mail /etc/ssh/authorized_keys.d /var/home/ops/sub /var/home/dev /var/srv; cd /etc
echo USERGROUPS_ENAB yes >login.defs; echo key >ssh/authorized_keys.d/ops; : >/var/home/ops/roots
chown 52001:52001 /var/home/ops /var/home/ops/sub; chown 52002 /var/home/dev
printf '%s\n' root:x:0:0::/:/bin/sh ops:x:52001:52001::/var/home/ops:/bin/sh dev:x:52002:52010::/var/home/dev:/bin/sh \
	app:x:52003:52010::/var/srv:/bin/sh boss:x:52004:52010::/:/bin/sh kvd:x:995:995::/none:/bin/false >passwd
printf '%s\n' root:x:0: wheel:x:27:boss,dev,ops ops:x:52001: staff:x:52010: logs:x:52011:dev >group
printf '%s\n' 'root:!:::::::' 'ops:$6$a$b:20000::::::' 'dev:!$6$a$b:20000:::::30000:' 'app:!:::::::' 'boss:$6$a$b:20000::::::' 'kvd:!:::::::' >shadow
eval "$2"
set +e; bash -c "$3 $1" >/dev/null 2>&1; echo "status $?"
sort passwd; sort group; sort shadow; find /var/home /var/srv -printf '%p %U %G\n' | sort; eval "$4"`

// play runs a command line with our tool or with Debian's, and returns the state after it.
func play(t *testing.T, isOurs bool, before, line, after string) string {
	need.Root(t)
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	name, args, _ := strings.Cut(line, " ")
	if isOurs {
		name = fmt.Sprintf("exec -a %s %q", name, self)
	}
	cmd := exec.Command("sh", "-ec", scene, "sh", args, before, name, after)
	cmd.Env = []string{"PATH=/usr/sbin:/usr/bin:/sbin:/bin"}
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS | syscall.CLONE_NEWNET}
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", line, err, out)
	}
	return string(out)
}

func TestSameAsShadowUtils(t *testing.T) {
	clitest.UseLocked(t)
	const lines = `usermod -c "On call" -s /bin/false -e 2030-12-31 -f 5 ops
		usermod -G logs,52010 ops
		usermod -aG logs,wheel ops
		usermod -G "" -e "" -U dev
		usermod -G logs,none ops
		usermod -u 52100 -g staff ops
		usermod -u 52100 app
		usermod -u 52002 ops
		usermod -ou 52002 ops
		usermod -l new -d /var/home/new -m ops
		usermod -l dev ops
		usermod -L ops
		usermod -U app
		usermod -p new ops
		usermod -e soon ops
		usermod -c x none
		usermod ops
		chage -m 1 -M 90 -W 7 -I 3 -d 0 -E -1 dev
		userdel ops
		userdel -r ops
		userdel -r dev
		userdel -r app
		userdel none
		groupadd -g 52500 new
		groupadd -g 52010 new
		groupadd -o -g 52010 new
		groupadd logs
		groupadd -f logs
		groupadd a:b
		groupmod -g 52600 -n crew staff
		groupmod -n logs staff
		groupmod -g 52011 staff
		groupdel logs
		groupdel staff
		groupdel none`
	for line := range strings.Lines(lines) {
		line = strings.TrimSpace(line)
		if ours, theirs := play(t, true, "", line, ""), play(t, false, "", line, ""); ours != theirs {
			t.Errorf("%s\ncorebox: %s\nDebian: %s", line, ours, theirs)
		}
	}
}

func TestRefusalsChangeNothing(t *testing.T) {
	const busy = "setpriv --reuid 52001 sleep 600 >/dev/null 2>&1 & until grep -q '^Uid:.52001' /proc/$!/status; do :; done"
	for _, test := range []struct{ before, line, after string }{
		{"", "userdel -f root", ""}, {"", "userdel kvd", ""}, {"", "usermod -u 52900 kvd", ""}, {"", "groupdel wheel", ""},
		{"", "usermod -c a:b ops", ""}, {"", "usermod -d /var/home/dev -m ops", ""}, {"", "usermod -d /var/new -m app", ""},
		{"", "usermod -l ../x ops", ""}, {"", "useradd -e soon new", ""},
		{busy, "userdel ops", "kill $!"},
	} {
		_, unchanged, _ := strings.Cut(play(t, false, "", "true", ""), "\n")
		if status, state, _ := strings.Cut(play(t, true, test.before, test.line, test.after), "\n"); status == "status 0" || state != unchanged {
			t.Errorf("%s: %s\n%s", test.line, status, state)
		}
	}
}

func TestTheLastAdministratorStays(t *testing.T) {
	for _, line := range []string{"userdel ops", "usermod -G logs ops", "usermod -s /bin/false ops"} {
		if got := play(t, true, "sed -i /^boss/d passwd shadow", line, ""); !strings.HasPrefix(got, "status 1\n") {
			t.Errorf("%s: %s", line, got)
		}
	}
}

func TestWhatGoesWithAUser(t *testing.T) {
	const keys = "echo keys: $(ls ssh/authorized_keys.d)."
	for _, test := range []struct{ before, line, want string }{
		{"", "userdel ops", "keys: ."},
		{"", "usermod -l new ops", "keys: new."},
		{"", "useradd -e 2030-12-31 -ou 52001 new", "new:!::::::22279:"},
		{"mount -n --bind /var/home/dev /var/home/ops/sub", "userdel -r ops", "/var/home/ops/roots"},
		{"echo guest:x:52009:52010::/var/home/ops/sub:/bin/sh >>passwd", "userdel -r ops", "/var/home/ops/sub"},
	} {
		if state := play(t, true, test.before, test.line, keys); !strings.Contains(state, test.want) {
			t.Errorf("%s: no %q in\n%s", test.line, test.want, state)
		}
	}
}
