// Package openssh runs the user's own ssh, so that its config, agent, known hosts and jump hosts
// apply. Contexts and nodectl install use it.
package openssh

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
	"unicode"
)

// A Target is where to log in. An empty user or port is left to ssh's config.
type Target struct {
	User, Host, Port string
	Options          []string // further arguments of ssh, which take precedence
}

// Parse reads [ssh://][USER@]HOST[:PORT]. An IPv6 address needs brackets only before a port.
func Parse(text string) (Target, error) {
	t := Target{Host: strings.TrimPrefix(text, "ssh://")}
	valid := true
	if user, host, hasUser := strings.CutLast(t.Host, "@"); hasUser {
		t.User, t.Host = user, host
		valid = isWord(t.User, "._-@+")
	}
	if net.ParseIP(t.Host) == nil {
		u := url.URL{Host: t.Host}
		t.Host, t.Port = u.Hostname(), u.Port()
	}
	if port, err := strconv.ParseUint(t.Port, 10, 16); t.Port != "" && (err != nil || port == 0) {
		valid = false
	}
	isHost := net.ParseIP(t.Host) != nil || isWord(t.Host, "._-+")
	if !valid || !isHost {
		return Target{}, fmt.Errorf("invalid address %.80q: expected [ssh://][USER@]HOST[:PORT]", text)
	}
	return t, nil
}

// isWord refuses what ssh would take for an option, or a ProxyCommand for shell syntax.
func isWord(text, punctuation string) bool {
	isOther := func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune(punctuation, r)
	}
	return text != "" && len(text) <= 255 && text[0] != '-' && !strings.ContainsFunc(text, isOther)
}

// String returns a URL that Parse reads.
func (t Target) String() string {
	host := strings.TrimSuffix(net.JoinHostPort(t.Host, t.Port), ":")
	if t.User == "" {
		return "ssh://" + host
	}
	return "ssh://" + t.User + "@" + host
}

// Command prepares a remote command, whose words arrive unchanged. It overrides those settings of
// the user's config that are meant for interactive logins.
func (t Target) Command(ctx context.Context, words ...string) *exec.Cmd {
	args := slices.Concat(t.Options, []string{"-T", "-a", "-x", "-o", "ClearAllForwardings=yes", "-o", "RemoteCommand=none", "-o", "PermitLocalCommand=no"})
	if t.User != "" {
		args = append(args, "-l", t.User)
	}
	if t.Port != "" {
		args = append(args, "-p", t.Port)
	}
	args = append(args, "--", t.Host)
	for _, word := range words {
		if !isWord(word, "._-/") {
			word = "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
		}
		args = append(args, word)
	}
	cmd := exec.CommandContext(ctx, "ssh", args...)
	cmd.Cancel = func() error {
		// At a prompt, ssh must get the chance to restore the terminal. Windows has no such signal.
		if cmd.Process.Signal(syscall.SIGTERM) == nil {
			return nil
		}
		return cmd.Process.Kill()
	}
	cmd.WaitDelay = time.Second // with ControlPersist, a child of ssh may keep the pipes open
	return cmd
}

// Output runs a remote command. The error has its standard error, and wraps an *exec.ExitError,
// whose code is 255 if ssh itself has failed.
func (t Target) Output(ctx context.Context, stdin io.Reader, words ...string) ([]byte, error) {
	var stdout, stderr tail
	cmd := t.Command(ctx, words...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = stdin, &stdout, &stderr
	err := cmd.Run()
	if stdout.isCut {
		return nil, fmt.Errorf("the remote command has printed more than %d MiB", maxOutput>>20)
	}
	if err != nil && !errors.Is(err, exec.ErrWaitDelay) {
		return stdout.data, explain(err, string(stderr.data))
	}
	return stdout.data, nil
}

const maxOutput = 4 << 20

// A tail keeps the last maxOutput bytes, so that a server cannot fill the workstation's memory.
type tail struct {
	data  []byte
	isCut bool
}

func (t *tail) Write(p []byte) (int, error) {
	t.data = append(t.data, p...)
	if excess := len(t.data) - maxOutput; excess > 0 {
		t.data, t.isCut = t.data[excess:], true
	}
	return len(p), nil
}

// AsRoot returns the words of a command that runs through sudo, unless the user is root.
func AsRoot(words ...string) []string {
	return append([]string{"sh", "-c", `[ "$(id -u)" = 0 ] || set -- sudo -n "$@"; exec "$@"`, "sh"}, words...)
}

// explain puts the end of what ssh has printed into one line that cannot control a terminal.
func explain(err error, stderr string) error {
	if errors.Is(err, exec.ErrNotFound) {
		return fmt.Errorf("%w; install OpenSSH's client", err)
	}
	const longest = 2000
	words := strings.FieldsFunc(stderr[max(0, len(stderr)-longest):], func(r rune) bool { return !unicode.IsPrint(r) })
	if len(words) == 0 {
		return fmt.Errorf("ssh has failed: %w", err)
	}
	return fmt.Errorf("%s (%w)", strings.Join(words, " "), err)
}
