package bus

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/godbus/dbus/v5"
	"github.com/sirupsen/logrus"
)

// SystemAddress is where a node's bus listens.
const SystemAddress = "unix:path=/run/dbus/system_bus_socket"

const (
	loginName    = "org.freedesktop.login1"
	loginPath    = dbus.ObjectPath("/org/freedesktop/login1")
	loginManager = loginName + ".Manager"
	// shutdownFace is our own interface, for a shutdown that did not begin at the bus.
	shutdownFace = "io.corebox.Shutdown"

	maxLockText = 1024
)

// PrepareForShutdown has the bus at an address announce a shutdown that systemd has already
// begun. It returns when the inhibitor locks are released, or their time is over.
func PrepareForShutdown(ctx context.Context, address string) error {
	conn, err := dbus.Connect(address, dbus.WithContext(ctx))
	if err != nil {
		return fmt.Errorf("cannot connect to the bus: %w", err)
	}
	defer func() { _ = conn.Close() }() // the call has its reply
	err = conn.Object(loginName, loginPath).CallWithContext(ctx, shutdownFace+".Prepare", 0).Err
	if err != nil {
		return fmt.Errorf("cannot announce the shutdown: %w", err)
	}
	return nil
}

func (s services) exportShutdown() error {
	if err := s.conn.ExportMethodTable(methods{"Get": s.loginProperty}, loginPath, driverName+".Properties"); err != nil {
		return err
	}
	return s.conn.ExportMethodTable(methods{"Prepare": s.prepare}, loginPath, shutdownFace)
}

func (s services) loginProperty(face, name string) (dbus.Variant, *dbus.Error) {
	switch face + "." + name {
	case loginManager + ".InhibitDelayMaxUSec":
		return dbus.MakeVariant(uint64(maxInhibitDelay.Microseconds())), nil
	case loginManager + ".PreparingForShutdown":
		return dbus.MakeVariant(s.inhibitors.preparing()), nil
	}
	return dbus.Variant{}, failure("UnknownProperty", "this node's logind has no property "+name)
}

// inhibit sends the reply by itself, because the bus's copy of the lock must be closed AFTER that.
func (s services) inhibit(call dbus.Message, what, who, why, mode string) *dbus.Error {
	caller, _ := call.Headers[dbus.FieldSender].Value().(string)
	kinds := strings.Split(what, ":")
	unknown := func(kind string) bool { return kind != "shutdown" && kind != "sleep" }
	switch {
	case mode != "delay":
		return failure("NotSupported", "this node has only inhibitor locks of the mode delay; use a pre-reboot hook to put off an update")
	case slices.ContainsFunc(kinds, unknown):
		return failure("InvalidArgs", "only shutdown and sleep can be delayed")
	case len(what)+len(who)+len(why) > maxLockText:
		return failure("InvalidArgs", fmt.Sprintf("the texts of an inhibitor lock may have %d bytes", maxLockText))
	}
	s.bus.mu.Lock()
	defer s.bus.mu.Unlock()
	p := s.bus.peers[caller]
	if p == nil || !p.access.Admin {
		return failure("AccessDenied", "only administrators may delay a shutdown")
	}
	file, err := s.inhibitors.take(lockInfo{what, who, why, mode, p.cred.Uid, uint32(p.cred.Pid)}, slices.Contains(kinds, "shutdown"))
	if errors.Is(err, errShuttingDown) {
		return dbus.NewError(loginName+".OperationInProgress", body{err.Error()})
	}
	if err != nil {
		return failure("LimitsExceeded", err.Error())
	}
	defer func() { _ = file.Close() }() // nothing was written
	return s.bus.replyWithFile(p, call.Serial(), int(file.Fd()))
}

// replyWithFile answers a call in the place of its callee, whose own reply is then dropped.
func (b *Bus) replyWithFile(to *peer, serial uint32, fd int) *dbus.Error {
	reply := b.own(&dbus.Message{Type: dbus.TypeMethodReply, Body: body{dbus.UnixFDIndex(0)}, Headers: map[dbus.HeaderField]dbus.Variant{
		dbus.FieldDestination: dbus.MakeVariant(to.name), dbus.FieldReplySerial: dbus.MakeVariant(serial),
	}})
	if reply == nil {
		return failure("Failed", "cannot encode the reply")
	}
	reply.Headers[dbus.FieldUnixFDs], reply.files = dbus.MakeVariant(uint32(1)), []int{fd}
	if err := to.send(reply); err != nil {
		return err
	}
	delete(to.pending, serial)
	return nil
}

func (s services) listInhibitors() ([]lockInfo, *dbus.Error) { return s.inhibitors.list(), nil }

// startShutdown starts a target once the locks are released. Like logind, it does not keep the
// caller waiting for that.
func (s services) startShutdown(target string) *dbus.Error {
	if s.unitAwaitsLocks() {
		return s.startTarget(target)
	}
	held, first := s.announce()
	if len(held) == 0 {
		return s.startTarget(target)
	}
	if !first {
		return dbus.NewError(loginName+".OperationInProgress", body{errShuttingDown.Error()})
	}
	go func() {
		s.await(held)
		if err := s.startTarget(target); err != nil {
			s.bus.log.WithError(err).WithField("target", target).Error("cannot shut down")
		}
	}()
	return nil
}

const inhibitorsUnit = "/org/freedesktop/systemd1/unit/corebox_2dinhibitors_2eservice"

// unitAwaitsLocks says whether corebox-inhibitors.service will announce a shutdown. It does so
// only after the node's services have been withdrawn, while their pods still run.
func (s services) unitAwaitsLocks() bool {
	state, err := s.conn.Object(systemdName, inhibitorsUnit).GetProperty(systemdName + ".Unit.ActiveState")
	return err == nil && state.Value() == "active"
}

// startTarget tells the former holders of locks if the node stays up after all.
func (s services) startTarget(target string) *dbus.Error {
	err := s.start(target, "replace-irreversibly")
	if err != nil {
		s.inhibitors.cancel()
		s.emitPrepare(false)
	}
	return err
}

func (s services) prepare(caller dbus.Sender) *dbus.Error {
	if access, _ := s.identify(string(caller)); !access.Admin {
		return failure("AccessDenied", "only administrators may announce a shutdown")
	}
	held, _ := s.announce()
	s.await(held)
	return nil
}

func (s services) announce() (held []*lock, first bool) {
	held, first = s.inhibitors.begin(maxInhibitDelay)
	if first {
		s.emitPrepare(true)
	}
	return held, first
}

func (s services) emitPrepare(active bool) {
	if err := s.conn.Emit(loginPath, loginManager+".PrepareForShutdown", active); err != nil {
		s.bus.log.WithError(err).Error("cannot emit PrepareForShutdown")
	}
}

func (s services) await(held []*lock) {
	for _, l := range held {
		s.bus.log.WithFields(logrus.Fields{"who": l.Who, "pid": l.PID}).Info("the shutdown waits for an inhibitor lock")
	}
	for _, l := range s.inhibitors.await(held) {
		s.bus.log.WithFields(logrus.Fields{"who": l.Who, "pid": l.PID}).Warn("an inhibitor lock was not released in time")
	}
}
