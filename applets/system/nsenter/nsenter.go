// Package nsenter is the applet nsenter.
package nsenter

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/cli"
)

// A handle is a namespace, or the root or working directory, that an option may ask for.
type handle struct {
	short      rune
	long, proc string // proc is its path below /proc/PID
	kind       int    // CLONE_NEW*, or 0 for a directory
	wanted     bool
	path       string
	file       *os.File
}

// Main runs a program in the namespaces of another process.
func Main(c *cli.Call) error {
	pid, root, wd := &handle{short: 'p', long: "pid", proc: "ns/pid", kind: unix.CLONE_NEWPID}, &handle{short: 'r', long: "root", proc: "root"}, &handle{short: 'w', long: "wd", proc: "cwd"}
	handles := []*handle{
		{short: 'U', long: "user", proc: "ns/user", kind: unix.CLONE_NEWUSER},
		{short: 'T', long: "time", proc: "ns/time", kind: unix.CLONE_NEWTIME},
		{short: 'C', long: "cgroup", proc: "ns/cgroup", kind: unix.CLONE_NEWCGROUP},
		{short: 'i', long: "ipc", proc: "ns/ipc", kind: unix.CLONE_NEWIPC},
		{short: 'u', long: "uts", proc: "ns/uts", kind: unix.CLONE_NEWUTS},
		{short: 'n', long: "net", proc: "ns/net", kind: unix.CLONE_NEWNET},
		pid,
		{short: 'm', long: "mount", proc: "ns/mnt", kind: unix.CLONE_NEWNS},
		root, wd,
	}
	var all, noFork bool
	target, uid, gid := 0, -1, -1
	o := c.Options("[PROGRAM [ARGUMENT...]]", "nsenter -t 1234 -n ip addr\nnsenter --net=/run/netns/test ss -ltn")
	o.StopAtOperand()
	o.Value(&target, 't', "target", "PID", "the process whose namespaces to enter")
	o.Flag(&all, 'a', "all", "enter all its namespaces")
	for _, h := range handles {
		arg, help := "[FILE]", "enter the "+h.long+" namespace"
		if h.kind == 0 {
			arg, help = "[DIR]", "use its "+h.proc+" directory, or DIR"
		}
		o.Func(func(path string) error { h.wanted, h.path = true, path; return nil }, h.short, h.long, arg, help)
	}
	o.Value(&uid, 'S', "setuid", "UID", "run with this user ID")
	o.Value(&gid, 'G', "setgid", "GID", "run with this group ID")
	o.Flag(&noFork, 'F', "no-fork", "do not fork: only the program's children enter the pid namespace")
	command, err := o.Parse()
	if err != nil {
		return err
	}
	if len(command) == 0 {
		command = []string{cmp.Or(os.Getenv("SHELL"), "/bin/sh")}
	}
	if root.wanted && !wd.wanted {
		wd.wanted, wd.path = true, "."
	}
	some := false
	for _, h := range handles { // open all first: entering one changes what the paths mean
		if h.wanted || all && h.kind != 0 {
			if err := h.open(target); err != nil {
				return err
			}
			some = true
		}
	}
	if !some {
		return cli.Usagef("missing namespace; see 'nsenter --help'")
	}
	runtime.LockOSThread() // for good: namespaces belong to a thread, which then runs the program
	if err := enter(handles, root, wd); err != nil {
		return err
	}
	if err := setIDs(uid, gid); err != nil {
		return cli.Cannot("set", "the user and group", err)
	}
	if pid.file == nil || noFork {
		return cli.Replace(command)
	}
	return run(command)
}

func (h *handle) open(target int) (err error) {
	if h.path == "" {
		if target <= 0 {
			return cli.Usagef("cannot use --%s without --target PID or a path", h.long)
		}
		h.path = fmt.Sprintf("/proc/%d/%s", target, h.proc)
	}
	if h.kind == unix.CLONE_NEWUSER || h.kind == unix.CLONE_NEWTIME { // the kernel admits no process with threads
		theirs, err := os.Stat(h.path)
		if err != nil {
			return cli.Cannot("open", h.path, err)
		}
		if own, err := os.Stat("/proc/self/" + h.proc); err != nil || !os.SameFile(own, theirs) {
			return fmt.Errorf("cannot enter another %s namespace; name the others (-m -u -i -n -p), or use 'docker exec'", h.long)
		}
		return nil
	}
	if h.file, err = os.Open(h.path); err != nil {
		return cli.Cannot("open", h.path, err)
	}
	return nil
}

func enter(handles []*handle, root, wd *handle) error {
	if err := unix.Unshare(unix.CLONE_FS); err != nil {
		return cli.Cannot("unshare", "the root and working directory", err)
	}
	for _, h := range handles {
		if h.file != nil && h.kind != 0 {
			if err := unix.Setns(int(h.file.Fd()), h.kind); err != nil {
				return cli.Cannot("enter", h.path, err)
			}
		}
	}
	if root.file != nil {
		if err := root.file.Chdir(); err != nil {
			return cli.Cannot("change the root to", root.path, err)
		}
		if err := unix.Chroot("."); err != nil {
			return cli.Cannot("change the root to", root.path, err)
		}
	}
	if wd.file != nil {
		if err := wd.file.Chdir(); err != nil {
			return cli.Cannot("change to", wd.path, err)
		}
	}
	return nil
}

func setIDs(uid, gid int) error {
	if gid >= 0 {
		if err := errors.Join(syscall.Setgroups(nil), syscall.Setgid(gid)); err != nil {
			return err
		}
	}
	if uid >= 0 {
		return syscall.Setuid(uid)
	}
	return nil
}

// run waits for a child, because only a new process enters a pid namespace.
func run(command []string) error {
	path, err := cli.FindProgram(command[0])
	if err != nil {
		return err
	}
	signal.Notify(make(chan os.Signal, 1), syscall.SIGINT, syscall.SIGQUIT) // the terminal sends them to the child too
	child, err := os.StartProcess(path, command, &os.ProcAttr{Files: []*os.File{os.Stdin, os.Stdout, os.Stderr}})
	if err != nil {
		return cli.CannotRun(path, err)
	}
	state, err := child.Wait()
	if err != nil {
		return cli.Cannot("wait for", path, err)
	}
	return cli.Exit(cli.ExitCode(state))
}
