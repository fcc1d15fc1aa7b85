package bus

import (
	"slices"
	"strings"

	"github.com/godbus/dbus/v5"
)

// A nameRequest is a place in the queue for a well-known name.
type nameRequest struct {
	peer  *peer
	flags dbus.RequestNameFlags
}

// owner returns who has a unique or well-known name, or nil.
func (b *Bus) owner(name string) *peer {
	if queue := b.claims[name]; len(queue) > 0 {
		return queue[0].peer
	}
	return b.peers[name]
}

// resolve returns the unique name that a name stands for, or "".
func (b *Bus) resolve(name string) string {
	if name == driverName {
		return name
	}
	return nameOf(b.owner(name))
}

func nameOf(p *peer) string {
	if p == nil {
		return ""
	}
	return p.name
}

func isWellKnown(name string) bool {
	const allowed = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-"
	parts := strings.Split(name, ".")
	return len(name) <= 255 && len(parts) > 1 && name != driverName && !slices.ContainsFunc(parts, func(part string) bool {
		startsWithDigit := strings.IndexAny(part, "0123456789") == 0
		return part == "" || startsWithDigit || strings.Trim(part, allowed) != ""
	})
}

func (b *Bus) request(p *peer, name string, flags dbus.RequestNameFlags) (dbus.RequestNameReply, *dbus.Error) {
	queue := b.claims[name]
	switch {
	case !isWellKnown(name):
		return 0, failure("InvalidArgs", "cannot own "+name+": it is not a valid name")
	case !p.access.Admin && name != p.access.Name:
		return 0, failure("AccessDenied", "this user may not own "+name)
	case len(queue) == 0 && len(b.claims) >= maxNames:
		return 0, failure("LimitsExceeded", "the bus has too many names")
	case b.owner(name) == p:
		queue[0].flags = flags
		return dbus.RequestNameReplyAlreadyOwner, nil
	}
	old := b.owner(name)
	queue = slices.DeleteFunc(queue, func(c nameRequest) bool { return c.peer == p })
	replaces := old != nil && flags&dbus.NameFlagReplaceExisting != 0 && queue[0].flags&dbus.NameFlagAllowReplacement != 0
	if old != nil && !replaces {
		if flags&dbus.NameFlagDoNotQueue != 0 {
			b.claims[name] = queue
			return dbus.RequestNameReplyExists, nil
		}
		b.claims[name] = append(queue, nameRequest{p, flags})
		return dbus.RequestNameReplyInQueue, nil
	}
	if old != nil && queue[0].flags&dbus.NameFlagDoNotQueue != 0 {
		queue = queue[1:]
	}
	b.claims[name] = slices.Insert(queue, 0, nameRequest{p, flags})
	b.ownerChanged(name, old, p)
	return dbus.RequestNameReplyPrimaryOwner, nil
}

func (b *Bus) release(p *peer, name string) dbus.ReleaseNameReply {
	queue := b.claims[name]
	place := slices.IndexFunc(queue, func(c nameRequest) bool { return c.peer == p })
	if len(queue) == 0 {
		return dbus.ReleaseNameReplyNonExistent
	} else if place < 0 {
		return dbus.ReleaseNameReplyNotOwner
	}
	b.claims[name] = slices.Delete(queue, place, place+1)
	if len(queue) == 1 {
		delete(b.claims, name)
	}
	if place == 0 {
		b.ownerChanged(name, p, b.owner(name))
	}
	return dbus.ReleaseNameReplyReleased
}

func (b *Bus) ownerChanged(name string, old, owner *peer) {
	if old != nil {
		b.emit(old.name, "NameLost", body{name})
	}
	b.emit("", "NameOwnerChanged", body{name, nameOf(old), nameOf(owner)})
	if owner != nil {
		b.emit(owner.name, "NameAcquired", body{name})
		close(b.claimed)
		b.claimed = make(chan struct{})
	}
}
