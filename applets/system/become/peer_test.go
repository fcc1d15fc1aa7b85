package become

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/corebox-os/corebox/pkg/testbed/clitest"
)

// A pair is our sudo and Debian's over the same accounts and sudoers.
type pair struct{ *host }

const (
	pairPasswd = "root:x:0:0::/:/bin/sh\nboss:x:64123:64123::/:/bin/sh\nops:x:64124:64124::/:/bin/sh\nwww:x:64126:64126::/usr:/bin/sh\n" +
		"closed:x:64129:64126::/:/usr/sbin/nologin\n"
	pairGroup = "root:x:0:\nboss:x:64123:\nops:x:64124:\nwheel:x:64125:boss\nwww:x:64126:\nstaff:x:64127:ops\nlogs:x:64128:www\n"
	// pairSudoers spells out what holds for our sudo without being written.
	pairSudoers = "Defaults !fqdn, !pam_session, !pam_acct_mgmt, !pam_setcred, umask=0022\n" +
		"Defaults secure_path=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/opt/bin\n"
	impliedRules = "root ALL=(ALL:ALL) NOPASSWD: ALL\n%wheel ALL=(ALL:ALL) NOPASSWD: ALL\n"
)

// startPair returns nil in the process that only runs the test again, in namespaces of its own.
// There the test's etc is /etc, and the other sudo is setuid on a tmpfs at /mnt.
func startPair(t *testing.T) *pair {
	const marker = "SUDO_TEST_PEER"
	if os.Getenv(marker) == "" {
		t.Parallel()
		clitest.UseLocked(t)
		child := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$", fmt.Sprint("-policies=", *policies))
		child.Env = append(os.Environ(), marker+"=1")
		child.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS | syscall.CLONE_NEWNET | syscall.CLONE_NEWUTS}
		if out, err := child.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		return nil
	}
	p := &pair{startHost(t)}
	p.write("etc/passwd", pairPasswd)
	p.write("etc/group", pairGroup)
	out, err := exec.Command("sh", "-ec", `mount -n -t tmpfs -o mode=755 none /mnt; mount -n -t tmpfs none /run
		cp /usr/bin/sudo /usr/sbin/visudo /mnt; chmod 4755 /mnt/sudo
		cp -r /usr/libexec/sudo /mnt/plugins; mount -n --bind /mnt/plugins /usr/libexec/sudo # they must belong to root
		hostname node.example; ip link add eth0 type veth; ip address add 10.1.2.3/24 dev eth0; ip link set eth0 up
		cd "$1"; mkdir etc/pam.d etc/sudoers.d; ln -s /usr/bin/id id; ln -s /usr/bin/id true
		printf '%s required pam_permit.so\n' auth account session >etc/pam.d/other
		mount -n --bind etc /etc`, "sh", p.dir).CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return p
}

func (h *host) write(name, text string) { h.try(os.WriteFile(h.dir+"/"+name, []byte(text), 0o644)) }

// run calls one of the two, and returns its output with the exit code, and its messages.
func (p *pair) run(isOurs bool, uid uint32, umask int, args ...string) (result, messages string) {
	cmd := p.command(uid)
	cmd.Args = slices.Concat([]string{"sudo", "--socket=" + p.socket, "-n"}, args)
	if !isOurs {
		cmd.Path, cmd.Args = "/mnt/sudo", slices.Delete(cmd.Args, 1, 2)
	}
	cmd.Env = []string{"PATH=/usr/bin", "HOME=/nowhere", "LANG=C", "LC_TIME=../x", "TZ=UTC", "OWN=own", "BASH_ENV=/x", "COLUMNS=500"}
	cmd.SysProcAttr.Setsid = true
	cmd.SysProcAttr.Credential.Groups = map[uint32][]uint32{64123: {64125}, 64124: {64127}}[uid]
	var stderr strings.Builder
	cmd.Stderr = &stderr
	defer syscall.Umask(syscall.Umask(umask))
	out, _ := cmd.Output() // the exit code tells
	return fmt.Sprintf("%s(%d)", out, cmd.ProcessState.ExitCode()), stderr.String()
}

