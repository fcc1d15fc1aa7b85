package image

import (
	"github.com/containerd/platforms"
	v1 "github.com/google/go-containerregistry/pkg/v1"
)

// A Matcher chooses among the images for several platforms as containerd does: the wanted variant
// first, then older ones, then the 32-bit architecture, and never a newer variant.
type Matcher struct {
	wanted platforms.Platform
	order  platforms.MatchComparer
}

// Match returns the Matcher for a platform; without an architecture, for the host's.
func Match(wanted v1.Platform) Matcher {
	if wanted.Architecture == "" {
		wanted = Platform()
	}
	p := normalize(wanted)
	return Matcher{p, platforms.Only(p)}
}

func normalize(p v1.Platform) platforms.Platform {
	return platforms.Normalize(platforms.Platform{OS: p.OS, Architecture: p.Architecture, Variant: p.Variant})
}

// Accepts reports whether an image for p can be used. One for no stated platform, nil, can.
func (m Matcher) Accepts(p *v1.Platform) bool { return p == nil || m.order.Match(normalize(*p)) }

// Ideal reports whether no image could suit better than one for p.
func (m Matcher) Ideal(p *v1.Platform) bool {
	return p != nil && platforms.NewMatcher(m.wanted).Match(normalize(*p))
}

// Prefers reports whether an image for a suits better than one for b.
func (m Matcher) Prefers(a, b *v1.Platform) bool {
	if a == nil {
		return !m.Accepts(b)
	}
	if b == nil {
		return m.Accepts(a)
	}
	return m.order.Less(normalize(*a), normalize(*b))
}
