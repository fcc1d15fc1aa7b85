package api

import (
	"net/http"
	"strings"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/corebox-os/corebox/pkg/box/image"
)

// withTag applies a request's parameter "tag" to an image's name. As in dockerd, a tag there
// replaces the name's own, and a digest replaces both its tag and its digest.
func withTag(r *http.Request, reference string) string {
	tag := r.FormValue("tag")
	if tag == "" {
		return reference
	}
	repository, digest, hasDigest := strings.Cut(reference, "@")
	if colon := strings.LastIndexByte(repository, ':'); colon > strings.LastIndexByte(repository, '/') {
		repository = repository[:colon]
	}
	if _, err := v1.NewHash(tag); err == nil {
		return repository + "@" + tag
	}
	if hasDigest {
		return repository + ":" + tag + "@" + digest
	}
	return repository + ":" + tag
}

// newTag is withTag for the name of a new image.
func newTag(r *http.Request, reference string) (name.Reference, error) {
	ref, err := image.Parse(withTag(r, reference))
	if err != nil {
		return nil, invalid("%v", err)
	}
	if _, ok := ref.(name.Digest); ok { // a pull trusts these names
		return nil, invalid("refusing to create a tag with a digest reference")
	}
	return ref, nil
}
