package savedcluster

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file has the images that come from registries. See docs/adr/0180-the-saved-cluster.md.

const (
	// ImagesPath has the blobs of the Images in a snapshot, and the file KEY + ImageSuffix for each.
	ImagesPath = "/images"
	// ImageSuffix ends the name of a file that has an Image, in a snapshot and in a replica's blob store.
	ImageSuffix = ".json"
	// MaxImageBytes bounds that file. An image has at most 128 layers.
	MaxImageBytes = 64 << 10
)

// An Image is the copy of a registry's image, as a node has run it.
type Image struct {
	Key          string         `json:"key"` // see ImageKey
	Pinned       string         `json:"pinned"`
	Architecture string         `json:"architecture"` // as Go calls it
	Blobs        []project.Blob `json:"blobs"`        // the config, and then the layers
}

// ImageKey names the copy of a group's image. It depends on the group, so that nobody gets another's private image by its digest.
func ImageKey(group string, i project.Image) string {
	return fmt.Sprintf("%x", sha256.Sum256(fmt.Appendf(nil, "%q %q %q", group, i.Pinned, i.Platform)))
}

// PulledImages returns the images that a node pulls for some services, each once. It leaves out restic's, without which
// nothing can be read from a destination.
func PulledImages(services ...project.Service) (all []project.Image) {
	for _, s := range services {
		for _, i := range s.WithBackupOf(project.Service{}).Images {
			isKnown := slices.ContainsFunc(all, func(other project.Image) bool { return other.Pinned == i.Pinned && other.Platform == i.Platform })
			if len(i.Blobs) == 0 && !isKnown {
				all = append(all, i)
			}
		}
	}
	return all
}

// Encode returns the file.
func (i Image) Encode() []byte {
	text, _ := json.Marshal(i) // no field can fail
	return text
}

// DecodeImage reads the file for a key.
func DecodeImage(text []byte, key string) (i Image, err error) {
	if json.Unmarshal(text, &i) != nil || i.Key != key {
		return Image{}, errors.New("the record of a saved image is damaged")
	}
	return i, i.Check()
}

// Check accepts an image whose key and digests are safe as the names of files.
func (i Image) Check() error {
	if len(i.Blobs) == 0 || CheckBlobs(map[string][]string{"image": append(i.Digests(), i.Key)}) != nil {
		return errors.New("a saved image has an invalid digest")
	}
	return nil
}

// Digests returns those of the Blobs.
func (i Image) Digests() (all []string) {
	return lists.Map(i.Blobs, func(blob project.Blob) string { return blob.Digest })
}

// SizeOf returns the bytes that some images take together, with each layer once.
func SizeOf(images []Image) (bytes int64) {
	isCounted := map[string]bool{}
	for _, i := range images {
		for _, blob := range i.Blobs {
			if !isCounted[blob.Digest] {
				bytes += blob.Size
			}
			isCounted[blob.Digest] = true
		}
	}
	return bytes
}

// An ImagesRecord says which images a replica's last snapshot has.
type ImagesRecord struct {
	Keys  []string `json:"keys,omitempty"`
	Count int      `json:"count,omitempty"` // in which an image of several groups is one
	Bytes int64    `json:"bytes,omitempty"`
	// Lacking has the names of the images that it should have too.
	Lacking []string `json:"lacking,omitempty"`

	// The rest is of the last attempt to add those.

	Tried    time.Time `json:"tried,omitzero"`
	TriedFor string    `json:"triedFor,omitempty"` // the Content of the Record afterwards
	Failure  string    `json:"failure,omitempty"`
}

// AwaitsImages reports whether a replica is about to add images to what it has saved.
func (r Record) AwaitsImages() bool {
	return r.Failures == 0 && len(r.Images.Lacking) > 0 && r.Images.TriedFor != r.Content
}
