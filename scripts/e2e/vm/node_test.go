// Package vm_test boots the image that `make image` built, under UEFI firmware in QEMU,
// and looks at it from the console and over ssh. A test waits for what it wants to see and
// never sleeps; the console's log of a failed one stays in build/logs.
package vm_test

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/corebox-os/corebox/scripts/vm"
)

const build = "../../../build"

// A node is a booted machine that a test can talk to.
type node struct {
	*vm.Machine
	t   *testing.T
	key string
}

// boot starts a node and waits until it is up and healthy.
func boot(t *testing.T, config vm.Config) *node {
	t.Helper()
	n := start(t, config)
	n.up()
	return n
}

// start switches a machine on, with a key for core to come in with.
func start(t *testing.T, config vm.Config) *node {
	t.Helper()
	return startWith(t, config, vm.New)
}

func startWith(t *testing.T, config vm.Config, switchOn func(context.Context, vm.Config) (*vm.Machine, error)) *node {
	t.Helper()
	config.Dir = t.TempDir()
	if config.Image == "" {
		config.Image = filepath.Join(build, "corebox.raw")
	}
	key := filepath.Join(config.Dir, "key")
	if output, err := exec.Command("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key).CombinedOutput(); err != nil {
		t.Fatalf("ssh-keygen: %v\n%s", err, output)
	}
	public, err := os.ReadFile(key + ".pub")
	if err != nil {
		t.Fatal(err)
	}
	// The console shows what systemd does: boot waits for the last of it.
	if !config.SecureBoot { // a signed image has its own arguments
		config.Cmdline = strings.TrimSpace("systemd.show_status=yes " + config.Cmdline)
	}
	secrets := map[string]string{"ssh.authorized_keys.core": string(public)}
	maps.Copy(secrets, config.Secrets)
	config.Secrets = secrets
	logs := filepath.Join(build, "logs")
	if err := os.MkdirAll(logs, 0o755); err != nil {
		t.Fatal(err)
	}
	log, err := os.Create(filepath.Join(logs, strings.ReplaceAll(t.Name(), "/", "-")+"-"+filepath.Base(config.Dir)+".log"))
	if err != nil {
		t.Fatal(err)
	}
	config.Log = log
	machine, err := switchOn(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if machine.Running() {
			machine.PowerCut()
		}
		log.Close()
		if t.Failed() {
			t.Logf("the console's log is in %s", log.Name())
		} else {
			os.Remove(log.Name())
		}
	})
	return &node{machine, t, key}
}

// in returns the node for use in a subtest.
func (n *node) in(t *testing.T) *node { return &node{n.Machine, t, n.key} }

func (n *node) up() {
	n.t.Helper()
	if err := n.Boot(n.t.Context()); err != nil {
		n.t.Fatal(err)
	}
}

// expect waits for a line on the console, for as long as a boot may take.
func (n *node) expect(pattern string) []string {
	n.t.Helper()
	ctx, cancel := context.WithTimeout(n.t.Context(), 20*time.Minute)
	defer cancel()
	match, err := n.Console.Expect(ctx, pattern)
	if err != nil {
		n.t.Fatal(err)
	}
	return match
}

// client returns an OpenSSH program that knows the node as corebox, as after `make run`.
func (n *node) client(program string, args ...string) *exec.Cmd {
	n.t.Helper()
	port, err := n.Port(22)
	if err != nil {
		n.t.Fatal(err)
	}
	config := filepath.Join(filepath.Dir(n.key), "ssh-config")
	if err := vm.WriteSSHConfig(config, n.key, port); err != nil {
		n.t.Fatal(err)
	}
	return exec.CommandContext(n.t.Context(), program, append([]string{"-F", config}, args...)...)
}

// try runs a command on the node over ssh and returns what it printed on both streams.
func (n *node) try(command string) (string, error) {
	n.t.Helper()
	output, err := n.client("ssh", "corebox", command).CombinedOutput()
	return strings.TrimSpace(string(output)), err
}

// run is try for a command that has to succeed.
func (n *node) run(command string) string {
	n.t.Helper()
	output, err := n.try(command)
	if err != nil {
		n.t.Fatalf("on the node, %s: %v\n%s", command, err, output)
	}
	return output
}

// store asks the node's store for the key /message, from outside and with curl.
func (n *node) store(args ...string) string {
	n.t.Helper()
	port, err := n.Port(2379)
	if err != nil {
		n.t.Fatal(err)
	}
	args = append(args, "-sS", "--max-time", "60", fmt.Sprintf("http://127.0.0.1:%d/v2/keys/message", port))
	output, err := exec.CommandContext(n.t.Context(), "curl", args...).CombinedOutput()
	if err != nil {
		n.t.Fatalf("curl: %v\n%s", err, output)
	}
	return string(output)
}

// pipe runs a command on the node with input.
func (n *node) pipe(input []byte, command string) []byte {
	n.t.Helper()
	cmd := n.client("ssh", "corebox", command)
	cmd.Stdin = bytes.NewReader(input)
	var messages bytes.Buffer
	cmd.Stderr = &messages
	output, err := cmd.Output()
	if err != nil {
		n.t.Fatalf("on the node, %s: %v\n%s%s", command, err, messages.String(), output)
	}
	return output
}
