package registry

import (
	"context"
	"encoding/json"

	v1 "github.com/google/go-containerregistry/pkg/v1"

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
	m, err := w.newManifest(ctx, valueType)
	if err != nil {
		return err
	}
	m.Layers = []v1.Descriptor{{MediaType: fileType, Digest: m.Config.Digest, Size: m.Config.Size}} // some registries require one
	m.Annotations = map[string]string{valueKey: value}
	data, err := json.Marshal(m)
	if err != nil {
		return err
	}
	digest, err := w.putManifest(ctx, w.tag.TagStr()+"."+name, data)
	if err == nil && value != mutex.Free { // that manifest is used again
		w.values = append(w.values, digest)
	}
	return err
}
