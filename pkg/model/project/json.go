package project

import "github.com/corebox-os/corebox/pkg/model/codec"

// This file connects the types to their stored forms. Each plain type lacks the methods, which would call themselves.

type plainService Service

// MarshalJSON returns the stored form.
func (s Service) MarshalJSON() ([]byte, error) {
	return codec.Service(settingsTable).Encode(plainService(s))
}

// UnmarshalJSON undoes MarshalJSON.
func (s *Service) UnmarshalJSON(text []byte) error {
	return codec.Service(settingsTable).Decode(text, (*plainService)(s))
}

type plainRoute Route

// MarshalJSON returns the stored form.
func (r Route) MarshalJSON() ([]byte, error) { return codec.Route.Encode(plainRoute(r)) }

// UnmarshalJSON takes invalid settings for Unreadable, so that they close only their own site, and never reach Caddy's config.
func (r *Route) UnmarshalJSON(text []byte) error {
	*r = Route{}
	if codec.Route.Decode(text, (*plainRoute)(r)) == nil && r.isValid() {
		return nil
	}
	*r = Route{}
	return codec.UnreadableRoute.Decode(text, (*plainRoute)(r))
}

type plainManifest Manifest

// MarshalJSON returns the stored form.
func (m Manifest) MarshalJSON() ([]byte, error) { return codec.Manifest.Encode(plainManifest(m)) }

// UnmarshalJSON undoes MarshalJSON.
func (m *Manifest) UnmarshalJSON(text []byte) error {
	return codec.Manifest.Decode(text, (*plainManifest)(m))
}

type plainConsent Consent

// UnmarshalJSON reads the stored form.
func (c *Consent) UnmarshalJSON(text []byte) error {
	return codec.Consent.Decode(text, (*plainConsent)(c))
}

// String returns the stored form.
func (s AssignmentRef) String() string { return codec.Ref[Set](s).Encode() }

// ParseAssignmentRef undoes String.
func ParseAssignmentRef(text string) AssignmentRef { return AssignmentRef(codec.DecodeRef[Set](text)) }

// MarshalText returns the stored form.
func (s AssignmentRef) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// UnmarshalText undoes MarshalText.
func (s *AssignmentRef) UnmarshalText(text []byte) error {
	*s = ParseAssignmentRef(string(text))
	return nil
}

type plainReply OutlineReply

// MarshalJSON returns the form that is sent.
func (r OutlineReply) MarshalJSON() ([]byte, error) { return codec.OutlineReply.Encode(plainReply(r)) }

// UnmarshalJSON undoes MarshalJSON.
func (r *OutlineReply) UnmarshalJSON(text []byte) error {
	return codec.OutlineReply.Decode(text, (*plainReply)(r))
}

type plainBar Bar

// MarshalJSON returns the stored form.
func (b Bar) MarshalJSON() ([]byte, error) { return codec.Bar.Encode(plainBar(b)) }

// UnmarshalJSON undoes MarshalJSON.
func (b *Bar) UnmarshalJSON(text []byte) error { return codec.Bar.Decode(text, (*plainBar)(b)) }
