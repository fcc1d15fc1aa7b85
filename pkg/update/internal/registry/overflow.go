package registry

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"reflect"
	"slices"

	v1 "github.com/google/go-containerregistry/pkg/v1"
)

// A registry limits the layers of a manifest. The files that do not fit are listed in one more file, which readers
// follow. Further manifests, the holders, have those files as layers only so that garbage collection spares them.
//
// The holders have two sets of tags. A commit writes the set that the current artifact does not use, so the files
// of that artifact stay tagged wherever the commit is interrupted.

const (
	maxLayers    = 199 // GitLab allows 200 references, of which the config is one; ECR allows more
	overflowName = "more-files.json"
	maxOverflow  = 32 << 20
	holderType   = "application/vnd.corebox.holder.v1+json"
	succeedsKey  = "io.corebox.succeeds"
)

// A Rank says how much a file needs a layer in the artifact's own manifest, which is all that
// some readers know. Lower ranks come first.
type Rank int

// The ranks.
const (
	Metadata Rank = iota // what every check reads
	Required             // what an update cannot do without
	Useful
	Other
)

// An overflow is the content of the file overflowName.
type overflow struct {
	Files   []v1.Descriptor `json:"files"`
	TagSet  int             `json:"tagSet"`  // 0 or 1
	Holders []string        `json:"holders"` // their digests

	layer v1.Descriptor // of the file itself
}

func nameOf(file v1.Descriptor) string { return file.Annotations[nameKey] }

// byRank sorts files, and within a rank the newest first. It also counts those up to the rank Required.
func byRank(files map[string]v1.Descriptor, rank func(name string) Rank) (sorted []v1.Descriptor, required int) {
	for name, file := range files {
		sorted = append(sorted, file)
		if rank(name) <= Required {
			required++
		}
	}
	slices.SortFunc(sorted, func(a, b v1.Descriptor) int {
		return cmp.Or(
			cmp.Compare(rank(nameOf(a)), rank(nameOf(b))),
			cmp.Compare(b.Annotations[createdKey], a.Annotations[createdKey]),
			cmp.Compare(nameOf(b), nameOf(a)),
		)
	})
	return sorted, required
}

// readOverflow returns an empty one if the registry has lost the list. Its files then count as lost, and can be repaired.
func (c connection) readOverflow(ctx context.Context, list v1.Descriptor) (overflow, error) {
	response, err := c.send(ctx, http.MethodGet, c.base.JoinPath("blobs", list.Digest.String()), nil)
	if errors.Is(err, fs.ErrNotExist) {
		return overflow{}, nil
	}
	if err != nil {
		return overflow{}, err
	}
	defer func() { _ = response.Body.Close() }()
	data, err := io.ReadAll(io.LimitReader(response.Body, maxOverflow))
	if err != nil {
		return overflow{}, fmt.Errorf("cannot read %s: %w", overflowName, err)
	}
	o := overflow{layer: list}
	if digestFor(data) != list.Digest.String() || json.Unmarshal(data, &o) != nil {
		return overflow{}, fmt.Errorf("cannot read %s: it is damaged", overflowName)
	}
	return o, nil
}

// writeOverflow stores the list of some files, and their holders. Readers do not see that yet.
func (w *Writer) writeOverflow(ctx context.Context, files []v1.Descriptor) (overflow, error) {
	current := w.index.overflow
	if len(files) == 0 {
		return overflow{}, nil
	}
	if reflect.DeepEqual(files, current.Files) {
		return current, nil
	}
	next := overflow{Files: files, TagSet: 1 - current.TagSet}
	for some := range slices.Chunk(files, maxLayers) {
		holder, err := w.newManifest(ctx, holderType)
		if err != nil {
			return overflow{}, err
		}
		holder.Layers = some
		holder.Annotations = map[string]string{succeedsKey: w.index.digest} // DeleteSuperseded relies on a new digest
		digest, err := w.writeManifest(ctx, w.holderTag(next.TagSet, len(next.Holders)), holder)
		if err != nil {
			return overflow{}, err
		}
		next.Holders = append(next.Holders, digest)
	}
	data, err := json.Marshal(next)
	if err != nil {
		return overflow{}, err
	}
	if len(data) > maxOverflow {
		return overflow{}, fmt.Errorf("a registry cannot list %d files; run 'updatectl release prune'", len(files))
	}
	next.layer, err = w.Upload(ctx, overflowName, data)
	return next, err
}

func (w *Writer) holderTag(set, number int) string {
	return fmt.Sprintf("%s.files-%d-%d", w.tag.TagStr(), set, number)
}

// releaseHolders moves the tags that the artifact does not use to an empty manifest, so that the registry can
// free deleted files. Few registries can delete a tag.
func (w *Writer) releaseHolders(ctx context.Context) error {
	for set := range 2 {
		unused := 0
		if set == w.index.overflow.TagSet {
			unused = len(w.index.overflow.Holders)
		}
		for number := unused; ; number++ {
			tag := w.holderTag(set, number)
			_, err := w.digestOf(ctx, tag)
			if errors.Is(err, fs.ErrNotExist) {
				break
			}
			if err == nil {
				_, err = w.writeEmpty(ctx, tag, holderType, nil)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}
