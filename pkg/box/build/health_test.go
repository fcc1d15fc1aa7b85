package build

import (
	"bytes"
	"io"
	"strings"
	"testing"

	"github.com/corebox-os/corebox/pkg/box/image/imagetest"
	"github.com/corebox-os/corebox/pkg/testbed/enginetest"
)

func TestStartIntervalIsKept(t *testing.T) {
	b := Builder{Engine: enginetest.Start(t), Dir: t.TempDir()}
	files := imagetest.Layer(t, map[string]string{"Dockerfile": "FROM busybox AS base\nHEALTHCHECK --start-interval=2s --retries=7 CMD true\nFROM base\nUSER me"})
	made, err := b.Run(t.Context(), Options{}, bytes.NewReader(files), io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	raw, err := b.Engine.Images.Blobs.Read(made.ID)
	if err != nil {
		t.Fatal(err)
	}
	if run := made.Config.Config; !strings.Contains(string(raw), `"StartInterval":2000000000`) || run.Healthcheck.Retries != 7 || run.User != "me" {
		t.Errorf("the configuration is %s", raw)
	}
}
