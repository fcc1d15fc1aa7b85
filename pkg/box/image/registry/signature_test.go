package registry

import (
	"context"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/static"

	"github.com/corebox-os/corebox/pkg/box/image"
	"github.com/corebox-os/corebox/pkg/box/image/imagetest"
	"github.com/corebox-os/corebox/pkg/box/image/signature"
	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// TestSigned pulls an image before and after it is signed, in cosign's way.
func TestSigned(t *testing.T) {
	need.Root(t)
	tag := serve(t, plain)
	pushed := imagetest.Image(t, map[string]string{"hello": "one"})
	if err := remote.Write(tag, pushed); err != nil {
		t.Fatal(err)
	}
	public, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	der, err := x509.MarshalPKIXPublicKey(public)
	if err != nil {
		t.Fatal(err)
	}
	policy, err := json.Marshal(map[string]any{"default": []any{map[string]any{"type": "sigstoreSigned", "keyData": pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der})}}})
	if err != nil {
		t.Fatal(err)
	}
	c := Client{Store: imagetest.Store(t), Policy: filepath.Join(t.TempDir(), "policy.json")}
	if err := os.WriteFile(c.Policy, policy, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Pull(context.Background(), tag, nil, image.Platform(), silent); !errors.Is(err, signature.ErrRefused) {
		t.Fatalf("without a signature: %v", err)
	}
	if blobs, err := c.Store.Blobs.All(); len(blobs) > 0 || err != nil {
		t.Errorf("refused, and %d parts are here, %v", len(blobs), err)
	}

	digest, err := pushed.Digest()
	if err != nil {
		t.Fatal(err)
	}
	payload := fmt.Sprintf(`{"critical":{"identity":{"docker-reference":%q},"image":{"docker-manifest-digest":%q},"type":"cosign container image signature"},"optional":null}`, tag.Context().Name(), digest)
	signed, err := mutate.Append(empty.Image, mutate.Addendum{
		Layer:       static.NewLayer([]byte(payload), "application/vnd.dev.cosign.simplesigning.v1+json"),
		Annotations: map[string]string{"dev.cosignproject.cosign/signature": base64.StdEncoding.EncodeToString(ed25519.Sign(private, []byte(payload)))},
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := remote.Write(tag.Context().Tag(strings.Replace(digest.String(), ":", "-", 1)+".sig"), signed); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Pull(context.Background(), tag, nil, image.Platform(), silent); err != nil {
		t.Errorf("with a signature: %v", err)
	}
}
