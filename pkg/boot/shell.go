package boot

import (
	"cmp"
	"os"
	"os/exec"
	"syscall"
)

// shell opens one on the console of a development image. All applets are in /bin.
func (b *boot) shell(why string) {
	if !b.options.Dev {
		return
	}
	b.say(problem, "%s", why)
	self, err := os.Executable()
	if err == nil {
		err = command(self, "corebox", "--install", "/bin").Run()
	}
	if err == nil {
		err = command(self, "-sh").Run()
	}
	if err != nil {
		b.say(problem, "the shell exited: %v", err)
	}
}

// command runs on the console, which it gets for itself, so that ctrl-c reaches it.
func command(program string, argv ...string) *exec.Cmd {
	cmd := exec.Command(program)
	cmd.Args = argv
	cmd.Env = append(environment(), "PATH=/bin")
	if console, err := os.OpenFile("/dev/console", os.O_RDWR, 0); err == nil {
		cmd.Stdin, cmd.Stdout, cmd.Stderr = console, console, console
		cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	}
	return cmd
}

// environment is what remains of the kernel's, which holds words of its command line too.
func environment() []string {
	term := cmp.Or(os.Getenv("TERM"), "linux")
	return []string{"HOME=/", "TERM=" + term}
}
