// Package tty prepares terminals for people: it opens them for a session, sets them to
// sane modes, and asks questions on them. getty, login and passwd use it; a program that
// draws on a terminal uses tcell.
package tty

import (
	"fmt"

	"golang.org/x/sys/unix"
)

// Own opens a terminal, makes it the controlling one of this process and its standard
// input, output and error. It does not wait for the carrier of a modem.
func Own(path string) error {
	unix.Setsid() // fails for the leader of a session, which is what we want to be
	fd, err := unix.Open(path, unix.O_RDWR|unix.O_NOCTTY|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	if !Is(fd) {
		return unix.ENOTTY
	}
	// 1: also when it is another session's, which only root may do.
	if err := unix.IoctlSetInt(fd, unix.TIOCSCTTY, 1); err != nil {
		return fmt.Errorf("it cannot become the controlling terminal: %w", err)
	}
	if err := unix.SetNonblock(fd, false); err != nil {
		return err
	}
	for standard := range 3 {
		if err := unix.Dup3(fd, standard, 0); err != nil {
			return err
		}
	}
	return nil
}

// Is says whether fd is a terminal.
func Is(fd int) bool {
	_, err := unix.IoctlGetTermios(fd, unix.TCGETS)
	return err == nil
}

// IsForeground says whether this process may read from the terminal fd without being
// stopped.
func IsForeground(fd int) bool {
	group, err := unix.IoctlGetInt(fd, unix.TIOCGPGRP)
	return err == nil && group == unix.Getpgrp()
}

// A Line is how a terminal is connected.
type Line struct {
	Baud  uint32 // bits a second; 0 keeps what is set
	Local bool   // there is no modem whose carrier could be lost
}

// Reset gives a terminal the modes that `stty sane` does, and a size when it has none, as
// a serial line does.
func (l Line) Reset(fd int) error {
	t, err := unix.IoctlGetTermios(fd, unix.TCGETS2)
	if err != nil {
		return err
	}
	t.Iflag = unix.BRKINT | unix.ICRNL | unix.IMAXBEL | unix.IXON | unix.IUTF8
	t.Oflag = unix.OPOST | unix.ONLCR
	t.Lflag = unix.ISIG | unix.ICANON | unix.IEXTEN | unix.ECHO | unix.ECHOE | unix.ECHOK | unix.ECHOCTL | unix.ECHOKE
	t.Cflag = t.Cflag&(unix.CBAUD|unix.CLOCAL|unix.CRTSCTS) | unix.CS8 | unix.CREAD | unix.HUPCL
	if l.Local {
		t.Cflag |= unix.CLOCAL
	}
	if l.Baud != 0 {
		t.Cflag = t.Cflag&^unix.CBAUD | unix.BOTHER
		t.Ispeed, t.Ospeed = l.Baud, l.Baud
	}
	t.Cc = [len(t.Cc)]uint8{
		unix.VINTR: ctrl('C'), unix.VQUIT: ctrl('\\'), unix.VERASE: 0x7f, unix.VKILL: ctrl('U'),
		unix.VEOF: ctrl('D'), unix.VMIN: 1, unix.VSTART: ctrl('Q'), unix.VSTOP: ctrl('S'),
		unix.VSUSP: ctrl('Z'), unix.VREPRINT: ctrl('R'), unix.VDISCARD: ctrl('O'),
		unix.VWERASE: ctrl('W'), unix.VLNEXT: ctrl('V'),
	}
	if err := unix.IoctlSetTermios(fd, unix.TCSETSW2, t); err != nil {
		return err
	}
	size, err := unix.IoctlGetWinsize(fd, unix.TIOCGWINSZ)
	if err == nil && (size.Row == 0 || size.Col == 0) {
		err = unix.IoctlSetWinsize(fd, unix.TIOCSWINSZ, &unix.Winsize{Row: 24, Col: 80})
	}
	return err
}

func ctrl(letter uint8) uint8 { return letter & 0x1f }
