// Package scope moves a process into a systemd scope of its own, so that it outlives the
// service that started it and its resources are counted to its user. It speaks to systemd
// over its private socket: a node has no logind, and a login does not start the system bus.
package scope

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"github.com/coreos/go-systemd/v22/dbus"
	godbus "github.com/godbus/dbus/v5"
)

const (
	socket       = "/run/systemd/private"
	userSessions = "systemd-user-sessions.service"
)

// Enter moves this process into session-ID.scope below the slice of a user and returns
// when it is there. Without systemd it does nothing. id is the kernel's number of the
// session; with 0 the scope is named after the process.
func Enter(ctx context.Context, id, uid uint32, description string) error {
	if _, err := os.Stat(socket); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute) // limited, so that a hung systemd locks nobody out
	defer cancel()
	systemd, err := dbus.NewSystemdConnectionContext(ctx)
	if err != nil {
		return fmt.Errorf("cannot reach systemd: %w", err)
	}
	defer systemd.Close()

	name := fmt.Sprintf("session-%d.scope", id)
	if id == 0 {
		name = fmt.Sprintf("session-p%d.scope", os.Getpid())
	}
	properties := []dbus.Property{
		dbus.PropDescription(description),
		dbus.PropSlice(fmt.Sprintf("user-%d.slice", uid)),
		dbus.PropPids(uint32(os.Getpid())),
		{Name: "SendSIGHUP", Value: godbus.MakeVariant(true)},      // shells ignore SIGTERM
		{Name: "OOMPolicy", Value: godbus.MakeVariant("continue")}, // or one killed command ends the login
		{Name: "CollectMode", Value: godbus.MakeVariant("inactive-or-failed")},
	}
	// The order ends sessions first at a shutdown. In a boot that is held up it would hold up the login too.
	if isActive(ctx, systemd, userSessions) {
		properties = append(properties, dbus.PropAfter(userSessions))
	}
	done := make(chan string, 1)
	_, err = systemd.StartTransientUnitContext(ctx, name, "fail", properties, done)
	if err != nil {
		return fmt.Errorf("cannot start %s: %w", name, err)
	}
	select {
	case result := <-done:
		if result != "done" {
			return fmt.Errorf("cannot start %s: %s", name, result)
		}
		return nil
	case <-ctx.Done():
		return fmt.Errorf("cannot start %s: %w", name, ctx.Err())
	}
}

func isActive(ctx context.Context, systemd *dbus.Conn, unit string) bool {
	state, err := systemd.GetUnitPropertyContext(ctx, unit, "ActiveState")
	return err == nil && state.Value.Value() == "active"
}
