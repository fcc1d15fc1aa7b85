package api

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"

	"github.com/containerd/errdefs"
	"github.com/containerd/platforms"
	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/corebox-os/corebox/pkg/box/image"
)

// parsePlatform reads a platform such as linux/arm64, amd64 or linux/x86_64. "" is the host's.
func parsePlatform(text string) (v1.Platform, error) {
	if text == "" {
		return image.Platform(), nil
	}
	p, err := platforms.Parse(text)
	if err != nil {
		return v1.Platform{}, invalid("%v", err)
	}
	return v1.Platform{OS: p.OS, Architecture: p.Architecture, Variant: p.Variant}, nil
}

// satisfies reports whether an image for has is one for wanted. A variant counts if wanted has one.
func satisfies(has *v1.Platform, wanted v1.Platform) bool {
	normal := func(p v1.Platform) platforms.Platform {
		return platforms.Normalize(platforms.Platform{OS: p.OS, Architecture: p.Architecture, Variant: p.Variant})
	}
	if has == nil {
		return false
	}
	h, w := normal(*has), normal(wanted)
	return h.OS == w.OS && h.Architecture == w.Architecture && (wanted.Variant == "" || h.Variant == w.Variant)
}

// checkPlatforms fails if a request names platforms, each a JSON object, and has is none of them.
// The store holds one platform for each name, so there is nothing to select.
func checkPlatforms(r *http.Request, what string, has *v1.Platform) error {
	query := r.URL.Query()
	var wanted []v1.Platform
	for _, text := range slices.Concat(query["platform"], query["platforms"]) {
		if text == "" {
			continue
		}
		var p v1.Platform
		if err := json.Unmarshal([]byte(text), &p); err != nil {
			return invalid("invalid platform %q: %v", text, err)
		}
		if satisfies(has, p) {
			return nil
		}
		wanted = append(wanted, p)
	}
	if len(wanted) == 0 {
		return nil
	}
	return errdefs.ErrNotFound.WithMessage(fmt.Sprintf("%s is not available for the specified platform (%s)", what, wanted[0]))
}

// foreignPlatform returns the platform that a request names, or nil if it names none or the host's.
func foreignPlatform(r *http.Request) (*v1.Platform, error) {
	own := image.Platform()
	err := checkPlatforms(r, "", &own)
	if !errdefs.IsNotFound(err) {
		return nil, err
	}
	texts := r.URL.Query()["platform"]
	if len(texts) != 1 {
		return nil, invalid("cannot load several platforms, because a name has only one image")
	}
	var p v1.Platform
	if err := json.Unmarshal([]byte(texts[0]), &p); err != nil {
		return nil, invalid("invalid platform %q: %v", texts[0], err)
	}
	return &p, nil
}
