// Package top is the applet top.
package top

import (
	"cmp"
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/owner"
	"github.com/corebox-os/corebox/pkg/base/signame"
	"github.com/corebox-os/corebox/pkg/base/span"
	"github.com/corebox-os/corebox/pkg/tools/screen"
)

// settle is how long the first look lasts, against which the first picture is measured.
const settle = 200 * time.Millisecond

// Main shows the busiest processes, over and over.
func Main(c *cli.Call) error {
	v := view{order: "%CPU"}
	var batch bool
	times, interval := 0, 3*time.Second
	user := ""
	o := c.Options("", "top\ntop -b -n 1 -o %MEM | head -20")
	o.Flag(&batch, 'b', "batch-mode", "batch mode: plain output, no keyboard input")
	o.Value(&times, 'n', "iterations", "N", "exit after N updates")
	o.Func(func(s string) (err error) { interval, err = span.Parse(s); return err }, 'd', "delay", "SECONDS", "seconds between updates (default: 3)")
	o.Value(&v.order, 'o', "sort-override", "COLUMN", "sort by this column: "+strings.Join(orders(), " "))
	o.Flag(&v.commandLine, 'c', "cmdline-toggle", "show the command line, not only the name")
	o.Value(&v.pids, 'p', "pid", "PID", "only these processes")
	o.Value(&user, 'u', "filter-only-euser", "USER", "only processes of this user")
	operands, err := o.Parse()
	switch {
	case err != nil:
		return err
	case len(operands) > 0:
		return cli.Usagef("unexpected operand %q", operands[0])
	}
	if err := v.check(); err != nil {
		return cli.Usagef("cannot show processes: %w", err)
	}
	if user != "" {
		uid, err := owner.UserID(user)
		if err != nil {
			return fmt.Errorf("cannot show processes: %w", err)
		}
		v.uid = &uid
	}
	if err := v.look(); err != nil {
		return err
	}
	time.Sleep(settle)
	if batch {
		for i := 1; ; i++ {
			text, err := v.picture()
			if err != nil {
				return err
			}
			c.Out.WriteString(text)
			if err := c.Out.Flush(); err != nil || i == times {
				return err
			}
			c.Out.WriteString("\n")
			time.Sleep(interval)
		}
	}
	s, err := screen.Begin(os.Stdin, os.Stdout)
	if err != nil {
		return fmt.Errorf("standard output is not a terminal; use 'top -b -n 1'")
	}
	defer s.End()
	return v.show(s, interval, times)
}

// show draws until a key ends it. Keys are those of procps.
func (v *view) show(s *screen.Session, interval time.Duration, times int) error {
	for i := 1; ; i++ {
		text, err := v.picture()
		if err != nil {
			return err
		}
		if err := s.Draw(text); err != nil || i == times {
			return err
		}
		key, err := s.Key(interval)
		if err != nil {
			return err
		}
		switch key {
		case 'q', screen.Interrupt:
			return nil
		case 'P', 'M', 'N', 'T':
			v.order = map[rune]string{'P': "%CPU", 'M': "%MEM", 'N': "PID", 'T': "TIME+"}[rune(key)]
		case 'c':
			v.commandLine = !v.commandLine
		case 'h', '?':
			s.Draw(help)
			if _, err := s.Key(-1); err != nil {
				return err
			}
		case 'k':
			v.message, err = kill(s, text)
		case 'd', 's':
			var answer string
			answer, err = s.Ask(headOf(text), "Seconds between updates:")
			if d, parseErr := span.Parse(answer); parseErr == nil {
				interval = max(d, settle)
			}
		}
		if err != nil {
			return err
		}
	}
}

const help = `Keys:
  q          quit
  P M N T    sort by CPU, memory, PID, time
  c          command lines or names
  k          send a signal to a process
  d          change the update interval
  space      update now

Press any key to return.
`

// headOf leaves room for a question.
func headOf(picture string) string {
	lines := strings.SplitN(picture, "\n", 6)
	return strings.Join(lines[:min(5, len(lines))], "\n")
}

// kill asks for a process and a signal, and returns what to tell.
func kill(s *screen.Session, picture string) (string, error) {
	answer, err := s.Ask(headOf(picture), "PID to signal:")
	if err != nil || answer == "" {
		return "", err
	}
	pid, err := strconv.Atoi(answer)
	if err != nil || pid <= 0 {
		return fmt.Sprintf("invalid PID %q", answer), nil
	}
	name, err := s.Ask(headOf(picture), fmt.Sprintf("Signal for %d [TERM]:", pid))
	if err != nil {
		return "", err
	}
	name = cmp.Or(name, "TERM")
	signal, err := signame.Parse(name)
	if err != nil {
		return err.Error(), nil
	}
	if err := syscall.Kill(pid, signal); err != nil {
		return cli.Cannot("send "+signame.Name(signal)+" to", answer, err).Error(), nil
	}
	return fmt.Sprintf("sent %s to %d", signame.Name(signal), pid), nil
}
