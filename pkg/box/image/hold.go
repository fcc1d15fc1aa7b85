//go:build !client

package image

import (
	"context"

	v1 "github.com/google/go-containerregistry/pkg/v1"
)

// Freeze makes Add, Tag and Hold wait until thaw is called. What the caller finds out about an
// image meanwhile is therefore still true when it calls Untag or Remove.
func (s *Store) Freeze() (thaw func()) {
	s.naming.Lock()
	return s.naming.Unlock
}

// A holder lists the images of one build or migration. The index's mutex guards it.
type holder struct {
	ids      []string
	released bool
}

type holderKey struct{}

// Holding returns a context in which Add and Hold mark their images as Held, until release is
// called. It is for work that needs an image before any container or name refers to it.
func (s *Store) Holding(ctx context.Context) (holding context.Context, release func()) {
	h := &holder{}
	return context.WithValue(ctx, holderKey{}, h), func() {
		s.index.mu.Lock()
		defer s.index.mu.Unlock()
		for _, id := range h.ids {
			s.index.holds[id]--
			if s.index.holds[id] == 0 {
				delete(s.index.holds, id)
			}
		}
		*h = holder{released: true}
	}
}

// Hold is Find, and holds the image if ctx comes from Holding.
func (s *Store) Hold(ctx context.Context, what string) (*Image, error) {
	s.naming.RLock()
	defer s.naming.RUnlock()
	return s.hold(ctx, what)
}

func (s *Store) hold(ctx context.Context, what string) (*Image, error) {
	found, err := s.Find(what)
	if err != nil {
		return nil, err
	}
	s.index.mu.Lock()
	defer s.index.mu.Unlock()
	if h, ok := ctx.Value(holderKey{}).(*holder); ok && !h.released {
		h.ids = append(h.ids, found.ID.String())
		s.index.holds[found.ID.String()]++
	}
	return found, nil
}

// Held reports whether a build or migration needs the image.
func (s *Store) Held(id v1.Hash) bool {
	s.index.mu.RLock()
	defer s.index.mu.RUnlock()
	return s.index.holds[id.String()] > 0
}
