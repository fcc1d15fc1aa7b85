package registry

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/remote"

	"github.com/corebox-os/corebox/pkg/box/image"
)

const (
	tries     = 5
	firstWait = time.Second // after a broken transfer; doubled each time
	reportAll = 100 * time.Millisecond
)

const layersAtOnce, mirrorAttempts = 3, 2

// through returns the client for a mirror. The next host is a better bet than a long wait.
func (c *Client) through(mirror, registry string) *Client {
	hasty := *c
	hasty.Attempts = min(cmp.Or(c.Attempts, tries), mirrorAttempts)
	hasty.via = viaMirror(mirror, registry)
	return &hasty
}

// maxNesting is how deep indexes may hold other indexes.
const maxNesting = 4

// choose returns the image for a platform, out of an index or by itself.
func choose(found *remote.Descriptor, platform v1.Platform) (v1.Image, error) {
	if !found.MediaType.IsIndex() {
		return found.Image()
	}
	index, err := found.ImageIndex()
	if err != nil {
		return nil, err
	}
	for range maxNesting {
		list, err := index.IndexManifest()
		if err != nil {
			return nil, err
		}
		d, err := best(list.Manifests, platform)
		if err != nil {
			return nil, err
		}
		if !d.MediaType.IsIndex() {
			return index.Image(d.Digest)
		}
		index, err = index.ImageIndex(d.Digest)
		if err != nil {
			return nil, err
		}
	}
	return nil, fmt.Errorf("its indexes are nested more than %d deep", maxNesting)
}

// best returns the first of the entries of an index that suit a platform best.
func best(entries []v1.Descriptor, platform v1.Platform) (*v1.Descriptor, error) {
	var chosen *v1.Descriptor
	var others []string
	m := image.Match(platform)
	for _, d := range entries {
		switch {
		case !m.Accepts(d.Platform):
			if d.Platform.OS != "unknown" { // an attestation
				others = append(others, d.Platform.String())
			}
		case chosen == nil, m.Prefers(d.Platform, chosen.Platform):
			chosen = &d
		}
	}
	if chosen == nil {
		return nil, otherPlatform(platform, others...)
	}
	return chosen, nil
}

func otherPlatform(wanted v1.Platform, has ...string) error {
	return errdefs.ErrNotFound.WithMessage(fmt.Sprintf(
		"no matching manifest for %s: the image is for %s; use another image, or this one with --platform", wanted, cmp.Or(strings.Join(has, ", "), "nothing")))
}
