package bus

import (
	"bufio"
	"encoding/hex"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/godbus/dbus/v5"
)

const maxAuthLines = 16

var errDenied = errors.New("only root and users who may use sudo have access to the system bus")

// authenticate runs the server's side of SASL EXTERNAL: a client is who the kernel says.
func (p *peer) authenticate(id string) error {
	first, err := p.in.ReadByte()
	if err != nil {
		return err
	} else if first != 0 {
		return fmt.Errorf("%w: the first byte is not zero", errProtocol)
	}
	self := hex.EncodeToString([]byte(strconv.FormatUint(uint64(p.cred.Uid), 10)))
	var asked, accepted bool
	for range maxAuthLines {
		line, err := p.in.ReadSlice('\n')
		if errors.Is(err, bufio.ErrBufferFull) {
			break
		} else if err != nil {
			return err
		}
		command, reply := strings.TrimRight(string(line), " \r\n"), "ERROR"
		namesSelf := command == "DATA" || command == "DATA "+self
		switch verb, _, _ := strings.Cut(command, " "); {
		case command == "BEGIN" && accepted:
			return nil
		case command == "NEGOTIATE_UNIX_FD" && accepted:
			p.passesFiles, reply = true, "AGREE_UNIX_FD"
		case command == "AUTH EXTERNAL":
			asked, accepted, reply = true, false, "DATA"
		case command == "AUTH EXTERNAL "+self, asked && namesSelf:
			asked, accepted, reply = false, true, "OK "+id
		case verb == "AUTH", verb == "DATA", verb == "CANCEL", verb == "ERROR":
			asked, accepted, reply = false, false, "REJECTED EXTERNAL"
		}
		if _, err := p.conn.Write([]byte(reply + "\r\n")); err != nil {
			return err
		}
	}
	return fmt.Errorf("%w: authentication does not end", errProtocol)
}

// hello answers a connection's first message. A user without access is refused here and not
// during authentication, because only here can the client be told why.
func (b *Bus) hello(p *peer, m *message) error {
	if m.Type != dbus.TypeMethodCall || m.field(dbus.FieldDestination) != driverName || m.field(dbus.FieldMember) != "Hello" {
		return fmt.Errorf("%w: the first message is not Hello", errProtocol)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.count++
	name := fmt.Sprintf(":1.%d", b.count)
	if p.access == (Access{}) {
		p.name = name
		b.respond(p, m.serial, nil, failure("AccessDenied", errDenied.Error()))
		p.name = ""
		return errDenied
	}
	p.name, b.peers[name] = name, p
	b.respond(p, m.serial, body{name}, nil)
	b.ownerChanged(name, nil, p)
	return nil
}
