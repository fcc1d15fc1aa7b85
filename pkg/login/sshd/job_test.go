package sshd

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/crypto/ssh"
)

// A console is a session's channel without input.
type console struct {
	ssh.Channel
	output, stderr bytes.Buffer
}

func (*console) Read([]byte) (int, error)                       { return 0, io.EOF }
func (c *console) Write(p []byte) (int, error)                  { return c.output.Write(p) }
func (c *console) Stderr() io.ReadWriter                        { return &c.stderr }
func (*console) SendRequest(string, bool, []byte) (bool, error) { return true, nil }
func (*console) CloseWrite() error                              { return nil }
func (*console) Close() error                                   { return nil }

// session logs in with a key that has options. ask makes a request, and returns the session's output.
func (g gate) session(options, settings string) (ask func(kind string, fields ...string) (string, error)) {
	key := g.newKey()
	g.write(ownKeys, options+" "+listing(key))
	g.write(settingsFile, settings)
	c := g.expect(key, ssh.Config{}, true)
	c.server.SFTP = []string{"sftp", "-test.run=^$"} // this program, with nothing to do
	c.listeners, c.start = map[string]net.Listener{}, make(chan func())
	c.watchActivity()
	go func() {
		for do := range c.start {
			do()
		}
	}()
	out := &console{}
	j := &job{connection: c, channel: c.track(out)}
	g.Cleanup(func() {
		c.closeListeners()
		close(c.start)
		if j.terminal != nil {
			g.try(errors.Join(j.terminal.screen.Close(), j.terminal.line.Close()))
		}
	})
	return func(kind string, fields ...string) (string, error) {
		request := &ssh.Request{Type: kind}
		for _, field := range fields {
			request.Payload = append(request.Payload, ssh.Marshal(struct{ Text string }{field})...)
		}
		run, err := j.handle(request)
		if run != nil {
			run()
		}
		return out.output.String(), err
	}
}

func TestWhatASessionMayAskFor(t *testing.T) {
	g := newGate(t)
	const terminal, agent, sftp = "pty-req,xterm,,,,,", "auth-agent-req@openssh.com", "subsystem,sftp" // an empty field is also the number 0
	for _, c := range []struct{ options, settings, granted, refused string }{
		{"no-pty", "", agent, terminal},
		{"no-agent-forwarding", "", terminal, agent + " " + terminal},
		{"", "", "exec,true", "exec,true shell " + sftp + " " + terminal},
		{"", "", "", "subsystem,other x11-req env,LD_PRELOAD,x"},
		{"", "ForceCommand internal-sftp", "", "exec,true shell"},
		{"", "AcceptEnv *", "env,A,x", "env,PATH,x env,HOME,x env,SHELL,x env,USER,x env,LOGNAME,x env,PATH=x,x env,,x env,A,\x00"},
		{"", "AcceptEnv *", strings.Repeat("env,A,x ", 100), "env,A,x"},
	} {
		ask := g.session(c.options, c.settings)
		for i, request := range strings.Fields(c.granted + " " + c.refused) {
			fields := strings.Split(request, ",")
			_, err := ask(fields[0], fields[1:]...)
			require.Equal(t, i < len(strings.Fields(c.granted)), err == nil, "%s%s: %s: %v", c.options, c.settings, request, err)
		}
	}
}

func TestAForcedCommandReplacesEveryOther(t *testing.T) {
	g := newGate(t)
	for kind, argument := range map[string]string{"exec": "echo own", "shell": "", "subsystem": "sftp"} {
		ask := g.session(`command="echo forced $A $B $USER ${SSH_CLIENT%% *}"`, "AcceptEnv *\nSetEnv A=server")
		for _, name := range []string{"A", "B", "SSH_CLIENT"} {
			_, err := ask("env", name, "client")
			require.NoError(t, err)
		}
		output, err := ask(kind, argument)
		require.NoError(t, err)
		require.Equal(t, "forced server client ops 127.0.0.1\n", output, kind)
	}
}

func TestAShellThatRunsNothingGetsNoFiles(t *testing.T) {
	g := newGate(t)
	for _, shell := range []string{"/bin/sh", "/bin/false", "/bin/true"} {
		g.write("etc/passwd", fmt.Sprintf("ops:x:%d:%d::%s/home:%s\n", os.Getuid(), os.Getgid(), g.root, shell))
		_, err := g.session("", "")("subsystem", "sftp")
		require.Equal(t, shell == "/bin/sh", err == nil, "%s: %v", shell, err)
	}
}
