package registry

import (
	"context"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"github.com/corebox-os/corebox/pkg/update/internal/mutex"
)

const (
	valueType = "application/vnd.corebox.lock.v1+json"
	valueKey  = "io.corebox.lock"
)

// Value is for the publishers' lock, each of whose values is a small manifest with the tag TAG.NAME.
func (w *Writer) Value(ctx context.Context, name string) (string, error) {
	m, _, err := w.manifest(ctx, w.tag.TagStr()+"."+name)
	return m.Annotations[valueKey], err
}

// SetValue writes what Value reads.
func (w *Writer) SetValue(ctx context.Context, name, value string) error {
	digest, err := w.writeEmpty(ctx, w.tag.TagStr()+"."+name, valueType, map[string]string{valueKey: value})
	if err == nil && value != mutex.Free { // that manifest is used again
		w.values = append(w.values, digest)
	}
	return err
}

// writeEmpty gives a tag to a manifest without files.
func (w *Writer) writeEmpty(ctx context.Context, tag string, kind types.MediaType, annotations map[string]string) (digest string, err error) {
	m, err := w.newManifest(ctx, kind)
	if err != nil {
		return "", err
	}
	m.Layers = []v1.Descriptor{{MediaType: fileType, Digest: m.Config.Digest, Size: m.Config.Size}} // some registries require one
	m.Annotations = annotations
	return w.writeManifest(ctx, tag, m)
}
