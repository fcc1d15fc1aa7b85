// Package logger is the applet logger.
package logger

import (
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/owner"
	"github.com/corebox-os/corebox/pkg/base/syslog"
)

// Main writes a message to the system's log, or each line of standard input.
func Main(c *cli.Call) error {
	s := syslog.Sender{Priority: 13} // user.notice
	var withPID, echo, dry, skipEmpty bool
	var file string
	socket := syslog.Socket
	o := c.Options("[MESSAGE...]", "logger -t backup all done\n./job 2>&1 | logger -t job -p daemon.info\njournalctl -t backup")
	o.Value(&s.Tag, 't', "tag", "NAME", "tag of the message (default: your user name)")
	o.Func(func(text string) (err error) { s.Priority, err = syslog.ParsePriority(text); return err }, 'p', "priority", "PRIORITY", "priority, such as daemon.err (default: user.notice)")
	o.Flag(&withPID, 'i', "id", "log the PID")
	o.Flag(&echo, 's', "stderr", "write it to standard error too")
	o.Value(&file, 'f', "file", "FILE", "log the lines of a file")
	o.Flag(&skipEmpty, 'e', "skip-empty", "skip empty lines")
	o.Value(&socket, 'u', "socket", "PATH", "write to this socket instead of "+syslog.Socket)
	o.Flag(&dry, 0, "no-act", "log nothing; with -s, show what would be")
	words, err := o.Parse()
	if err != nil {
		return err
	}
	if s.Tag == "" {
		s.Tag = new(owner.Names).User(uint32(os.Getuid()))
	}
	if withPID {
		s.PID = os.Getpid()
	}
	if !dry {
		if err := s.Connect(socket); err != nil {
			return cli.Cannot("write to", socket, err)
		}
	}
	log := func(message string) error {
		if echo {
			fmt.Fprintln(c.Err, s.Line(message, time.Now()))
		}
		if dry {
			return nil
		}
		return s.Send(message, time.Now())
	}
	if len(words) > 0 {
		return log(strings.Join(words, " "))
	}
	var names []string
	if file != "" {
		names = []string{file}
	}
	return c.EachLine(names, '\n', func(line []byte) error {
		text := strings.TrimSuffix(string(line), "\n")
		if text == "" && skipEmpty {
			return nil
		}
		return log(text)
	})
}
