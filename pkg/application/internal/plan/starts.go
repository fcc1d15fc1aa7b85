package plan

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/corebox-os/corebox/pkg/application/internal/spec"
	"github.com/corebox-os/corebox/pkg/application/internal/state"
)

// This file decides about the containers that somebody else starts.

// ErrNotAssigned is about a service that the node no longer has.
var ErrNotAssigned = errors.New("the service no longer belongs to this node")

// OneOff returns a service if it may get a one-off container now.
func OneOff(f *state.Facts, name string) (spec.Service, error) {
	s, isWanted := f.Find(name)
	switch {
	case !isWanted:
		return s, ErrNotAssigned
	case f.Hold.Has(name): // it would write to a copy that is about to be left
		return s, cmp.Or(f.Hold.Unreadable, fmt.Errorf("service %s %w", name, ErrHeld))
	}
	return s, CheckData(f, WithAdopted(f.Request, f.Record, s))
}

// Standby returns the container that the unit of a service with standbys starts. That is nil while the unit has to wait:
// until a plan has created it, the node has its secrets, and the services that the node has lost are gone.
func Standby(status state.Status, r spec.Request, name string) (*state.Container, error) {
	own, w := status.Containers.Of(name), status.Wants[name]
	othersLinger := slices.ContainsFunc(status.Containers.Active(), func(c *state.Container) bool { return !r.Includes(c.Service) })
	switch {
	case othersLinger, len(own) != 1, w.LacksSecret != "", w.IsHeld:
		return nil, nil
	case !r.Includes(name):
		return nil, ErrNotAssigned
	}
	return own[0], nil
}
