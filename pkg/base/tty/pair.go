package tty

import (
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// Pair makes a pseudo-terminal: what is written to screen's other end, line, can be read
// from screen, and what is written to screen is typed on line. (creack/pty leaves screen
// blocking, and Show needs it otherwise.)
func Pair() (screen, line *os.File, err error) {
	fd, err := unix.Open("/dev/ptmx", unix.O_RDWR|unix.O_NOCTTY|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, nil, fmt.Errorf("cannot allocate a pseudo-terminal: %w", err)
	}
	screen = os.NewFile(uintptr(fd), "/dev/ptmx")
	number, err := unix.IoctlGetUint32(fd, unix.TIOCGPTN)
	if err == nil {
		err = unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0)
	}
	if err == nil {
		line, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), os.O_RDWR|unix.O_NOCTTY, 0)
	}
	if err != nil {
		screen.Close()
		return nil, nil, fmt.Errorf("cannot allocate a pseudo-terminal: %w", err)
	}
	return screen, line, nil
}

// Resize tells the programs on a terminal how large it is.
func Resize(f *os.File, columns, rows uint32) error {
	return control(f, func(fd int) error {
		return unix.IoctlSetWinsize(fd, unix.TIOCSWINSZ, &unix.Winsize{Row: uint16(rows), Col: uint16(columns)})
	})
}

// Show copies what appears on the screen of a Pair to w until all programs have left the
// line, or until ended is closed and everything written before is copied.
func Show(w io.Writer, screen *os.File, ended <-chan struct{}) error {
	stop := make(chan struct{})
	defer close(stop)
	go func() {
		select {
		case <-ended:
			screen.SetReadDeadline(time.Unix(1, 0))
		case <-stop:
		}
	}()
	_, err := io.Copy(w, screen)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		err = showRest(w, screen)
	}
	if errors.Is(err, unix.EIO) { // nobody has the line open any more
		return nil
	}
	return err
}

// showRest reads what is there. A read that would block has made the kernel hand over
// everything first, so nothing is on its way after it.
func showRest(w io.Writer, screen *os.File) error {
	buffer := make([]byte, 32<<10)
	for {
		n := 0
		err := control(screen, func(fd int) (err error) {
			n, err = unix.Read(fd, buffer)
			return err
		})
		if errors.Is(err, unix.EINTR) {
			continue
		}
		if errors.Is(err, unix.EAGAIN) || err == nil && n == 0 {
			return nil
		}
		if err != nil {
			return err
		}
		if _, err := w.Write(buffer[:n]); err != nil {
			return err
		}
	}
}

func control(f *os.File, do func(fd int) error) error {
	raw, err := f.SyscallConn()
	if err != nil {
		return err
	}
	var doErr error
	if err := raw.Control(func(fd uintptr) { doErr = do(int(fd)) }); err != nil {
		return err
	}
	return doErr
}

// Raw makes a terminal pass every key on as it is, until restore is called.
func Raw(fd int) (restore func(), err error) {
	before, err := unix.IoctlGetTermios(fd, unix.TCGETS)
	if err != nil {
		return nil, err
	}
	raw := *before
	raw.Iflag &^= unix.IGNBRK | unix.BRKINT | unix.PARMRK | unix.ISTRIP | unix.INLCR | unix.IGNCR | unix.ICRNL | unix.IXON
	raw.Oflag &^= unix.OPOST
	raw.Lflag &^= unix.ECHO | unix.ECHONL | unix.ICANON | unix.ISIG | unix.IEXTEN
	raw.Cc[unix.VMIN], raw.Cc[unix.VTIME] = 1, 0
	if err := unix.IoctlSetTermios(fd, unix.TCSETSW, &raw); err != nil {
		return nil, err
	}
	return func() { unix.IoctlSetTermios(fd, unix.TCSETSW, before) }, nil
}

// Mimic gives one terminal the modes and the size of another.
func Mimic(f, model *os.File) error {
	modes, err := unix.IoctlGetTermios(int(model.Fd()), unix.TCGETS)
	if err != nil {
		return err
	}
	if err := control(f, func(fd int) error { return unix.IoctlSetTermios(fd, unix.TCSETS, modes) }); err != nil {
		return err
	}
	return CopySize(f, model)
}

// CopySize gives one terminal the size of another.
func CopySize(f, model *os.File) error {
	size, err := unix.IoctlGetWinsize(int(model.Fd()), unix.TIOCGWINSZ)
	if err != nil {
		return err
	}
	return Resize(f, uint32(size.Col), uint32(size.Row))
}
