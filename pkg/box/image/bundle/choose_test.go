package bundle

import (
	"bytes"
	"encoding/json"
	"runtime"
	"slices"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"github.com/corebox-os/corebox/pkg/box/image/imagetest"
)

// members are the files of an archive.
type members map[string]string

func (f members) put(t *testing.T, kind types.MediaType, content any) v1.Descriptor {
	data, err := json.Marshal(content)
	if err != nil {
		t.Fatal(err)
	}
	digest, size, _ := v1.SHA256(bytes.NewReader(data))
	f[blobPath(digest)] = string(data)
	return v1.Descriptor{MediaType: kind, Digest: digest, Size: size}
}

func TestArchiveOfSeveralPlatforms(t *testing.T) {
	variant := map[string]string{"amd64": "v3", "arm64": "v9"}[runtime.GOARCH]
	narrow := map[string]string{"amd64": "386", "arm64": "arm"}[runtime.GOARCH]
	for _, form := range []string{"nested", "flat", "docker"} {
		f, named := members{}, map[string]string{refName: "app:1"}
		var entries []v1.Descriptor
		var list []saved
		for _, p := range []v1.Platform{{Architecture: narrow}, {Architecture: runtime.GOARCH}, {Architecture: runtime.GOARCH, Variant: variant}, {Architecture: "s390x"}} {
			p.OS = "linux"
			config := f.put(t, types.OCIConfigJSON, v1.ConfigFile{OS: p.OS, Architecture: p.Architecture, Variant: p.Variant})
			d := f.put(t, types.OCIManifestSchema1, v1.Manifest{SchemaVersion: 2, Config: config})
			d.Platform = &p
			if form == "flat" {
				d.Annotations = named
			}
			entries, list = append(entries, d), append(list, saved{Config: blobPath(config.Digest), RepoTags: []string{"app:1"}})
		}
		if form == "nested" {
			d := f.put(t, types.OCIImageIndex, v1.IndexManifest{Manifests: entries})
			d.Annotations = named
			entries = []v1.Descriptor{d}
		}
		f["index.json"] = f[blobPath(f.put(t, "", v1.IndexManifest{Manifests: entries}).Digest)]
		if form == "docker" {
			f[manifestFile] = f[blobPath(f.put(t, "", list).Digest)]
		}
		got, err := LoadFor(t.Context(), imagetest.Store(t), bytes.NewReader(imagetest.Layer(t, f)), nil, nil)
		if err != nil || len(got) != 1 {
			t.Fatalf("%s: %d images, %v", form, len(got), err)
		}
		if p := got[0].Config.Platform().String(); p != "linux/"+runtime.GOARCH || !slices.Equal(got[0].Names, []string{"app:1"}) {
			t.Errorf("%s: %q is for %s", form, got[0].Names, p)
		}
		for architecture, count := range map[string]int{"s390x": 1, "riscv64": 0} {
			only := &v1.Platform{OS: "linux", Architecture: architecture}
			got, err := LoadFor(t.Context(), imagetest.Store(t), bytes.NewReader(imagetest.Layer(t, f)), only, nil)
			if len(got) != count || (err == nil) != (count == 1) {
				t.Fatalf("%s for %s: %d images, %v", form, only, len(got), err)
			}
			if count == 1 && got[0].Config.Architecture != architecture {
				t.Errorf("%s for %s: got %s", form, only, got[0].Config.Platform())
			}
		}
	}
}
