// Package watch is the applet watch.
package watch

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/span"
	"github.com/corebox-os/corebox/pkg/tools/screen"
)

type options struct {
	interval                                      time.Duration
	differences, noTitle, untilError, untilChange bool
	direct, colour                                bool
}

// Main runs a command again and again and shows what it prints.
func Main(c *cli.Call) error {
	p := options{interval: 2 * time.Second}
	o := c.Options("COMMAND...", "watch -n 1 -d 'ps aux --sort=-rss | head'\nwatch -g ls /run/corebox   # until something changes")
	o.StopAtOperand()
	o.Func(func(s string) (err error) { p.interval, err = span.Parse(s); return err }, 'n', "interval", "SECONDS", "seconds between updates (default: 2)")
	o.Flag(&p.differences, 'd', "differences", "highlight differences")
	o.Flag(&p.noTitle, 't', "no-title", "omit the header")
	o.Flag(&p.untilError, 'e', "errexit", "exit when the command fails, after a key press")
	o.Flag(&p.untilChange, 'g', "chgexit", "exit when the output changes")
	o.Flag(&p.colour, 'c', "color", "keep colours")
	o.Flag(&p.direct, 'x', "exec", "run the program itself, without a shell")
	command, err := o.ParseSome("command")
	if err != nil {
		return err
	}
	p.interval = max(p.interval, 100*time.Millisecond)
	s, err := screen.Begin(os.Stdin, os.Stdout)
	if err != nil {
		return fmt.Errorf("standard output is not a terminal; use 'while sleep 2; do ...; done'")
	}
	defer s.End()
	return p.run(s, command)
}

func (p options) run(s *screen.Session, command []string) error {
	argv := command
	if !p.direct {
		argv = []string{"/bin/sh", "-c", strings.Join(command, " ")}
	}
	program, err := cli.FindProgram(argv[0])
	if err != nil {
		return err
	}
	host, _ := os.Hostname() // "" is as good, in a title
	before, first := "", true
	for {
		cmd := exec.Command(program, argv[1:]...)
		printed, err := cmd.CombinedOutput()
		if cmd.ProcessState == nil {
			return cli.CannotRun(argv[0], err)
		}
		text := clean(string(printed), p.colour)
		shown := text
		if p.differences && !first {
			shown = mark(before, text)
		}
		if !p.noTitle {
			title := fmt.Sprintf("Every %.1fs: %s", p.interval.Seconds(), strings.Join(command, " "))
			shown = title + "    " + host + ": " + time.Now().Format(time.ANSIC) + "\n\n" + shown
		}
		if err := s.Draw(shown); err != nil {
			return err
		}
		if p.untilError && !cmd.ProcessState.Success() {
			if _, err := s.Key(-1); err != nil {
				return err
			}
			return cli.Exit(cli.ExitCode(cmd.ProcessState))
		}
		if p.untilChange && !first && text != before {
			return nil
		}
		before, first = text, false
		key, err := s.Key(p.interval)
		if err != nil || key == 'q' || key == screen.Interrupt {
			return err
		}
	}
}

// clean keeps a command's output from moving about on the screen.
func clean(text string, colour bool) string {
	text = strings.ReplaceAll(text, "\t", "        ")
	return strings.Map(func(r rune) rune {
		if r < ' ' && r != '\n' && !(colour && r == '\x1b') || r == 0x7f {
			return -1
		}
		return r
	}, text)
}

// mark shows in reverse what is not as it was in the same place.
func mark(before, now string) string {
	old := strings.Split(before, "\n")
	var out strings.Builder
	for y, line := range strings.Split(now, "\n") {
		if y > 0 {
			out.WriteByte('\n')
		}
		var was []rune
		if y < len(old) {
			was = []rune(old[y])
		}
		marked := false
		for x, r := range []rune(line) {
			changed := x >= len(was) || was[x] != r
			if changed != marked {
				out.WriteString(map[bool]string{true: screen.Reverse, false: screen.Plain}[changed])
				marked = changed
			}
			out.WriteRune(r)
		}
		if marked {
			out.WriteString(screen.Plain)
		}
	}
	return out.String()
}
