package bus

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"

	"github.com/godbus/dbus/v5"
	"github.com/sirupsen/logrus"
	"golang.org/x/sys/unix"
)

// Flags of logind's methods; see org.freedesktop.login1(5).
const (
	viaKexec   = 1 << 1
	softReboot = 1 << 2
)

// services stands in for the daemons that systemd's programs call and a node lacks.
type services struct {
	bus  *Bus
	conn *dbus.Conn

	inhibitors *inhibitors
}

type methods = map[string]any

// Provide serves a few methods of polkit, logind and hostnamed on the bus, until ctx ends.
func (b *Bus) Provide(ctx context.Context) error {
	conn, err := b.connect(ctx)
	if err != nil {
		return fmt.Errorf("cannot connect to the bus: %w", err)
	}
	s := services{b, conn, newInhibitors(ctx)}
	login := methods{"SetWallMessage": func(string, bool) *dbus.Error { return nil }} // precedes every shutdown
	// After any other error, some versions of systemctl shut down at once.
	login["ScheduleShutdown"] = func(string, uint64) *dbus.Error {
		return failure("NotSupported", "use a timer, as in 'systemd-run --on-active=5m systemctl reboot'")
	}
	login["Inhibit"], login["ListInhibitors"] = s.inhibit, s.listInhibitors
	for _, verb := range []string{"Reboot", "PowerOff", "Halt"} {
		login[verb] = func(caller dbus.Sender, _ bool) *dbus.Error { return s.shutDown(caller, verb, 0) }
		login[verb+"WithFlags"] = func(caller dbus.Sender, flags uint64) *dbus.Error { return s.shutDown(caller, verb, flags) }
	}
	if err := s.exportShutdown(); err != nil {
		return fmt.Errorf("cannot provide %s: %w", loginName, err)
	}
	for _, o := range []struct {
		name, path, face string
		methods          methods
	}{
		{"PolicyKit1", "/Authority", ".Authority", methods{"CheckAuthorization": s.authorize}},
		{"login1", "", ".Manager", login},
		{"hostname1", "", "", methods{"SetHostname": s.setHostname}},
	} {
		name := "org.freedesktop." + o.name
		err = conn.ExportMethodTable(o.methods, dbus.ObjectPath("/org/freedesktop/"+o.name+o.path), name+o.face)
		if err == nil {
			_, err = conn.RequestName(name, dbus.NameFlagDoNotQueue)
		}
		if err != nil {
			return fmt.Errorf("cannot provide %s: %w", name, err)
		}
	}
	return nil
}

// connect returns a client of the bus in this process. Both sides close when ctx ends.
func (b *Bus) connect(ctx context.Context) (*dbus.Conn, error) {
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	var ends [2]*net.UnixConn
	for i, fd := range pair {
		file := os.NewFile(uintptr(fd), "bus")
		end, failed := net.FileConn(file)
		ends[i], _ = end.(*net.UnixConn)
		err = errors.Join(err, failed, file.Close())
	}
	if err != nil {
		return nil, err
	}
	go b.serve(ctx, ends[0])
	conn, err := dbus.NewConn(ends[1], dbus.WithContext(ctx))
	if err != nil {
		return nil, err
	}
	if err := conn.Auth(nil); err != nil {
		return nil, err
	}
	return conn, conn.Hello()
}

// identify returns the access of a connection, and a log that names its user.
func (s services) identify(name string) (Access, *logrus.Entry) {
	s.bus.mu.Lock()
	defer s.bus.mu.Unlock()
	p := s.bus.peers[name]
	if p == nil {
		return Access{}, s.bus.log.WithField("connection", name)
	}
	return p.access, s.bus.log.WithFields(logrus.Fields{"uid": p.cred.Uid, "pid": p.cred.Pid})
}

type subject struct {
	Kind    string
	Details map[string]dbus.Variant
}

type authorization struct {
	Authorized, Challenge bool
	Details               map[string]string
}

// authorize allows administrators every action: they could get root from sudo anyway.
func (s services) authorize(who subject, action string, details map[string]string, _ uint32, _ string) (authorization, *dbus.Error) {
	name, _ := who.Details["name"].Value().(string)
	access, log := s.identify(name)
	allowed := who.Kind == "system-bus-name" && access.Admin
	log.WithFields(logrus.Fields{"action": action, "unit": details["unit"], "verb": details["verb"], "allowed": allowed}).Info("authorization")
	return authorization{Authorized: allowed}, nil
}

func (s services) shutDown(caller dbus.Sender, verb string, flags uint64) *dbus.Error {
	access, log := s.identify(string(caller))
	if !access.Admin {
		return failure("AccessDenied", "only administrators may shut the node down")
	}
	target := strings.ToLower(verb)
	if flags&softReboot != 0 {
		target = "soft-reboot"
	} else if loaded, _ := os.ReadFile("/sys/kernel/kexec_loaded"); flags&viaKexec != 0 && string(loaded) == "1\n" {
		target = "kexec"
	}
	log.WithField("target", target).Info("shutdown requested")
	return s.startShutdown(target + ".target")
}

// setHostname serves networkd, which passes the name in a lease. The unit reads it there,
// as it does while the bus is not running.
func (s services) setHostname(caller dbus.Sender, _ string, _ bool) *dbus.Error {
	if access, _ := s.identify(string(caller)); access.Name != networkName {
		return failure("NotSupported", "write the host name to /etc/hostname, and run 'hostname NAME'")
	}
	return s.start("corebox-hostname.service", "replace")
}

func (s services) start(unit, mode string) *dbus.Error {
	if err := s.conn.Object(systemdName, "/org/freedesktop/systemd1").Call(systemdName+".Manager.StartUnit", 0, unit, mode).Err; err != nil {
		return dbus.MakeFailedError(err)
	}
	return nil
}
