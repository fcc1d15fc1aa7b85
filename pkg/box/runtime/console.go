package runtime

import (
	"errors"
	"fmt"
	"io"
	"os"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/tty"
)

// A console joins the terminal that a container makes for its process to the standard
// streams of this one.
type console struct {
	ours, theirs *os.File // the container sends its terminal from theirs to ours
	screen       *os.File
	restore      func()
	ended, shown chan struct{}
}

func newConsole() (*console, error) {
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	return &console{
		ours: os.NewFile(uintptr(pair[0]), "console"), theirs: os.NewFile(uintptr(pair[1]), "console"),
		ended: make(chan struct{}), shown: make(chan struct{}),
	}, nil
}

// open takes the terminal that the container has sent and begins to copy.
func (c *console) open() error {
	c.theirs.Close() // or waiting for a terminal that was not sent would not end
	rights := make([]byte, unix.CmsgSpace(4))
	_, n, _, _, err := unix.Recvmsg(int(c.ours.Fd()), make([]byte, 4096), rights, unix.MSG_CMSG_CLOEXEC)
	if err != nil {
		return fmt.Errorf("cannot receive its terminal: %w", err)
	}
	messages, err := unix.ParseSocketControlMessage(rights[:n])
	if err != nil || len(messages) != 1 {
		return errors.Join(errors.New("cannot receive its terminal: none was sent"), err)
	}
	fds, err := unix.ParseUnixRights(&messages[0])
	if err != nil {
		return fmt.Errorf("cannot receive its terminal: %w", err)
	}
	if err := unix.SetNonblock(fds[0], true); err != nil { // so that tty.Show can stop
		return err
	}
	c.screen = os.NewFile(uintptr(fds[0]), "terminal")
	if tty.Is(0) {
		c.resize()
		if c.restore, err = tty.Raw(0); err != nil {
			return err
		}
	}
	go io.Copy(c.screen, os.Stdin) // ends with this process: a read of a terminal cannot be called off
	go func() {
		defer close(c.shown)
		tty.Show(os.Stdout, c.screen, c.ended)
	}()
	return nil
}

func (c *console) resize() {
	if tty.Is(0) {
		tty.CopySize(c.screen, os.Stdin)
	}
}

// close copies what the process has printed to the end and gives the terminal back.
func (c *console) close() {
	if c.screen != nil {
		close(c.ended)
		<-c.shown
		c.screen.Close()
	}
	if c.restore != nil {
		c.restore()
	}
	c.ours.Close()
	c.theirs.Close()
}
