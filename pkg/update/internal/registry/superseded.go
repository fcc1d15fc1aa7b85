package registry

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"slices"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/remote"
)

// ErrNoDeletion means that a registry deletes no manifests, or not for these credentials.
var ErrNoDeletion = errors.New("the registry does not allow deleting manifests")

// DeleteSuperseded deletes the artifact's earlier manifests, which keep a registry from freeing the
// files that only they list. One that somebody has given a tag stays. It needs no lock, because no
// manifest is ever written twice.
func (w *Writer) DeleteSuperseded(ctx context.Context) error {
	tagged, err := w.taggedDigests(ctx)
	if err != nil {
		return fmt.Errorf("cannot list the registry's tags: %w", err)
	}
	for _, digest := range w.index.superseded {
		_, malformed := v1.NewHash(digest)
		if malformed != nil || slices.Contains(tagged, digest) {
			continue
		}
		if err := w.deleteManifest(ctx, digest); err != nil {
			return err
		}
		w.deleted = append(w.deleted, digest)
	}
	return nil
}

func (w *Writer) taggedDigests(ctx context.Context) (digests []string, err error) {
	tags, err := remote.List(w.tag.Repository, w.options(ctx)...)
	if err != nil {
		return nil, w.explain(err)
	}
	for _, tag := range tags {
		digest, err := w.digestOf(ctx, tag)
		if err == nil && digest == "" { // the header is optional
			_, digest, err = w.manifest(ctx, tag)
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		digests = append(digests, digest)
	}
	return digests, nil
}

func (w *Writer) deleteManifest(ctx context.Context, digest string) error {
	response, err := w.send(ctx, http.MethodDelete, w.base.JoinPath("manifests", digest), nil)
	if err == nil {
		return response.Body.Close()
	}
	refused, _ := errors.AsType[refusal](err)
	switch refused.status {
	case http.StatusNotFound:
		return nil
	case http.StatusBadRequest, http.StatusUnauthorized, http.StatusForbidden, http.StatusMethodNotAllowed, http.StatusNotImplemented:
		return fmt.Errorf("%w (HTTP %d)", ErrNoDeletion, refused.status)
	}
	return err
}
