//go:build full

package vm_test

import (
	"bufio"
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/creack/pty"
)

// vms are nodes that the real `corebox vm` runs.
type vms struct {
	t       *testing.T
	dir     string
	corebox []string // the command
}

// newVMs destroys the nodes in dir when the test ends.
func newVMs(t *testing.T, dir string, corebox ...string) vms {
	v := vms{t, dir, corebox}
	if corebox == nil {
		v.corebox = []string{filepath.Join(build, "corebox")}
	}
	v.destroyAtExit()
	t.Cleanup(func() {
		if output, err := v.command(context.Background(), "destroy").CombinedOutput(); err != nil {
			t.Errorf("destroy: %v\n%s", err, output)
		}
	})
	return v
}

// destroyAtExit destroys the nodes if a signal or a timeout ends the test without its cleanup.
// A detached shell waits on a pipe, which the cleanup writes to and the end of this process closes.
func (v vms) destroyAtExit() {
	reader, writer, err := os.Pipe()
	if err != nil {
		v.t.Fatal(err)
	}
	v.t.Cleanup(func() {
		_, err := writer.WriteString("\n")
		if err := errors.Join(err, writer.Close(), reader.Close()); err != nil {
			v.t.Error(err)
		}
	})
	detached := []string{"--fork", "sh", "-c", `read -r line || exec "$@"`, "sh"}
	destroy := v.command(v.t.Context(), "destroy")
	watcher := exec.CommandContext(v.t.Context(), "setsid", slices.Concat(detached, destroy.Args)...)
	watcher.Stdin = reader
	if err := watcher.Run(); err != nil {
		v.t.Fatal(err)
	}
}

func (v vms) command(ctx context.Context, verb string, args ...string) *exec.Cmd {
	return exec.CommandContext(ctx, v.corebox[0], slices.Concat(v.corebox[1:], []string{"vm", verb, "--dir", v.dir}, args)...)
}

func (v vms) try(verb string, args ...string) (string, error) {
	output, err := v.command(v.t.Context(), verb, args...).CombinedOutput()
	return strings.TrimSpace(string(output)), err
}

// want runs a verb that has to succeed with output that matches a pattern.
func (v vms) want(pattern, verb string, args ...string) string {
	v.t.Helper()
	output, err := v.try(verb, args...)
	if err != nil || !regexp.MustCompile(pattern).MatchString(output) {
		v.t.Fatalf("corebox vm %s %q: want %q, got (%v):\n%s", verb, args, pattern, err, output)
	}
	return output
}

// TestVM does what `make run` does, on a terminal, and then brings the same node back. It
// has neither root nor the checkout.
func TestVM(t *testing.T) {
	t.Parallel()
	home := t.TempDir()
	command(t, exec.Command("chmod", "755", filepath.Dir(home)))
	command(t, exec.Command("cp", build+"/corebox", build+"/corebox.raw", home))
	// Too long for a socket's address, with characters that QEMU and ssh give a meaning.
	v := newVMs(t, filepath.Join(home, "a, b %d "+strings.Repeat("x", 100)),
		"setpriv", "--reuid=nobody", "--regid=nogroup", "--clear-groups", "env", "-C", home, "HOME="+home, "./corebox")
	config := func(text string) string {
		path := writeConfig(t, filepath.Join(home, "node.yaml"), "#cloud-config\nwrite_files: [{path: /etc/note, content: "+text+"}]\n")
		command(t, exec.Command("chown", "-R", "nobody", home))
		return path
	}
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Minute)
	defer cancel()
	run := v.command(ctx, "up", "--console", "--offline", "--accel", "tcg", "--config", config("first"))
	terminal, err := pty.Start(run)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = terminal.Close() }()
	screen := bufio.NewScanner(terminal)
	until := func(keys, last string) (seen string) {
		t.Helper()
		if _, err := io.WriteString(terminal, keys); err != nil {
			t.Fatal(err)
		}
		for !strings.Contains(seen, last) {
			if !screen.Scan() {
				t.Fatalf("the terminal never showed %q:\n%s", last, seen)
			}
			seen += screen.Text() + "\n"
		}
		return seen
	}
	shown := until("", "vm destroy")
	if tour := strings.Index(shown, "PORTS ON"); tour < strings.LastIndex(shown, "\x1b[2J") || !strings.Contains(shown[:tour], "BdsDxe") {
		t.Errorf("the tour does not follow the firmware's output:\n%q", shown)
	}
	put := regexp.MustCompile(`curl -X PUT .*`).FindString(shown)
	if output := command(t, exec.Command("sh", "-c", put)); !strings.Contains(output, `"value":"hello"`) {
		t.Errorf("%s: %s", put, output)
	}
	until("echo $((6*7))-$(hostname)-$(cat /etc/note) | tee kept\r", "42-node1-first")
	if output, err := v.try("up", "--memory", "1024"); err == nil || !strings.Contains(output, "while it runs") {
		t.Errorf("changing a running node: %v %s", err, output)
	}
	until("\x01x", "shutting down")
	if err := run.Wait(); err != nil {
		t.Fatal(err)
	}
	v.want(`node1 +stopped`, "status")

	v.want("applied the changed config", "up", "--cpus", "2", "--config", config("second"))
	v.want("^42-node1-first\nhello\n2\nsecond$", "ssh", "cat kept; kvctl get /message --print-value-only; nproc; cat /etc/note")
	v.want("^$", "ssh", "ip -4 route show default") // it is still offline
	if _, err := v.try("ssh", "exit 7"); err == nil || err.Error() != "exit status 7" {
		t.Errorf("the command's exit code became %v", err)
	}

	supervisor, err := os.Readlink(filepath.Join(v.dir, "node1/vm"))
	if err != nil {
		t.Fatal(err)
	}
	command(t, exec.Command("sh", "-c", `kill -STOP $(cat "$0"/task/*/children)`, filepath.Dir(supervisor)))
	v.want("", "down", "--force")
	v.want(`node1 +stopped`, "status")
}
