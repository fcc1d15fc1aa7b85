package bus

import (
	"maps"
	"os"
	"slices"

	"github.com/godbus/dbus/v5"
	"golang.org/x/sys/unix"
)

// drive answers a call to the bus itself; see "Message Bus Messages" in the specification.
func (b *Bus) drive(from *peer, m *message) (body, *dbus.Error) {
	var name string
	if len(m.Body) > 0 {
		name, _ = m.Body[0].(string)
	}
	switch method := m.field(dbus.FieldMember) + "(" + m.field(dbus.FieldSignature) + ")"; method {
	case "Ping()":
		return nil, nil
	case "GetId()":
		return body{b.id}, nil
	case "ListNames()":
		return body{slices.Concat([]string{driverName}, slices.Sorted(maps.Keys(b.claims)), slices.Sorted(maps.Keys(b.peers)))}, nil
	case "ListActivatableNames()":
		return body{[]string{driverName}}, nil
	case "NameHasOwner(s)":
		return body{b.resolve(name) != ""}, nil
	case "RequestName(su)":
		flags, _ := m.Body[1].(uint32)
		reply, err := b.request(from, name, dbus.RequestNameFlags(flags))
		return body{uint32(reply)}, err
	case "ReleaseName(s)":
		return body{uint32(b.release(from, name))}, nil
	case "AddMatch(s)":
		return nil, from.addMatch(name)
	case "RemoveMatch(s)":
		return nil, from.removeMatch(name)
	case "GetNameOwner(s)", "GetConnectionUnixUser(s)", "GetConnectionUnixProcessID(s)", "GetConnectionCredentials(s)":
		return b.describe(method, name)
	default:
		return nil, failure("UnknownMethod", "this bus has no method "+method)
	}
}

func (b *Bus) describe(method, name string) (body, *dbus.Error) {
	cred := &unix.Ucred{Pid: int32(os.Getpid()), Uid: uint32(os.Getuid())}
	if owner := b.owner(name); owner != nil {
		cred = owner.cred
	} else if name != driverName {
		return nil, failure("NameHasNoOwner", "no connection has the name "+name)
	}
	switch method {
	case "GetNameOwner(s)":
		return body{b.resolve(name)}, nil
	case "GetConnectionUnixUser(s)":
		return body{cred.Uid}, nil
	case "GetConnectionUnixProcessID(s)":
		return body{uint32(cred.Pid)}, nil
	}
	return body{map[string]dbus.Variant{"UnixUserID": dbus.MakeVariant(cred.Uid), "ProcessID": dbus.MakeVariant(uint32(cred.Pid))}}, nil
}

func (p *peer) addMatch(text string) *dbus.Error {
	r, err := parseRule(text)
	if err != nil {
		return failure("MatchRuleInvalid", err.Error())
	}
	if len(p.rules) >= p.access.limits().matches {
		return failure("LimitsExceeded", "this connection has too many match rules")
	}
	p.rules = append(p.rules, r)
	return nil
}

func (p *peer) removeMatch(text string) *dbus.Error {
	r, err := parseRule(text)
	if err != nil {
		return failure("MatchRuleInvalid", err.Error())
	}
	i := slices.IndexFunc(p.rules, func(other rule) bool { return slices.Equal(r, other) })
	if i < 0 {
		return failure("MatchRuleNotFound", "this connection has no such match rule")
	}
	p.rules = slices.Delete(p.rules, i, i+1)
	return nil
}
