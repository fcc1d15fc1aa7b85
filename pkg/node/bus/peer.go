package bus

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/godbus/dbus/v5"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/login/confined"
)

const (
	maxQueuedBytes = 2 * maxMessage
	maxQueuedFiles = 2 * maxFiles
	lingerTimeout  = 5 * time.Second // for what is queued when a connection ends
)

// A peer is one connection.
type peer struct {
	conn        *net.UnixConn
	cred        *unix.Ucred
	access      Access
	in          *bufio.Reader
	received    []int // descriptors whose message has not been read yet
	passesFiles bool

	// The bus's lock guards these.
	name    string
	rules   []rule
	pending map[uint32]*peer // the callee of each call that awaits a reply, by serial

	mu                       sync.Mutex
	changed                  sync.Cond
	queue                    []packet
	queuedBytes, queuedFiles int
	closed                   bool
}

type packet struct {
	data  []byte
	files []int
}

func newPeer(conn *net.UnixConn) (*peer, error) {
	p := &peer{conn: conn, pending: map[uint32]*peer{}}
	p.in, p.changed.L = bufio.NewReader(p), &p.mu
	raw, err := conn.SyscallConn()
	if err != nil {
		return nil, err
	}
	control := raw.Control(func(fd uintptr) { p.cred, err = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED) })
	return p, errors.Join(control, err)
}

// checkUnconfined fails for a process that sudo would refuse, such as one with no_new_privs.
func (p *peer) checkUnconfined() error {
	raw, err := p.conn.SyscallConn()
	if err != nil {
		return err
	}
	control := raw.Control(func(fd uintptr) { err = confined.Check(int(fd), p.cred) })
	return errors.Join(control, err)
}

// Read reads the socket, and keeps the descriptors that come with the bytes.
func (p *peer) Read(data []byte) (int, error) {
	control := make([]byte, unix.CmsgSpace(4*maxFiles))
	n, length, flags, _, err := p.conn.ReadMsgUnix(data, control)
	if err != nil {
		return 0, err
	}
	messages, err := unix.ParseSocketControlMessage(control[:length])
	for _, m := range messages {
		files, _ := unix.ParseUnixRights(&m) // nothing else holds a resource
		p.received = append(p.received, files...)
	}
	switch {
	case err != nil, flags&unix.MSG_CTRUNC != 0, len(p.received) > maxQueuedFiles, len(p.received) > 0 && !p.access.Admin && p.access.Name == "":
		return 0, fmt.Errorf("%w: too many file descriptors", errProtocol)
	case n == 0:
		return 0, io.EOF
	}
	return n, nil
}

// receive reads a message. The caller closes its files.
func (p *peer) receive(limit int64) (*message, error) {
	m, err := readMessage(p.in, limit)
	if err != nil {
		return nil, err
	}
	count := m.number(dbus.FieldUnixFDs)
	if count > uint32(min(len(p.received), maxFiles)) {
		return nil, fmt.Errorf("%w: a message lacks its %d file descriptors", errProtocol, count)
	}
	m.files, p.received = p.received[:count:count], p.received[count:]
	return m, nil
}

// send queues a copy of a message. It never blocks, so a stalled client delays no other.
func (p *peer) send(m *message) *dbus.Error {
	if len(m.files) > 0 && !p.passesFiles {
		return failure("NotSupported", "the recipient does not accept file descriptors")
	}
	data, err := m.encode()
	if err != nil {
		return failure("InvalidArgs", err.Error())
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.queuedBytes+len(data) > p.access.limits().queue || p.queuedFiles+len(m.files) > maxQueuedFiles {
		return failure("LimitsExceeded", "the recipient's queue is full")
	}
	var files []int
	for _, fd := range m.files {
		duplicate, err := unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0)
		if err != nil {
			closeAll(files)
			return failure("LimitsExceeded", err.Error())
		}
		files = append(files, duplicate)
	}
	p.queue = append(p.queue, packet{data, files})
	p.queuedBytes, p.queuedFiles = p.queuedBytes+len(data), p.queuedFiles+len(files)
	p.changed.Signal()
	return nil
}

// flush writes the queue until the peer is closed.
func (p *peer) flush() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for len(p.queue) > 0 || !p.closed {
		if len(p.queue) == 0 {
			p.changed.Wait()
			continue
		}
		next := p.queue[0]
		p.queue[0], p.queue = packet{}, p.queue[1:]
		p.mu.Unlock()
		if err := p.write(next); err != nil {
			_ = p.conn.CloseRead() // the reader ends after what the client has already sent
		}
		closeAll(next.files)
		p.mu.Lock()
		p.queuedBytes, p.queuedFiles = p.queuedBytes-len(next.data), p.queuedFiles-len(next.files)
	}
}

func (p *peer) write(next packet) error {
	var rights []byte
	if len(next.files) > 0 {
		rights = unix.UnixRights(next.files...)
	}
	n, _, err := p.conn.WriteMsgUnix(next.data, rights, nil)
	if err == nil && n < len(next.data) {
		_, err = p.conn.Write(next.data[n:])
	}
	return err
}

// close lets flush end. Call it AFTER the bus has removed the peer.
func (p *peer) close() {
	closeAll(p.received)
	_ = p.conn.SetWriteDeadline(time.Now().Add(lingerTimeout)) // fails only if writes fail too
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	p.changed.Signal()
}
