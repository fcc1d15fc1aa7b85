package registry

import (
	"bytes"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	notary "github.com/notaryproject/notation-core-go/signature"
	"github.com/notaryproject/notation-core-go/testhelper"

	"github.com/corebox-os/corebox/pkg/box/image/signature"
	"github.com/corebox-os/corebox/pkg/testbed/need"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/partial"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/static"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"github.com/corebox-os/corebox/pkg/box/image"
	"github.com/corebox-os/corebox/pkg/box/image/imagetest"
)

// notarize signs a digest with the library that notation does it with.
func notarize(t testing.TB, kind string, digest v1.Hash, expiry time.Time) []byte {
	t.Helper()
	leaf := testhelper.GetECLeafCertificate()
	signer, err := notary.NewLocalSigner([]*x509.Certificate{leaf.Cert, testhelper.GetECRootCertificate().Cert}, leaf.PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	envelope, err := notary.NewEnvelope(kind)
	if err != nil {
		t.Fatal(err)
	}
	signed, err := envelope.Sign(&notary.SignRequest{
		Payload: notary.Payload{ContentType: "application/vnd.cncf.notary.payload.v1+json", Content: fmt.Appendf(nil, `{"targetArtifact": {"digest": %q}}`, digest)},
		Signer:  signer, SigningTime: leaf.Cert.NotBefore, Expiry: expiry, SigningScheme: notary.SigningSchemeX509,
	})
	if err != nil {
		t.Fatal(err)
	}
	return signed
}

func TestNotation(t *testing.T) {
	need.Root(t)
	pushed := imagetest.Image(t, map[string]string{"hello": "one"})
	subject, err := partial.Descriptor(pushed)
	if err != nil {
		t.Fatal(err)
	}
	root, leaf := testhelper.GetECRootCertificate().Cert, testhelper.GetECLeafCertificate().Cert
	soon := leaf.NotBefore.Add(time.Second)
	for _, kind := range []string{signature.JWSType, signature.COSEType} {
		good := notarize(t, kind, subject.Digest, time.Time{})
		forged := bytes.Clone(good)
		forged[len(forged)-10] ^= 1
		for _, test := range []struct {
			envelope     []byte
			authority    *x509.Certificate
			signer, want string
		}{
			{good, root, leaf.Subject.String(), "<nil>"},
			{good, root, "CN=other", "not signed by a key in the policy"},
			{good, testhelper.GetRSARootCertificate().Cert, leaf.Subject.String(), "not signed by a key in the policy"},
			{forged, root, leaf.Subject.String(), "no signature"},
			{notarize(t, kind, v1.Hash{}, time.Time{}), root, leaf.Subject.String(), "for other content"},
			{notarize(t, kind, subject.Digest, soon), root, leaf.Subject.String(), "has expired"},
		} {
			time.Sleep(time.Until(soon))
			tag := serve(t, plain)
			artifact, err := mutate.AppendLayers(mutate.MediaType(empty.Image, types.OCIManifestSchema1), static.NewLayer(test.envelope, types.MediaType(kind)))
			if err != nil {
				t.Fatal(err)
			}
			policy, err := json.Marshal(map[string]any{"default": []any{map[string]any{
				"type": "notationSigned", "subjects": []string{test.signer}, "keyData": pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: test.authority.Raw}),
			}}})
			c := Client{Store: imagetest.Store(t), Policy: filepath.Join(t.TempDir(), "policy.json")}
			err = errors.Join(err, os.WriteFile(c.Policy, policy, 0o600), remote.Write(tag, pushed), remote.Write(tag.Tag("signature"), mutate.Subject(artifact, *subject).(v1.Image)))
			if err != nil {
				t.Fatal(err)
			}
			if _, err := c.Pull(t.Context(), tag, nil, image.Platform(), silent); !strings.Contains(fmt.Sprint(err), test.want) {
				t.Errorf("%s: %v, want %s", kind, err, test.want)
			}
		}
	}
}

// FuzzNotation changes envelopes: none comes to hold for another image.
func FuzzNotation(f *testing.F) {
	other := v1.Hash{Algorithm: "sha256", Hex: strings.Repeat("1", 64)}
	for _, kind := range []string{signature.JWSType, signature.COSEType} {
		f.Add(kind, notarize(f, kind, v1.Hash{Algorithm: "sha256", Hex: "0" + other.Hex[1:]}, time.Time{}))
	}
	needs := signature.Requirement{Type: "notationSigned", KeyData: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: testhelper.GetECRootCertificate().Cert.Raw})}
	f.Fuzz(func(t *testing.T, kind string, envelope []byte) {
		s, _ := signature.Notation(kind, envelope)
		if needs.Check(name.MustParseReference("a"), []v1.Hash{other}, []signature.Signature{s}) == nil {
			t.Errorf("%q holds", envelope)
		}
	})
}
