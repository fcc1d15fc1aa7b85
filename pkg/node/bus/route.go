package bus

import (
	"slices"
	"strings"

	"github.com/godbus/dbus/v5"
	"github.com/sirupsen/logrus"
)

// body is the values of a message, as godbus encodes them.
type body = []any

func failure(name, text string) *dbus.Error {
	return dbus.NewError(driverName+".Error."+name, body{text})
}

// route delivers a message, or answers it.
func (b *Bus) route(from *peer, m *message) {
	b.mu.Lock()
	defer b.mu.Unlock()
	m.Headers[dbus.FieldSender] = dbus.MakeVariant(from.name)
	var reply body
	var err *dbus.Error
	switch destination := m.field(dbus.FieldDestination); {
	case m.Type == dbus.TypeMethodReply || m.Type == dbus.TypeError:
		// Only the callee may reply, and only once: systemd trusts the replies it gets.
		serial := m.number(dbus.FieldReplySerial)
		if to := b.owner(destination); to != nil && to.pending[serial] == from {
			delete(to.pending, serial)
			if err := to.send(m); err != nil {
				b.respond(to, serial, nil, err)
			}
		}
		return
	case m.Type == dbus.TypeSignal:
		if from.access.mayEmit(m) {
			b.signal(m)
		}
		return
	case destination == driverName || destination == "":
		reply, err = b.drive(from, m)
	default:
		err = b.call(from, destination, m)
		if err == nil {
			return
		}
	}
	if m.wantsReply() {
		b.respond(from, m.serial, reply, err)
	}
}

// mayEmit lets a service account only broadcast, and only about its own objects. sd-bus cannot
// tell who has a well-known name, so it takes any signal that reaches it for the expected
// sender's, and systemd acts on some of them.
func (a Access) mayEmit(m *message) bool {
	own := "/" + strings.ReplaceAll(a.Name, ".", "/") + "/"
	isOwnBroadcast := a.Name != "" && m.field(dbus.FieldDestination) == "" && strings.HasPrefix(m.field(dbus.FieldPath)+"/", own)
	return a.Admin || isOwnBroadcast
}

func (b *Bus) call(from *peer, destination string, m *message) *dbus.Error {
	to := b.owner(destination)
	if to == nil {
		return failure("ServiceUnknown", "no service has the name "+destination)
	}
	if !from.access.mayCall(b.namesOf(to), m) {
		const reason = "only root and users who may use sudo can do that"
		b.log.WithFields(logrus.Fields{"uid": from.cred.Uid, "pid": from.cred.Pid, "method": m.field(dbus.FieldMember)}).Warn("refused: " + reason)
		return failure("AccessDenied", reason)
	}
	if len(from.pending) >= maxPending {
		return failure("LimitsExceeded", "too many calls await a reply")
	}
	err := to.send(m)
	if err == nil && m.wantsReply() {
		from.pending[m.serial] = to
	}
	return err
}

// signal sends a signal to its destination or, without one, to all who match it. A client
// whose queue is full misses it.
func (b *Bus) signal(m *message) {
	if destination := m.field(dbus.FieldDestination); destination != "" {
		if to := b.owner(destination); to != nil {
			_ = to.send(m)
		}
		return
	}
	for _, to := range b.peers {
		if slices.ContainsFunc(to.rules, func(r rule) bool { return r.matches(m, b.resolve) }) {
			_ = to.send(m)
		}
	}
}

// respond sends the bus's own reply or error.
func (b *Bus) respond(to *peer, serial uint32, values body, failed *dbus.Error) {
	m := &dbus.Message{Type: dbus.TypeMethodReply, Body: values, Headers: map[dbus.HeaderField]dbus.Variant{
		dbus.FieldDestination: dbus.MakeVariant(to.name), dbus.FieldReplySerial: dbus.MakeVariant(serial),
	}}
	if failed != nil {
		m.Type, m.Body, m.Headers[dbus.FieldErrorName] = dbus.TypeError, failed.Body, dbus.MakeVariant(failed.Name)
	}
	if reply := b.own(m); reply != nil {
		_ = to.send(reply) // it does not read what it has been sent
	}
}

// emit sends one of the bus's own signals; to all who match it if destination is empty.
func (b *Bus) emit(destination, member string, values body) {
	m := &dbus.Message{Type: dbus.TypeSignal, Body: values, Headers: map[dbus.HeaderField]dbus.Variant{
		dbus.FieldPath: dbus.MakeVariant(driverPath), dbus.FieldInterface: dbus.MakeVariant(driverName), dbus.FieldMember: dbus.MakeVariant(member),
	}}
	if destination != "" {
		m.Headers[dbus.FieldDestination] = dbus.MakeVariant(destination)
	}
	if signal := b.own(m); signal != nil {
		b.signal(signal)
	}
}

// own completes a message of which the bus is the sender. It returns nil if that fails.
func (b *Bus) own(m *dbus.Message) *message {
	m.Flags, m.Headers[dbus.FieldSender] = dbus.FlagNoReplyExpected, dbus.MakeVariant(driverName)
	if len(m.Body) > 0 {
		m.Headers[dbus.FieldSignature] = dbus.MakeVariant(dbus.SignatureOf(m.Body...))
	}
	b.serial = max(b.serial+1, 1)
	made, err := newMessage(m, b.serial)
	if err != nil {
		b.log.WithError(err).Error("cannot encode a message")
	}
	return made
}
