package takeover

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strconv"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/arch"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/base/openssh"
)

const (
	// NodeUser gets the operator's keys.
	NodeUser = "core"
	// HelperVerb is the hidden verb of nodectl that runs a Server.
	HelperVerb = "install-helper"
	// restarting is the helper's last output before it ends a system.
	restarting = "corebox: restarting"
)

// A Shell runs a command on the server. The user "" is the one whom the operator has named.
type Shell func(ctx context.Context, user string, stdin io.Reader, words ...string) ([]byte, error)

// SSH returns a Shell that shares no connection and notices a dead one, because the server changes its system twice.
func SSH(target openssh.Target) Shell {
	return func(ctx context.Context, user string, stdin io.Reader, words ...string) ([]byte, error) {
		return asUser(target, user).Output(ctx, stdin, words...)
	}
}

func asUser(t openssh.Target, user string) openssh.Target {
	t.Options = []string{"-S", "none", "-o", "ConnectTimeout=30", "-o", "ServerAliveInterval=15", "-o", "ServerAliveCountMax=8"}
	if user != "" { // the old system must not ask for this user's password
		t.User, t.Options = user, append(t.Options, "-o", "PreferredAuthentications=publickey")
	}
	return t
}

// isDisconnected tells a failure of ssh from one of the command.
func isDisconnected(err error) bool {
	exit, hasExited := errors.AsType[*exec.ExitError](err)
	return hasExited && (exit.ExitCode() == 255 || !exit.Exited())
}

type stage string

const (
	foreign   stage = "another system"
	live      stage = "the live system"
	otherLive stage = "another live system"
	installed stage = "the installed system"
)

// probeScript needs only a POSIX shell, grep and sed. It runs WITHOUT sudo, which would hide the port and the home directory.
const probeScript = `echo
stage="` + string(foreign) + `"
if grep -qsx ID=corebox /usr/lib/os-release; then stage="` + string(installed) + `"; fi
if [ -e ` + liveDir + ` ]; then stage="` + string(otherLive) + `"; fi
if [ -e ` + orderFile + ` ]; then stage="` + string(live) + `"; fi
echo "stage=$stage"
echo "provisioning=$(systemctl is-active corebox-provision.service 2>/dev/null)"
echo "architecture=$(uname -m)"
echo "hostname=$(uname -n)"
echo "port=${SSH_CONNECTION##* }"
sed -n "s/^MemTotal: *\([0-9]*\).*/memory=\1/p" /proc/meminfo
if [ -e ` + refusedCheck + ` ]; then echo refused=yes; fi
sed s/^/notice=/ ` + refusalFile + ` 2>/dev/null
grep ^PRETTY_NAME= /etc/os-release
for keys in "$HOME/.ssh/authorized_keys" "$HOME/.ssh/authorized_keys2"; do sed s/^/key=/ "$keys"; echo; done`

// The helper has a tmpfs of its own: /run is small, and may forbid programs.
const (
	removeScript = "umount -l " + helperDir + " 2>/dev/null; rmdir " + helperDir + " 2>/dev/null; true"
	sendScript   = removeScript + "; set -e; mkdir -p " + helperDir + "; mount -t tmpfs -o mode=700,size=90% tmpfs " + helperDir +
		"; cd " + helperDir + "; gzip -dc >nodectl; chmod 700 nodectl"
)

// A Login is a way into the server, with what was found there.
type Login struct {
	User     string // as for a Shell
	Hostname string

	shell                Shell
	stage                stage
	architecture, system string
	port                 int   // on which sshd listens; a NAT may forward another
	memory               int64 // bytes
	keys                 []string
	notice               string // of refusalFile
	isRefused            bool   // its config is not applied
	isProvisioning       bool   // a slow boot starts sshd early, and may yet reboot
}

func probe(ctx context.Context, shell Shell, user string) (Login, error) {
	output, err := shell(ctx, user, strings.NewReader(probeScript), "sh")
	l, values := Login{User: user, shell: shell}, map[string]string{}
	for line := range strings.Lines(string(output)) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		values[name] = value
		switch name {
		case "key":
			l.keys = append(l.keys, strings.TrimSpace(value))
		case "notice":
			l.notice += strings.TrimSpace(value) + " "
		}
	}
	if values["stage"] == "" && len(output) > 0 { // a cloud's image says so which user to take
		return l, fmt.Errorf("cannot run commands there; it says: %.200s", bytes.TrimSpace(output))
	}
	l.stage, l.architecture, l.system = stage(values["stage"]), values["architecture"], strings.Trim(values["PRETTY_NAME"], `"`)
	l.Hostname, l.isProvisioning, l.isRefused = values["hostname"], values["provisioning"] == "activating", values["refused"] != ""
	l.port, _ = strconv.Atoi(values["port"]) // the plan refuses zeros
	kibibytes, _ := strconv.ParseInt(values["memory"], 10, 64)
	l.memory = kibibytes << 10
	return l, err
}

