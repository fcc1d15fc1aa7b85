package sshd

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/crypto/ssh"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/bulk"
	"github.com/corebox-os/corebox/pkg/base/tty"
	"github.com/corebox-os/corebox/pkg/login/session"
	"github.com/corebox-os/corebox/pkg/login/sshconfig"
)

// A job is one program that the client runs: a session channel of RFC 4254, section 6.
type job struct {
	*connection
	channel  *channel
	environ  []string
	terminal *terminal // nil without one
	cmd      *exec.Cmd // nil until it is started
	greeting string
}

func (c *connection) serveSession(offered ssh.NewChannel) {
	select {
	case c.sessions <- struct{}{}:
		defer func() { <-c.sessions }()
	case <-time.After(time.Second): // for a session that the client has just closed
		offered.Reject(ssh.Prohibited, "MaxSessions allows no further session")
		return
	}
	channel, requests, err := offered.Accept()
	if err != nil {
		return
	}
	j := &job{connection: c, channel: c.track(channel)}
	defer j.channel.Close()
	defer func() {
		if j.terminal != nil {
			j.terminal.screen.Close() // hangs up
		}
	}()
	for request := range requests {
		run, err := j.handle(request)
		if err != nil {
			c.log.WithField("request", request.Type).WithError(err).Debug("refused a request")
		}
		if request.WantReply {
			request.Reply(err == nil, nil)
		}
		if run != nil {
			go run()
		}
	}
}

var errUnknown = errors.New("unknown request type")

// handle does what the client asks for. What it returns besides is to be run after the
// client has its answer.
func (j *job) handle(r *ssh.Request) (run func(), err error) {
	switch r.Type {
	case "env":
		return nil, j.setVariable(r.Payload)
	case "pty-req":
		return nil, j.makeTerminal(r.Payload)
	case "window-change":
		return nil, j.resize(r.Payload)
	case "auth-agent-req@openssh.com":
		return nil, j.forwardAgent()
	case "signal":
		return nil, j.signal(r.Payload)
	case "shell":
		return j.startShell("", "session:shell")
	case "exec":
		var asked struct{ Command string }
		if err := ssh.Unmarshal(r.Payload, &asked); err != nil {
			return nil, err
		}
		return j.startShell(asked.Command, "session:command")
	case "subsystem":
		var asked struct{ Name string }
		if err := ssh.Unmarshal(r.Payload, &asked); err != nil {
			return nil, err
		}
		return j.startSubsystem(asked.Name)
	}
	return nil, errUnknown
}

// setVariable takes what AcceptEnv names, except what says who the user is.
func (j *job) setVariable(payload []byte) error {
	var asked struct{ Name, Value string }
	if err := ssh.Unmarshal(payload, &asked); err != nil {
		return err
	}
	isMalformed := asked.Name == "" || strings.Contains(asked.Name, "=") || strings.Contains(asked.Name+asked.Value, "\x00")
	isIdentity := slices.Contains([]string{"HOME", "SHELL", "USER", "LOGNAME", "PATH"}, asked.Name)
	if isMalformed || isIdentity || !j.settings.AcceptsVariable(asked.Name) || len(j.environ) >= 100 {
		return errors.New("this variable is not accepted")
	}
	j.environ = append(j.environ, asked.Name+"="+asked.Value)
	return nil
}

var errStarted = errors.New("the session is already running a command")

// startSubsystem starts what sshd_config has for a subsystem, or the forced command.
func (j *job) startSubsystem(name string) (run func(), err error) {
	subsystem, ok := j.settings.Subsystem(name)
	if !ok {
		return nil, fmt.Errorf("there is no subsystem %q", name)
	}
	kind := "session:subsystem:" + name
	if options, ok := sshconfig.InternalSFTP(j.rights.Command); ok {
		return j.startSFTP(options, kind)
	}
	if j.rights.Command != "" || subsystem.Command != "" {
		return j.startShell(cmp.Or(subsystem.Command, "internal-sftp"), kind)
	}
	if subsystem.NeedsShell {
		if err := j.checkSFTP(); err != nil {
			return nil, err
		}
	}
	return j.startSFTP(subsystem.Options, kind)
}

func (j *job) startSFTP(options []string, kind string) (run func(), err error) {
	if j.cmd != nil {
		return nil, errStarted
	}
	j.cmd = &exec.Cmd{Path: "/proc/self/exe", Args: slices.Concat(j.server.SFTP, options), Env: j.person.Environ()}
	if j.settings.Chroot(j.person.User) == "" {
		return j.startProgram(kind)
	}
	j.channel.limit(kind, "session")
	return j.sftpInChroot(options)
}

