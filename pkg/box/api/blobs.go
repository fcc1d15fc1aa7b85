package api

import (
	"errors"
	"io/fs"
	"net/http"
	"time"

	"github.com/containerd/errdefs"
	v1 "github.com/google/go-containerregistry/pkg/v1"
)

// getBlob sends the config or one layer of an image, as `docker save` would have it. dockerd has no such route.
// A cluster's replicas use it to copy only what they lack of an image that this engine has built.
func (a *API) getBlob(w http.ResponseWriter, r *http.Request) error {
	digest, err := v1.NewHash(r.PathValue("digest"))
	if err != nil {
		return errdefs.ErrInvalidArgument.WithMessage("invalid digest: " + err.Error())
	}
	file, err := a.Engine.Images.Blobs.Open(digest)
	if errors.Is(err, fs.ErrNotExist) {
		return errdefs.ErrNotFound.WithMessage("No such blob: " + digest.String())
	}
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }() // it was only read
	w.Header().Set("Content-Type", "application/octet-stream")
	http.ServeContent(w, r, "", time.Time{}, file)
	return nil
}