// checkProvisioned keeps a node out of any cluster while its config, which may name one, is not applied.
func (l Login) checkProvisioned() error {
	if !l.isRefused {
		return nil
	}
	reason, _, _ := strings.Cut(strings.TrimPrefix(l.notice, "This node is not provisioned: "), "Supply a config") // only to shorten it
	return fmt.Errorf("corebox is installed, but has not applied its config (%s); log in as %s, run 'sudo nodectl config apply' with a corrected one, and repeat this command without --config", strings.TrimSpace(reason), NodeUser)
}

// logIn also tries NodeUser, because an earlier run may have replaced the system.
func (i *Installation) logIn(ctx context.Context) (Login, error) {
	login, err := probe(ctx, i.Shell, "")
	if !isDisconnected(err) {
		return login, err
	}
	ours, second := probe(ctx, i.Shell, NodeUser)
	if second == nil && ours.stage != foreign {
		return ours, nil
	}
	if isDenied(err) && isDisconnected(second) && !isDenied(second) {
		return login, fmt.Errorf("%w; the server then turned a connection away, as it does after several failed logins: wait a minute, and log in as %s if it runs corebox", err, NodeUser)
	}
	return login, err
}

func isDenied(err error) bool { return strings.Contains(err.Error(), "Permission denied") }

func (i *Installation) await(ctx context.Context, wanted stage, timeout time.Duration) (Login, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	last, pause := errors.New("no response"), 5*time.Second
	for {
		login, err := probe(ctx, i.Shell, NodeUser)
		switch {
		case ctx.Err() != nil:
			return login, fmt.Errorf("%s was not reached: %w", wanted, last)
		case err != nil:
			last = err
			if isDenied(err) { // the old system is up, and may ban a client that keeps failing
				pause *= 2
			}
		case login.isProvisioning:
			last = errors.New("it is still applying its settings")
		case login.stage == wanted:
			return login, nil
		default:
			last = fmt.Errorf("it runs %s", login.stage)
		}
		clock.Sleep(ctx, pause)
	}
}

// AsRoot runs a command, and returns its standard output.
func (l Login) AsRoot(ctx context.Context, stdin io.Reader, words ...string) ([]byte, error) {
	return l.shell(ctx, l.User, stdin, openssh.AsRoot(words...)...)
}

func (l Login) sendHelper(ctx context.Context, compressed io.Reader) error {
	if _, err := l.AsRoot(ctx, compressed, "sh", "-c", sendScript); err != nil {
		return fmt.Errorf("cannot send the installer, which needs root or sudo without a password: %w", err)
	}
	return nil
}

func (l Login) removeHelper(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 30*time.Second)
	defer cancel()
	_, _ = l.AsRoot(ctx, nil, "sh", "-c", removeScript) // a reboot does that too
}

func (l Login) helper(ctx context.Context, stdin io.Reader, verb string) ([]byte, error) {
	return l.AsRoot(ctx, stdin, l.helperWords(verb)...)
}

// HelperCommand prepares a verb of the helper that keeps its connection. The target is the one of the Shell.
func (l Login) HelperCommand(ctx context.Context, target openssh.Target, verb string) *exec.Cmd {
	return asUser(target, l.User).Command(ctx, openssh.AsRoot(l.helperWords(verb)...)...)
}

// Architecture returns the server's, or an error if corebox does not run on that.
func (l Login) Architecture() (arch.Arch, error) {
	architecture, err := arch.Parse(l.architecture)
	if err != nil {
		return "", fmt.Errorf("its architecture is %.20s, and corebox runs on x86-64 and arm64", l.architecture)
	}
	return architecture, nil
}

func (l Login) helperWords(verb string) []string {
	program := "nodectl"
	if l.stage == foreign {
		program = helperDir + "/nodectl"
	}
	return []string{program, HelperVerb, verb}
}

// disconnectBy runs a verb that ends the server's system, and may take the connection with it.
func (l Login) disconnectBy(ctx context.Context, verb string) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	output, err := l.helper(ctx, nil, verb)
	if !isDisconnected(err) && ctx.Err() == nil {
		return err
	}
	// The login itself may have failed, as under a firewall's limit on connections in 30 seconds.
	// A server that has restarted after all refuses the verb.
	for isDisconnected(err) && !bytes.Contains(output, []byte(restarting)) {
		if !clock.Sleep(ctx, 35*time.Second) {
			return nil
		}
		output, err = l.helper(ctx, nil, verb)
	}
	return nil
}

func (l Login) survey(ctx context.Context, q query) (f facts, err error) {
	text, _ := json.Marshal(q) // no field can fail
	output, err := l.helper(ctx, bytes.NewReader(text), "survey")
	if err != nil {
		return f, fmt.Errorf("cannot survey it: %w", err)
	}
	err = json.Unmarshal(lastLine(output), &f)
	return f, err
}

// compare returns what the live system's network lacks.
func (l Login) compare(ctx context.Context) (missing []string, err error) {
	output, err := l.helper(ctx, nil, "compare")
	if err != nil {
		return nil, err
	}
	err = json.Unmarshal(lastLine(output), &missing)
	return missing, err
}

// lastLine skips what a shell's start-up file may have printed.
func lastLine(output []byte) []byte {
	output = bytes.TrimSpace(output)
	return output[bytes.LastIndexByte(output, '\n')+1:]
}
