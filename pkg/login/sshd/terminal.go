package sshd

import (
	"encoding/binary"
	"errors"
	"os"

	"golang.org/x/crypto/ssh"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/tty"
)

type terminal struct {
	kind         string // TERM
	screen, line *os.File
}

func (j *job) makeTerminal(payload []byte) error {
	var asked struct {
		Kind                         string
		Columns, Rows, Width, Height uint32
		Modes                        string
	}
	if err := ssh.Unmarshal(payload, &asked); err != nil {
		return err
	}
	if !j.rights.Terminal || j.terminal != nil || j.cmd != nil {
		return errors.New("no terminal for this session")
	}
	screen, line, err := tty.Pair()
	if err != nil {
		j.log.WithError(err).Error("cannot allocate a terminal")
		return err
	}
	j.markPackets(true)
	j.terminal = &terminal{asked.Kind, screen, line}
	if err := tty.Resize(line, asked.Columns, asked.Rows); err != nil {
		return err
	}
	return setModes(int(line.Fd()), []byte(asked.Modes))
}

func (j *job) resize(payload []byte) error {
	var asked struct{ Columns, Rows, Width, Height uint32 }
	if err := ssh.Unmarshal(payload, &asked); err != nil {
		return err
	}
	if j.terminal == nil {
		return errors.New("there is no terminal")
	}
	return tty.Resize(j.terminal.screen, asked.Columns, asked.Rows)
}

// setModes gives the terminal the settings of the client's: RFC 4254, section 8.
func setModes(fd int, encoded []byte) error {
	t, err := unix.IoctlGetTermios(fd, unix.TCGETS)
	if err != nil {
		return err
	}
	for len(encoded) >= 5 && encoded[0] != 0 && encoded[0] < 160 {
		setMode(t, encoded[0], binary.BigEndian.Uint32(encoded[1:]))
		encoded = encoded[5:]
	}
	return unix.IoctlSetTermios(fd, unix.TCSETS, t)
}

// setMode sets one; those that Linux does not have are passed over.
func setMode(t *unix.Termios, opcode byte, value uint32) {
	characters := [...]uint8{
		ssh.VINTR: unix.VINTR, ssh.VQUIT: unix.VQUIT, ssh.VERASE: unix.VERASE, ssh.VKILL: unix.VKILL, ssh.VEOF: unix.VEOF,
		ssh.VEOL: unix.VEOL, ssh.VEOL2: unix.VEOL2, ssh.VSTART: unix.VSTART, ssh.VSTOP: unix.VSTOP, ssh.VSUSP: unix.VSUSP,
		ssh.VREPRINT: unix.VREPRINT, ssh.VWERASE: unix.VWERASE, ssh.VLNEXT: unix.VLNEXT, ssh.VDISCARD: unix.VDISCARD,
	}
	if int(opcode) < len(characters) {
		if at := characters[opcode]; at != 0 || opcode == ssh.VINTR {
			t.Cc[at] = uint8(value) // 255, "none", is 0 on Linux
			if value == 255 {
				t.Cc[at] = 0
			}
		}
		return
	}
	flags := map[byte]struct {
		field *uint32
		bit   uint32
	}{
		ssh.IGNPAR: {&t.Iflag, unix.IGNPAR}, ssh.PARMRK: {&t.Iflag, unix.PARMRK}, ssh.INPCK: {&t.Iflag, unix.INPCK},
		ssh.ISTRIP: {&t.Iflag, unix.ISTRIP}, ssh.INLCR: {&t.Iflag, unix.INLCR}, ssh.IGNCR: {&t.Iflag, unix.IGNCR},
		ssh.ICRNL: {&t.Iflag, unix.ICRNL}, ssh.IUCLC: {&t.Iflag, unix.IUCLC}, ssh.IXON: {&t.Iflag, unix.IXON},
		ssh.IXANY: {&t.Iflag, unix.IXANY}, ssh.IXOFF: {&t.Iflag, unix.IXOFF}, ssh.IMAXBEL: {&t.Iflag, unix.IMAXBEL},
		ssh.IUTF8: {&t.Iflag, unix.IUTF8},
		ssh.ISIG:  {&t.Lflag, unix.ISIG}, ssh.ICANON: {&t.Lflag, unix.ICANON}, ssh.XCASE: {&t.Lflag, unix.XCASE},
		ssh.ECHO: {&t.Lflag, unix.ECHO}, ssh.ECHOE: {&t.Lflag, unix.ECHOE}, ssh.ECHOK: {&t.Lflag, unix.ECHOK},
		ssh.ECHONL: {&t.Lflag, unix.ECHONL}, ssh.NOFLSH: {&t.Lflag, unix.NOFLSH}, ssh.TOSTOP: {&t.Lflag, unix.TOSTOP},
		ssh.IEXTEN: {&t.Lflag, unix.IEXTEN}, ssh.ECHOCTL: {&t.Lflag, unix.ECHOCTL}, ssh.ECHOKE: {&t.Lflag, unix.ECHOKE},
		ssh.PENDIN: {&t.Lflag, unix.PENDIN},
		ssh.OPOST:  {&t.Oflag, unix.OPOST}, ssh.OLCUC: {&t.Oflag, unix.OLCUC}, ssh.ONLCR: {&t.Oflag, unix.ONLCR},
		ssh.OCRNL: {&t.Oflag, unix.OCRNL}, ssh.ONOCR: {&t.Oflag, unix.ONOCR}, ssh.ONLRET: {&t.Oflag, unix.ONLRET},
	}
	if flag, ok := flags[opcode]; ok {
		*flag.field &^= flag.bit
		if value != 0 {
			*flag.field |= flag.bit
		}
	}
}
