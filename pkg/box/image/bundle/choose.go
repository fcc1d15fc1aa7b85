package bundle

import (
	"errors"
	"slices"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/corebox-os/corebox/pkg/box/image"
)

const maxCandidates = 4096

var errTooMany = errors.New("cannot load the archive: it lists more than 4096 images")

// A candidate is an image in an archive, under one name. The store has one image for a name.
type candidate struct {
	name     string // "" if it has none
	platform *v1.Platform
	manifest v1.Hash
}

func (l *loader) platform() v1.Platform {
	if l.only != nil {
		return *l.only
	}
	return image.Platform()
}

// beaten reports whether an image of the same name suits a platform better.
func (c candidate) beaten(all []candidate, wanted v1.Platform) bool {
	host := image.Match(wanted)
	return slices.ContainsFunc(all, func(other candidate) bool {
		related := c.name != "" || c.platform != nil // unnamed images without platforms are unrelated
		return other.name == c.name && related && host.Prefers(other.platform, c.platform)
	})
}

// savedForPlatform leaves out the images that do not suit the platform that was asked for.
func (l *loader) savedForPlatform(list []saved) (kept []saved, err error) {
	if l.only == nil {
		return list, nil
	}
	if len(list) > maxCandidates {
		return nil, errTooMany
	}
	for _, entry := range list {
		var config v1.Platform
		if err := l.json(entry.Config, &config); err != nil {
			return nil, err
		}
		if image.Match(*l.only).Accepts(&config) {
			kept = append(kept, entry)
		}
	}
	return kept, nil
}

// savedCandidates returns a candidate for each name in the manifest.json of `docker save`.
func (l *loader) savedCandidates(list []saved) (all []candidate, err error) {
	for _, entry := range list {
		var config v1.Platform
		if len(all) > maxCandidates {
			return nil, errTooMany
		}
		if err := l.json(entry.Config, &config); err != nil {
			return nil, err
		}
		for _, tag := range entry.RepoTags {
			all = append(all, candidate{name: tag, platform: &config})
		}
	}
	return all, nil
}
