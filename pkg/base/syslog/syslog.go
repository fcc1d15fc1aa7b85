// Package syslog has the names of priorities (syslog(3)) and writes messages to the
// system's log socket, /dev/log. logger sends, dmesg reads the names.
package syslog

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// Socket is where journald takes messages.
const Socket = "/dev/log"

// Levels returns the names of levels 0 to 7: the smaller the worse.
func Levels() []string {
	return strings.Fields("emerg alert crit err warn notice info debug")
}

// Facilities returns the names of facilities, from 0 on.
func Facilities() []string {
	names := strings.Fields("kern user mail daemon auth syslog lpr news uucp cron authpriv ftp res0 res1 res2 res3")
	for i := range 8 {
		names = append(names, fmt.Sprintf("local%d", i))
	}
	return names
}

// A Priority is a facility and a level: 8 times the one and the other.
type Priority int

// ParsePriority reads "daemon.err" or "err", which is the facility user's.
func ParsePriority(text string) (Priority, error) {
	facility, level, both := strings.Cut(text, ".")
	if !both {
		facility, level = "user", text
	}
	switch level {
	case "error":
		level = "err"
	case "warning":
		level = "warn"
	case "panic":
		level = "emerg"
	}
	f, l := slices.Index(Facilities(), facility), slices.Index(Levels(), level)
	if f < 0 || l < 0 {
		return 0, fmt.Errorf("%q is not a priority such as user.notice or daemon.err", text)
	}
	return Priority(f*8 + l), nil
}

// Level is 0 to 7.
func (p Priority) Level() int { return int(p) & 7 }

// Facility is the index into Facilities.
func (p Priority) Facility() int { return int(p) >> 3 }

// A Sender writes messages of one program.
type Sender struct {
	Priority Priority
	Tag      string // the program
	PID      int    // 0 to leave it out
	fd       int
}

// Connect opens the socket at path.
func (s *Sender) Connect(path string) error {
	fd, err := unix.Socket(unix.AF_UNIX, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	if err := unix.Connect(fd, &unix.SockaddrUnix{Name: path}); err != nil {
		unix.Close(fd)
		return err
	}
	s.fd = fd
	return nil
}

// Line is a message as the local protocol has it (RFC 3164 without the host).
func (s *Sender) Line(message string, now time.Time) string {
	pid := ""
	if s.PID != 0 {
		pid = fmt.Sprintf("[%d]", s.PID)
	}
	return fmt.Sprintf("<%d>%s %s%s: %s", s.Priority, now.Format(time.Stamp), s.Tag, pid, message)
}

// Send writes a message. Connect must have been called BEFORE.
func (s *Sender) Send(message string, now time.Time) error {
	return unix.Send(s.fd, []byte(s.Line(message, now)), 0)
}
