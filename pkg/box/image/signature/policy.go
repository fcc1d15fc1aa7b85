// Package signature decides whether an image may come to this machine: a policy file says
// whose signatures images need, by where they come from. File and signatures are those that
// other tools have: containers-policy.json(5) of podman and skopeo, cosign, and notation. Package
// registry asks before it pulls.
package signature

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"github.com/google/go-containerregistry/pkg/name"

	"github.com/corebox-os/corebox/pkg/box/image"
)

// Policy is the file. Transports has, for each way that an image can come, the requirements
// by scope: a host, a repository or a tag of it, or a part of these.
type Policy struct {
	Default    []Requirement                       `json:"default"`
	Transports map[string]map[string][]Requirement `json:"transports"`

	path string
}

// A Requirement is one thing that an image needs; it needs all that stand together.
type Requirement struct {
	Type     string   `json:"type"` // accept, reject, signed or notarized, below
	KeyPath  string   `json:"keyPath"`
	KeyPaths []string `json:"keyPaths"`
	KeyData  []byte   `json:"keyData"`
	KeyDatas [][]byte `json:"keyDatas"`
	Subjects []string `json:"subjects"` // for notarized: who may sign, as in RFC 2253; none for all
	Identity struct {
		Type       string `json:"type"`
		Repository string `json:"dockerRepository"`
	} `json:"signedIdentity"`
}

const (
	accept    = "insecureAcceptAnything"
	reject    = "reject"
	signed    = "sigstoreSigned"
	notarized = "notationSigned" // ours: podman has no word for it

	sameRepository  = "matchRepository" // also if nothing is said
	givenRepository = "exactRepository"
)

// ErrRefused says that the policy does not let an image in.
var ErrRefused = errors.New("the signature policy refuses it")

// Read reads a policy. Without a file everything is accepted.
func Read(path string) (*Policy, error) {
	anything := &Policy{Default: []Requirement{{Type: accept}}, path: path}
	text, err := os.ReadFile(path)
	if path == "" || errors.Is(err, fs.ErrNotExist) {
		return anything, nil
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read the signature policy: %w", err)
	}
	p, err := Parse(text)
	if err != nil {
		return nil, fmt.Errorf("cannot use the signature policy %s: %w", path, err)
	}
	p.path = path
	return p, nil
}

// Parse reads the text of a policy. What it does not know is an error: it could have kept an
// image away. Requirements of another type, such as signedBy, refuse what they are about.
func Parse(text []byte) (*Policy, error) {
	p := new(Policy)
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(p); err != nil {
		return nil, err
	}
	if len(p.Default) == 0 {
		return nil, errors.New(`it needs "default"`)
	}
	for _, scopes := range p.Transports {
		for scope, needs := range scopes {
			if len(needs) == 0 {
				return nil, fmt.Errorf("the scope %q needs a requirement, if only %s", scope, accept)
			}
		}
	}
	return p, nil
}

// UnmarshalJSON looks into those requirements only that are known.
func (r *Requirement) UnmarshalJSON(text []byte) error {
	var kind struct{ Type string }
	if err := json.Unmarshal(text, &kind); err != nil {
		return err
	}
	r.Type = kind.Type
	if !r.Supported() {
		return nil
	}
	type plain Requirement
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode((*plain)(r)); err != nil {
		return fmt.Errorf("%s: %w", r.Type, err)
	}
	if !r.Signed() {
		return nil
	}
	if len(r.KeyPath)+len(r.KeyPaths)+len(r.KeyData)+len(r.KeyDatas) == 0 {
		return fmt.Errorf("%s needs a keyPath", r.Type)
	}
	if r.Type == signed && len(r.Subjects) > 0 || r.Type == notarized && r.Identity.Type != "" {
		return fmt.Errorf("subjects are for %s, and signedIdentity for %s", notarized, signed)
	}
	if t := r.Identity.Type; t != "" && t != sameRepository && t != givenRepository {
		return fmt.Errorf("the signedIdentity %q is not supported: use %s or %s", t, sameRepository, givenRepository)
	}
	return nil
}

// Signed says whether signatures have to be looked for.
func (r *Requirement) Signed() bool { return r.Type == signed || r.Type == notarized }

// Supported reports whether the type is one that an image can meet, or is reject.
func (r *Requirement) Supported() bool { return r.Type == accept || r.Type == reject || r.Signed() }

// File is the transport of images that come in files, for which nobody signs.
const File = "docker-archive"

// CheckFile says whether images may come in files.
func (p *Policy) CheckFile() error {
	needs, ok := p.Transports[File][""]
	if !ok {
		needs = p.Default
	}
	for _, r := range needs {
		if r.Type != accept {
			return fmt.Errorf("%w: images in files have no signatures; to accept them, let %s have the transport %q with the scope \"\" and %s", ErrRefused, p.path, File, accept)
		}
	}
	return nil
}

// CheckCopy says whether a file may give an image a name. A name with a digest is that of a registry's image, so the
// policy must accept it from that registry without a signature.
func (p *Policy) CheckCopy(ref name.Reference) error {
	if _, hasDigest := ref.(name.Digest); !hasDigest {
		return nil
	}
	for _, r := range p.For(ref) {
		if r.Type != accept {
			return fmt.Errorf("%w: a copy of %s has no signature, and %s does not accept that image without one", ErrRefused, image.Familiar(ref), p.path)
		}
	}
	return nil
}

// For returns what an image of a registry needs.
func (p *Policy) For(ref name.Reference) []Requirement {
	registry := p.Transports["docker"]
	for _, scope := range scopes(ref) {
		if needs, ok := registry[scope]; ok {
			return needs
		}
	}
	return p.Default
}

// scopes returns the names under which requirements for an image can stand, the closest first.
func scopes(ref name.Reference) (list []string) {
	repository := image.Full(ref.Context())
	if _, ok := ref.(name.Tag); ok {
		list = append(list, repository+":"+ref.Identifier())
	} else {
		list = append(list, repository+"@"+ref.Identifier())
	}
	for at := len(repository); at > 0; at = strings.LastIndex(repository[:at], "/") {
		list = append(list, repository[:at])
	}
	host, _, _ := strings.Cut(repository, "/")
	host, _, _ = strings.Cut(host, ":")
	for _, rest, ok := strings.Cut(host, "."); ok; _, rest, ok = strings.Cut(rest, ".") {
		list = append(list, "*."+rest)
	}
	return append(list, "")
}
