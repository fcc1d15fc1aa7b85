package sshd

import (
	"errors"
	"strings"
	"syscall"

	"golang.org/x/crypto/ssh"
	"golang.org/x/sys/unix"
)

// sendExit says how the program ended: RFC 4254, section 6.10.
func (j *job) sendExit() {
	status, ok := j.cmd.ProcessState.Sys().(syscall.WaitStatus)
	if !ok || !status.Signaled() {
		j.channel.SendRequest("exit-status", false, ssh.Marshal(struct{ Code uint32 }{uint32(status.ExitStatus())}))
		return
	}
	name := strings.TrimPrefix(unix.SignalName(status.Signal()), "SIG")
	j.channel.SendRequest("exit-signal", false, ssh.Marshal(struct {
		Name        string
		CoreDumped  bool
		Message, In string
	}{name, status.CoreDump(), status.Signal().String(), "en"}))
}

// signal sends one to the program and what it started.
func (j *job) signal(payload []byte) error {
	var asked struct{ Name string }
	if err := ssh.Unmarshal(payload, &asked); err != nil {
		return err
	}
	number := unix.SignalNum("SIG" + asked.Name)
	if number == 0 {
		return errors.New("there is no such signal")
	}
	if j.cmd == nil || j.cmd.Process == nil {
		return errors.New("nothing runs")
	}
	return unix.Kill(-j.cmd.Process.Pid, number)
}
