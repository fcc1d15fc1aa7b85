package stty

import "golang.org/x/sys/unix"

// A mode is a bit, or one value of a few, in one of the four words of termios(3).
type mode struct {
	name  string
	word  func(*unix.Termios) *uint32
	bits  uint32
	mask  uint32 // of the values that exclude each other; 0 for a bit of its own
	state sanity
}

// sanity is what "sane" does to a mode.
type sanity int

const (
	asIs sanity = iota
	on
	off
	kept // not part of it, yet left alone
)

func input(t *unix.Termios) *uint32   { return &t.Iflag }
func output(t *unix.Termios) *uint32  { return &t.Oflag }
func control(t *unix.Termios) *uint32 { return &t.Cflag }
func local(t *unix.Termios) *uint32   { return &t.Lflag }

// modes is in the order in which they are printed; a group a slice.
func modes() [][]mode {
	return [][]mode{{
		{"parenb", control, unix.PARENB, 0, asIs},
		{"parodd", control, unix.PARODD, 0, asIs},
		{"cmspar", control, unix.CMSPAR, 0, asIs},
		{"cs5", control, unix.CS5, unix.CSIZE, asIs},
		{"cs6", control, unix.CS6, unix.CSIZE, asIs},
		{"cs7", control, unix.CS7, unix.CSIZE, asIs},
		{"cs8", control, unix.CS8, unix.CSIZE, asIs},
		{"hupcl", control, unix.HUPCL, 0, asIs},
		{"cstopb", control, unix.CSTOPB, 0, asIs},
		{"cread", control, unix.CREAD, 0, on},
		{"clocal", control, unix.CLOCAL, 0, asIs},
		{"crtscts", control, unix.CRTSCTS, 0, asIs},
	}, {
		{"ignbrk", input, unix.IGNBRK, 0, off},
		{"brkint", input, unix.BRKINT, 0, on},
		{"ignpar", input, unix.IGNPAR, 0, asIs},
		{"parmrk", input, unix.PARMRK, 0, asIs},
		{"inpck", input, unix.INPCK, 0, asIs},
		{"istrip", input, unix.ISTRIP, 0, asIs},
		{"inlcr", input, unix.INLCR, 0, off},
		{"igncr", input, unix.IGNCR, 0, off},
		{"icrnl", input, unix.ICRNL, 0, on},
		{"ixon", input, unix.IXON, 0, asIs},
		{"ixoff", input, unix.IXOFF, 0, off},
		{"iuclc", input, unix.IUCLC, 0, off},
		{"ixany", input, unix.IXANY, 0, off},
		{"imaxbel", input, unix.IMAXBEL, 0, on},
		{"iutf8", input, unix.IUTF8, 0, kept}, // without it backspace leaves half an umlaut
	}, {
		{"opost", output, unix.OPOST, 0, on},
		{"olcuc", output, unix.OLCUC, 0, off},
		{"ocrnl", output, unix.OCRNL, 0, off},
		{"onlcr", output, unix.ONLCR, 0, on},
		{"onocr", output, unix.ONOCR, 0, off},
		{"onlret", output, unix.ONLRET, 0, off},
		{"ofill", output, unix.OFILL, 0, off},
		{"ofdel", output, unix.OFDEL, 0, off},
		{"nl0", output, unix.NL0, unix.NLDLY, on},
		{"nl1", output, unix.NL1, unix.NLDLY, asIs},
		{"cr0", output, unix.CR0, unix.CRDLY, on},
		{"cr1", output, unix.CR1, unix.CRDLY, asIs},
		{"cr2", output, unix.CR2, unix.CRDLY, asIs},
		{"cr3", output, unix.CR3, unix.CRDLY, asIs},
		{"tab0", output, unix.TAB0, unix.TABDLY, on},
		{"tab1", output, unix.TAB1, unix.TABDLY, asIs},
		{"tab2", output, unix.TAB2, unix.TABDLY, asIs},
		{"tab3", output, unix.TAB3, unix.TABDLY, asIs},
		{"bs0", output, unix.BS0, unix.BSDLY, on},
		{"bs1", output, unix.BS1, unix.BSDLY, asIs},
		{"vt0", output, unix.VT0, unix.VTDLY, on},
		{"vt1", output, unix.VT1, unix.VTDLY, asIs},
		{"ff0", output, unix.FF0, unix.FFDLY, on},
		{"ff1", output, unix.FF1, unix.FFDLY, asIs},
	}, {
		{"isig", local, unix.ISIG, 0, on},
		{"icanon", local, unix.ICANON, 0, on},
		{"iexten", local, unix.IEXTEN, 0, on},
		{"echo", local, unix.ECHO, 0, on},
		{"echoe", local, unix.ECHOE, 0, on},
		{"echok", local, unix.ECHOK, 0, on},
		{"echonl", local, unix.ECHONL, 0, off},
		{"noflsh", local, unix.NOFLSH, 0, off},
		{"xcase", local, unix.XCASE, 0, off},
		{"tostop", local, unix.TOSTOP, 0, off},
		{"echoprt", local, unix.ECHOPRT, 0, off},
		{"echoctl", local, unix.ECHOCTL, 0, on},
		{"echoke", local, unix.ECHOKE, 0, on},
		{"flusho", local, unix.FLUSHO, 0, off},
		{"extproc", local, unix.EXTPROC, 0, off},
	}}
}

func (m mode) isOn(t *unix.Termios) bool {
	if m.mask != 0 {
		return *m.word(t)&m.mask == m.bits
	}
	return *m.word(t)&m.bits != 0
}

func (m mode) set(t *unix.Termios, on bool) {
	word := m.word(t)
	*word &^= m.bits | m.mask
	if on {
		*word |= m.bits
	}
}

// A key is a character that the terminal obeys.
type key struct {
	name   string
	index  int
	normal uint8
}

func keys() []key {
	return []key{
		{"intr", unix.VINTR, 3}, {"quit", unix.VQUIT, 28}, {"erase", unix.VERASE, 127}, {"kill", unix.VKILL, 21},
		{"eof", unix.VEOF, 4}, {"eol", unix.VEOL, 0}, {"eol2", unix.VEOL2, 0}, {"swtch", unix.VSWTC, 0},
		{"start", unix.VSTART, 17}, {"stop", unix.VSTOP, 19}, {"susp", unix.VSUSP, 26}, {"rprnt", unix.VREPRINT, 18},
		{"werase", unix.VWERASE, 23}, {"lnext", unix.VLNEXT, 22}, {"discard", unix.VDISCARD, 15},
	}
}