// startShell starts the user's shell, with a command or for a person. kind is what
// ChannelTimeout calls the session.
func (j *job) startShell(original, kind string) (run func(), err error) {
	if j.cmd != nil {
		return nil, errStarted
	}
	if _, ok := sshconfig.InternalSFTP(j.rights.Command); ok {
		return nil, errors.New("only SFTP is allowed")
	}
	command, name := cmp.Or(j.rights.Command, original), filepath.Base(j.person.Shell)
	j.cmd = &exec.Cmd{Path: j.person.Shell, Args: []string{name, "-c", command}}
	if command == "" {
		j.cmd.Args = []string{"-" + name}
		if j.terminal != nil && j.settings.Is("printmotd", "yes") {
			j.greeting = j.person.News(os.DirFS(j.server.Root))
		}
	}
	assigned := slices.Clone(j.settings.Args("setenv"))
	slices.Reverse(assigned) // the first value of a name counts
	j.cmd.Env = session.Merge(j.person.Environ(), j.environ, assigned, []string{
		fmt.Sprintf("SSH_CLIENT=%s %d %d", j.from.Addr(), j.from.Port(), j.to.Port()),
		"SSH_CONNECTION=" + j.endpoints(),
	})
	if original != "" && original != command {
		j.cmd.Env = append(j.cmd.Env, "SSH_ORIGINAL_COMMAND="+original)
	}
	if j.authInfo != "" {
		j.cmd.Env = append(j.cmd.Env, "SSH_USER_AUTH="+j.authInfo)
	}
	return j.startProgram(kind)
}

func (j *job) startProgram(kind string) (run func(), err error) {
	j.channel.limit(kind, "session")
	if j.terminal != nil {
		return j.startOnTerminal(), nil
	}
	return j.startOnPipes()
}

// launch starts the program on the thread that is marked as the person's.
func (j *job) launch() (err error) {
	j.onMarkedThread(func() { err = j.cmd.Start() })
	return err
}

// fail says that the program could not be started, as a shell would.
func (j *job) fail(err error) {
	if pathErr, ok := errors.AsType[*fs.PathError](err); ok {
		err = pathErr.Err
	}
	fmt.Fprintf(j.channel.Stderr(), "sshd: cannot run %s: %v\r\n", j.cmd.Path, err)
	j.channel.SendRequest("exit-status", false, ssh.Marshal(struct{ Code uint32 }{127}))
}

func (j *job) startOnTerminal() func() {
	t := j.terminal
	j.cmd.Env = append(j.cmd.Env, "TERM="+t.kind, "SSH_TTY="+t.line.Name())
	j.cmd.Stdin, j.cmd.Stdout, j.cmd.Stderr = t.line, t.line, t.line
	j.cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	err := j.launch()
	t.line.Close()
	return func() {
		defer j.channel.Close()
		if err != nil {
			j.fail(err)
			return
		}
		io.WriteString(j.channel, strings.ReplaceAll(j.greeting, "\n", "\r\n"))
		go io.Copy(t.screen, j.channel)
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			j.cmd.Wait()
		}()
		tty.Show(j.channel, t.screen, ended)
		<-ended
		j.sendExit()
	}
}

func (j *job) startOnPipes() (func(), error) {
	var theirs, ours [3]*os.File
	for i := range theirs {
		r, w, err := os.Pipe()
		if err != nil {
			return nil, err
		}
		if theirs[i], ours[i] = w, r; i == 0 {
			theirs[i], ours[i] = r, w
		}
	}
	j.cmd.Stdin, j.cmd.Stdout, j.cmd.Stderr = theirs[0], theirs[1], theirs[2]
	j.cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	err := j.launch()
	for _, f := range theirs {
		f.Close()
	}
	return func() {
		defer j.channel.Close()
		if err != nil {
			j.fail(err)
			return
		}
		go func() {
			_, err := io.Copy(ours[0], j.channel)
			ours[0].Close()
			if errors.Is(err, unix.EPIPE) { // the program wants no more: spare the client the rest
				j.channel.SendRequest("eow@openssh.com", false, nil)
			}
		}()
		var output sync.WaitGroup
		output.Go(func() { bulk.Copy(j.channel, ours[1]); ours[1].Close() })
		output.Go(func() { io.Copy(j.channel.Stderr(), ours[2]); ours[2].Close() })
		j.cmd.Wait()
		j.sendExit()
		output.Wait() // also for what the program left running, if that can still write
		j.channel.CloseWrite()
	}, nil
}
