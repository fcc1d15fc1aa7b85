package api

import (
	"archive/tar"
	"bytes"
	"fmt"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/containerd/errdefs"
	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/corebox-os/corebox/pkg/box/image/imagetest"
	"github.com/corebox-os/corebox/pkg/box/image/registry"
	"github.com/corebox-os/corebox/pkg/box/image/signature"
)

// An archive has no signatures, so loading one must not get around the policy.
func TestSignaturePolicyAppliesToArchives(t *testing.T) {
	p := newPruned(t, "")
	policy := filepath.Join(t.TempDir(), "policy.json")
	handler := (&API{Engine: p.engine, Registry: &registry.Client{Policy: policy}, Log: p.config.Log}).Handler()
	request := func(method, path string, body []byte) *httptest.ResponseRecorder {
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, httptest.NewRequest(method, path, bytes.NewReader(body)))
		return w
	}
	p.addImage("app", "", true, v1.ConfigFile{})
	saved := request("GET", "/images/app/get", nil).Body.Bytes()
	p.call("DELETE /images/app", "", 200, "")
	var files bytes.Buffer
	p.check(tar.NewWriter(&files).Close())

	for _, c := range []struct {
		policy, want string
		code, images int
	}{
		{`{"default":[{"type":"reject"}]}`, "no signatures", 403, 0},
		{`{"default":`, "cannot use the signature policy", 500, 0},
		{`{"default":[{"type":"insecureAcceptAnything"}]}`, "", 200, 2},
	} {
		p.check(os.WriteFile(policy, []byte(c.policy), 0o600))
		for path, body := range map[string][]byte{"/images/load": saved, "/images/create?fromSrc=-&repo=imported": files.Bytes()} {
			if w := request("POST", path, body); w.Code != c.code || !strings.Contains(w.Body.String(), c.want) {
				t.Errorf("%s with %s: %d %s", path, c.policy, w.Code, w.Body)
			}
		}
		images, err := p.engine.Images.List()
		if err != nil || len(images) != c.images {
			t.Errorf("%s: %d images, %v", c.policy, len(images), err)
		}
	}
}

// A name with a digest is that of a registry's image, as when a node loads one from its backups.
func TestAnArchiveGetsNoRegistrysNameThatThePolicyWouldNotPull(t *testing.T) {
	p := newPruned(t, "")
	policy := filepath.Join(t.TempDir(), "trust")
	handler := (&API{Engine: p.engine, Registry: &registry.Client{Policy: policy}, Log: p.config.Log}).Handler()
	p.check(os.WriteFile(policy, []byte(`{"default": [{"type": "reject"}], "transports": {
		"docker-archive": {"": [{"type": "insecureAcceptAnything"}]},
		"docker": {"open.test": [{"type": "insecureAcceptAnything"}], "signed.test": [{"type": "sigstoreSigned", "keyPath": "/key"}]}}}`), 0o600))
	digest := "@sha256:" + strings.Repeat("0", 64)
	for name, code := range map[string]int{"open.test/db:1" + digest: 200, "signed.test/db:1" + digest: 403, "other.test/db" + digest: 403, "other.test/db:1": 200} {
		archive := imagetest.Layer(t, map[string]string{
			"manifest.json": `[{"Config": "config", "RepoTags": ["` + name + `"]}]`,
			"config":        `{"os": "linux", "architecture": "` + runtime.GOARCH + `", "rootfs": {"type": "layers"}}`,
		})
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, httptest.NewRequest("POST", "/images/load", bytes.NewReader(archive)))
		_, absent := p.engine.Images.Find(name)
		if w.Code != code || (absent == nil) != (code == 200) {
			t.Errorf("%s: %d %s, %v", name, w.Code, w.Body, absent)
		}
	}
	if err := refusal(fmt.Errorf("cannot pull: %w", signature.ErrRefused)); !errdefs.IsPermissionDenied(err) {
		t.Errorf("a refused pull is %T", err)
	}
}
