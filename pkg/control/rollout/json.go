package rollout

import (
	"slices"

	"github.com/corebox-os/corebox/pkg/model/codec"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file connects the types to their stored forms. Each plain type lacks the methods, which would call themselves.

type plainRevision Revision

// MarshalJSON returns the stored form.
func (r Revision) MarshalJSON() ([]byte, error) { return codec.Revision.Encode(plainRevision(r)) }

// UnmarshalJSON undoes MarshalJSON.
func (r *Revision) UnmarshalJSON(text []byte) error {
	return codec.Revision.Decode(text, (*plainRevision)(r))
}

type plainTurn Turn

// MarshalJSON returns the stored form.
func (t Turn) MarshalJSON() ([]byte, error) { return codec.Turn.Encode(plainTurn(t)) }

// UnmarshalJSON undoes MarshalJSON.
func (t *Turn) UnmarshalJSON(text []byte) error { return codec.Turn.Decode(text, (*plainTurn)(t)) }

type plainHistory History

// MarshalJSON returns the stored form.
func (h History) MarshalJSON() ([]byte, error) { return codec.History.Encode(plainHistory(h)) }

// UnmarshalJSON undoes MarshalJSON.
func (h *History) UnmarshalJSON(b []byte) error { return codec.History.Decode(b, (*plainHistory)(h)) }

// HasUnknownKeys reports whether a later release has written something that this one cannot check.
func (r Revision) HasUnknownKeys() bool {
	inService := slices.ContainsFunc(r.Services, func(p project.Placement) bool { return len(p.Unknown) > 0 })
	inRoute := slices.ContainsFunc(r.Routes, func(route project.Route) bool { return len(route.Unknown) > 0 })
	return len(r.Unknown) > 0 || len(r.Strategy.Unknown) > 0 || inService || inRoute
}
