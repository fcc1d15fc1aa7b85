package bundle

import (
	"bytes"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/corebox-os/corebox/pkg/box/image/imagetest"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

func TestImportFor(t *testing.T) {
	need.Root(t)
	files, platform := imagetest.Layer(t, map[string]string{"file": ""}), v1.Platform{OS: "linux", Architecture: "arm", Variant: "v7"}
	made, err := ImportFor(t.Context(), imagetest.Store(t), bytes.NewReader(files), platform, v1.Config{}, "")
	if err != nil {
		t.Fatal(err)
	}
	if got := made.Config.Platform(); !got.Equals(platform) {
		t.Errorf("the image is for %s", got)
	}
}