// TestSameAsSudo holds that both do the same for each call of testdata/sudo.cases. Where sudo has
// changed since 1.9.13 and ours has kept its behaviour, a case says how our output begins.
func TestSameAsSudo(t *testing.T) {
	p := startPair(t)
	if p == nil {
		return
	}
	cases, err := os.ReadFile("testdata/sudo.cases")
	p.try(err)
	rules, granted := "", 0
	for line := range strings.Lines(string(cases)) {
		line = strings.TrimSuffix(line, "\n")
		call, isCall := strings.CutPrefix(line, "\t")
		if !isCall {
			rules = strings.ReplaceAll(line, " ;; ", "\n") + "\n"
			continue
		}
		call, isStricter := strings.CutSuffix(call, " | stricter")
		call, kept, isKept := strings.Cut(call, " | ours ")
		call, isExempt := strings.CutSuffix(call, " | exempt")
		implied := impliedRules
		if isExempt { // only where it matters, because sudo -l would list it
			implied += "Defaults:%wheel !authenticate\n"
		}
		call, script, _ := strings.Cut(call, " | ")
		words := strings.Fields(call)
		uid, umask, args := map[string]uint32{"root": 0, "boss": 64123, "ops": 64124}[words[0]], 0o007, words[1:]
		if script != "" {
			args = append(args, "sh", "-c", script)
		}
		p.write("etc/sudoers", pairSudoers+rules)
		ours, ourMessages := p.run(true, uid, umask, args...)
		p.write("etc/sudoers", pairSudoers+implied+rules)
		theirs, theirMessages := p.run(false, uid, umask, args...)
		if strings.HasSuffix(theirs, "(0)") {
			granted++
		}
		agree := strings.Join(strings.Fields(ours), " ") == strings.Join(strings.Fields(theirs), " ")
		if isStricter {
			agree = ours == "(1)" && !agree
		}
		if isKept {
			agree = strings.HasPrefix(ours, kept) && !agree
		}
		isSilent := ourMessages == "" && strings.Contains(theirMessages, "/etc/sudoers:")
		if !agree || isSilent {
			t.Errorf("%s%s\ncorebox: %s %s\nsudo:    %s %s", rules, line, ours, ourMessages, theirs, theirMessages)
		}
	}
	if granted < 50 {
		t.Errorf("the other sudo ran only %d commands", granted)
	}
}

// TestSameAsVisudo holds that both accept the same lines, and know the same Defaults.
func TestSameAsVisudo(t *testing.T) {
	p := startPair(t)
	if p == nil {
		return
	}
	cases, err := os.ReadFile("testdata/visudo.cases")
	p.try(err)
	for line := range strings.Lines(string(cases)) {
		p.write("candidate", strings.ReplaceAll(line, " ;; ", "\n"))
		ours, ourErr := (&exec.Cmd{Path: "/proc/self/exe", Args: []string{"visudo", "-cf", p.dir + "/candidate"}}).CombinedOutput()
		theirs, theirErr := exec.Command("/mnt/visudo", "-cf", p.dir+"/candidate").CombinedOutput()
		agree := (ourErr == nil) == (theirErr == nil)
		if strings.HasSuffix(line, " # stricter\n") {
			agree = ourErr != nil && theirErr == nil
		}
		if !agree {
			t.Errorf("%scorebox: %svisudo:  %s", line, ours, theirs)
		}
	}
}

func TestVisudoEdits(t *testing.T) {
	file := t.TempDir() + "/ops"
	const rule = "ops ALL=(ALL) NOPASSWD: ALL\n"
	for _, edit := range []struct {
		text    string
		isValid bool
	}{{rule, true}, {"ops ALL\n", false}} {
		if err := os.WriteFile(file+".new", []byte(edit.text), 0o644); err != nil {
			t.Fatal(err)
		}
		cmd := &exec.Cmd{Path: "/proc/self/exe", Args: []string{"visudo", "-f", file}, Env: []string{"EDITOR=/bin/cp " + file + ".new"}}
		out, err := cmd.CombinedOutput()
		installed, _ := os.ReadFile(file)
		draft, _ := os.ReadFile(file + ".tmp")
		if (err == nil) != edit.isValid || string(installed) != rule || (string(draft) == edit.text) == edit.isValid {
			t.Errorf("%q: %v, %s; installed %q, draft %q", edit.text, err, out, installed, draft)
		}
	}
}
