package server

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"

	"github.com/corebox-os/corebox/pkg/update/manifest"
	"github.com/corebox-os/corebox/pkg/update/release"
	"github.com/corebox-os/corebox/pkg/update/server/internal/policy"
)

const (
	maxGroups   = 256
	maxSettings = 4096 // bytes of JSON
)

func noGroup(name string) error { return refuse(http.StatusNotFound, "cannot find the group %q", name) }

func (s *Server) getGroups(*http.Request) ([]*groupStatus, error) { return s.status().Groups, nil }

func (s *Server) getGroup(r *http.Request) (policy.Settings, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if g := s.groups[r.PathValue("group")]; g != nil {
		return g.Settings, nil
	}
	return policy.Settings{}, noGroup(r.PathValue("group"))
}

// putGroup also handles PATCH, which starts from the current settings instead of the defaults.
func (s *Server) putGroup(r *http.Request) (policy.Settings, error) {
	body, err := io.ReadAll(http.MaxBytesReader(nil, r.Body, maxSettings))
	if err != nil {
		return policy.Settings{}, refuse(http.StatusBadRequest, "cannot read the settings, of at most %d bytes: %w", maxSettings, err)
	}
	published, _ := s.repository.current()
	return s.changeGroup(r, "configured", func(g *policy.Group) error {
		settings := g.Settings
		if r.Method == http.MethodPut {
			settings = policy.NewGroup(g.Name, "").Settings
		}
		if err := decodeSettings(body, &settings); err != nil {
			return refuse(http.StatusBadRequest, "cannot read the settings: %w", err)
		}
		if err := cmp.Or(manifest.ValidChannel(g.Name), settings.Validate(), hasChannel(published.Manifest, settings.Channel)); err != nil {
			return refusal{err, http.StatusBadRequest}
		}
		switch exists := s.groups[g.Name] != nil; {
		case exists && r.Header.Get("If-None-Match") == "*":
			return refuse(http.StatusPreconditionFailed, "cannot create the group %s: it exists", g.Name)
		case !exists && len(s.groups) >= maxGroups:
			return refuse(http.StatusConflict, "cannot have more than %d groups", maxGroups)
		}
		g.Settings, s.groups[g.Name] = settings, g
		return nil
	})
}

func decodeSettings(body []byte, settings *policy.Settings) error {
	body = bytes.TrimPrefix(body, []byte("\ufeff"))
	var fields map[string]*json.RawMessage
	const hint = `send one JSON object, such as {"percent": 25}`
	if syntax, ok := errors.AsType[*json.SyntaxError](json.Unmarshal(body, &fields)); ok {
		return fmt.Errorf("byte %d: %w; %s", syntax.Offset, syntax, hint)
	} else if fields == nil {
		return errors.New(hint)
	}
	for name, value := range fields {
		if value == nil { // the decoder would ignore it
			return fmt.Errorf("%q is null", name)
		}
	}
	decoder := json.NewDecoder(bytes.NewReader(body))
	decoder.DisallowUnknownFields()
	err := decoder.Decode(settings)
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return fmt.Errorf("%s must be of type %s, not %s", wrong.Field, wrong.Type, wrong.Value)
	}
	return err
}

func channels(m manifest.Manifest) []string {
	names := release.Channels()
	for _, r := range m.All() {
		names = slices.AppendSeq(names, maps.Keys(r.Channels))
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func hasChannel(m manifest.Manifest, name string) error {
	if known := channels(m); !slices.Contains(known, name) {
		return fmt.Errorf("cannot find the channel %q: the repository has %q", name, known)
	}
	return nil
}

func (s *Server) pauseGroup(r *http.Request) (policy.Settings, error) {
	return s.changeGroup(r, "paused", func(g *policy.Group) error {
		g.Paused = true
		return nil
	})
}

func (s *Server) resumeGroup(r *http.Request) (policy.Settings, error) {
	return s.changeGroup(r, "resumed", func(g *policy.Group) error {
		if err := g.Resume(r.URL.Query().Get("version")); err != nil {
			return refusal{err, http.StatusConflict}
		}
		return nil
	})
}

func (s *Server) deleteGroup(r *http.Request) (policy.Settings, error) {
	return s.changeGroup(r, "deleted", func(g *policy.Group) error {
		for id, n := range s.nodes {
			if n.Group == g.Name {
				s.forget(id)
			}
		}
		delete(s.groups, g.Name)
		return nil
	})
}

// changeGroup calls change with mu held, and stores the result. A change stays in effect if
// storing fails: a full disk must not prevent a pause.
func (s *Server) changeGroup(r *http.Request, kind string, change func(*policy.Group) error) (policy.Settings, error) {
	name := r.PathValue("group")
	settings, err := func() (policy.Settings, error) {
		s.mu.Lock()
		defer s.mu.Unlock()
		g := s.groups[name]
		if g == nil && r.Method != http.MethodPut {
			return policy.Settings{}, noGroup(name)
		}
		g = cmp.Or(g, &policy.Group{Name: name})
		if err := change(g); err != nil {
			return policy.Settings{}, err
		}
		s.unsaved.groups[name] = true
		s.note(event{Kind: kind, Group: name, Version: r.URL.Query().Get("version"), Reason: fmt.Sprintf("by %s; %g%% on channel %s", r.RemoteAddr, g.Percent, g.Channel)})
		return g.Settings, nil
	}()
	if err != nil {
		return settings, err
	}
	if err := s.flush(); err != nil {
		return settings, fmt.Errorf("%w; the change is in effect, but a restart would lose it", err)
	}
	return settings, nil
}
