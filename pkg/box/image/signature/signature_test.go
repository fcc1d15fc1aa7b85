package signature

import (
	"encoding/base64"
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
)

func read(t testing.TB, file string) []byte {
	t.Helper()
	text, err := os.ReadFile("testdata/" + file)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

func parse(t *testing.T, text string) name.Reference {
	t.Helper()
	ref, err := name.ParseReference(text)
	if err != nil {
		t.Fatal(err)
	}
	return ref
}

// TestCheck looks at what cosign 3.0.4 has signed, with --new-bundle-format=false and without.
func TestCheck(t *testing.T) {
	text, err := base64.StdEncoding.DecodeString(string(read(t, "simple.sig")))
	if err != nil {
		t.Fatal(err)
	}
	simple, err := Simple(read(t, "simple.json"), text)
	if err != nil {
		t.Fatal(err)
	}
	bundle, err := Bundle(read(t, "bundle.json"))
	if err != nil || len(bundle) != 1 {
		t.Fatal(bundle, err)
	}
	changed := simple
	changed.Payload = append([]byte(" "), simple.Payload...)
	const right, wrong = "9026da3e86eab92995446ef0540a25cab7afe3d9452c172b190532a57f846afc", "0026da3e86eab92995446ef0540a25cab7afe3d9452c172b190532a57f846afc"
	ours := Requirement{Type: signed, KeyPath: "testdata/cosign.pub"}
	other := Requirement{Type: signed, KeyDatas: [][]byte{[]byte("-----BEGIN PUBLIC KEY-----\nMCowBQYDK2VwAyEAGb9ECWmEzf6FQbrBZ9w7lshQhqowtrbLDFw4rXAxZuE=\n-----END PUBLIC KEY-----\n")}}
	elsewhere := ours
	elsewhere.Identity.Type, elsewhere.Identity.Repository = givenRepository, "localhost:5077/tools/a"
	for _, test := range []struct {
		name, image, digest string
		needs               Requirement
		has                 []Signature
		want                string // "" is accepted
	}{
		{"simple", "localhost:5077/tools/a:1", right, ours, []Signature{simple}, ""},
		{"bundle", "localhost:5077/tools/a:1", right, ours, bundle, ""},
		{"one of several", "localhost:5077/tools/a", right, ours, []Signature{changed, simple}, ""},
		{"none", "localhost:5077/tools/a", right, ours, nil, "no signature"},
		{"changed", "localhost:5077/tools/a", right, ours, []Signature{changed}, "not signed by a key"},
		{"another key", "localhost:5077/tools/a", right, other, []Signature{simple}, "not signed by a key"},
		{"another image", "localhost:5077/tools/a", wrong, ours, []Signature{simple}, "other content"},
		{"another image in a bundle", "localhost:5077/tools/a", wrong, ours, bundle, "other content"},
		{"another name", "localhost:5077/tools/b", right, ours, []Signature{simple}, "is for localhost:5077/tools/a"},
		{"a mirror", "localhost:5077/tools/b", right, elsewhere, []Signature{simple}, ""},
		{"gpg", "localhost:5077/tools/a", right, Requirement{Type: "signedBy"}, []Signature{simple}, `asks for "signedBy"`},
		{"never", "localhost:5077/tools/a", right, Requirement{Type: reject}, []Signature{simple}, "refuses"},
	} {
		err := test.needs.Check(parse(t, test.image), []v1.Hash{{Algorithm: "sha256", Hex: test.digest}}, test.has)
		if test.want == "" && err != nil || test.want != "" && (!errors.Is(err, ErrRefused) || !strings.Contains(err.Error(), test.want)) {
			t.Errorf("%s: %v; want %q", test.name, err, test.want)
		}
	}
}

func TestPolicy(t *testing.T) {
	p, err := Parse([]byte(`{"default": [{"type": "reject"}], "transports": {"docker": {
		"docker.io/library/debian:12": [{"type": "signedBy", "keyType": "GPGKeys", "keyPath": "/x"}],
		"docker.io/library": [{"type": "insecureAcceptAnything"}],
		"*.example.com": [{"type": "sigstoreSigned", "keyPath": "/k", "signedIdentity": {"type": "matchRepository"}}]}}}`))
	if err != nil {
		t.Fatal(err)
	}
	for image, want := range map[string]string{
		"debian:12": "signedBy", "debian": accept, "me/tool": reject, "a.b.example.com:5000/x": signed, "example.com/x": reject,
	} {
		if got := p.For(parse(t, image)); len(got) != 1 || got[0].Type != want {
			t.Errorf("%s needs %v, want %s", image, got, want)
		}
	}
	if err := p.CheckFile(); !errors.Is(err, ErrRefused) {
		t.Errorf("images in files: %v", err)
	}
	for _, broken := range []string{
		"", "{}", `{"defualt": []}`, `{"default": [{"type": "sigstoreSigned"}]}`, `{"default": [{"type": "sigstoreSigned", "keyPath": "/k", "rekorPublicKeyPath": "/r"}]}`,
		`{"default": [{"type": "sigstoreSigned", "keyPath": "/k", "signedIdentity": {"type": "remapIdentity"}}]}`,
	} {
		if p, err := Parse([]byte(broken)); err == nil {
			t.Errorf("%s is taken as %v", broken, p)
		}
	}
	if p, err := Read("/missing"); err != nil || p.CheckFile() != nil || p.For(parse(t, "x"))[0].Type != accept {
		t.Errorf("without a file: %v, %v", p, err)
	}
}

func FuzzBundle(f *testing.F) {
	f.Add(read(f, "bundle.json"))
	f.Add(read(f, "simple.json"))
	f.Fuzz(func(t *testing.T, text []byte) {
		Bundle(text)
		Simple(text, nil)
		Parse(text)
	})
}

// FuzzPolicy reads policies: none leaves an image without a requirement.
func FuzzPolicy(f *testing.F) {
	f.Add(`{"default": [{"type": "notationSigned", "keyPath": "/k", "subjects": ["CN=a"]}]}`)
	f.Add(`{"default": [{"type": "reject"}], "transports": {"docker": {"": []}}}`)
	f.Fuzz(func(t *testing.T, text string) {
		if p, err := Parse([]byte(text)); err == nil && len(p.For(parse(t, "any"))) == 0 {
			t.Errorf("%s asks for nothing", text)
		}
	})
}

func FuzzSimple(f *testing.F) {
	f.Add(`{"critical": {"identity": {"docker-reference": "a"}, "type": "cosign container image signature"}}`)
	f.Fuzz(func(t *testing.T, payload string) {
		if s, err := Simple([]byte(payload), nil); err == nil && s.repository == "" {
			t.Errorf("%s holds for every repository", payload)
		}
	})
}
