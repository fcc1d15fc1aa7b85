package api

import (
	"archive/tar"
	"bytes"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/corebox-os/corebox/pkg/box/image/registry"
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
