// Package project is the model of a Compose project that runs as a group: its records in the store and on a node, and
// the requests to the helper process, which links Compose. A Service has Compose's keys in its Definition, which other
// packages read through accessors, and what corebox adds in its Settings.
//
// It runs everywhere: on the workstation, in noded, in the helper process, and in boxd, the firewall and the updater, which
// read what is deployed. So it does not link Compose, and reads no Compose file. See docs/adr/0063-compose-groups.md.
//
// The packages that handle projects use these terms:
//
//   - A service's definition includes its values and files. Each definition, like the project's Compose files, has a
//     key of its own in the store, so that a node gets only the definitions of its services.
//   - A node earns a definition if its labels entitle it to read that definition.
//   - An assignment is the set of a revision's services that one node is to run.
//   - A service's data node is the node that has its data.
package project

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/codec"
)

// The limits of a project.
const (
	MaxServices        = 64   // a Set has a bit for each
	MaxReplicas        = 1000 // of a service on one node; a bridge has 1,023 ports
	MaxFiles           = 10000
	MaxFileBytes       = 64 << 20 // of the files of one service
	MaxDefinitionBytes = 1 << 20  // compressed, which is what the store takes in one request
	maxUnpacked        = 32 << 20
)

// Format is the version of a Manifest and its definitions.
const Format = 1

// A Manifest is the document of a revision. Every node can read it, so it has no value from the
// project's files. Such values are in definitions, which have keyed hashes as their IDs.
type Manifest struct {
	Compose  int     `json:"compose"` // Format; it is the first key, which IsManifest relies on
	Source   string  `json:"source"`  // the ID of the Compose files as they were written
	Services []Entry `json:"services"`
	// DataNodes says which node has a volume or a directory, by the keyed hash of its name. It keeps
	// the data nodes that earlier revisions used.
	DataNodes map[string]DataNode `json:"homes,omitempty"`
	// Original has the consents as they were stored, if some are outdated or unknown. It keeps the bytes of an unchanged document.
	Original []string      `json:"original,omitempty"`
	Unknown  codec.Unknown `json:",embed"`
}

// An Entry is a service in a Manifest. It comes AFTER the services that it depends on.
type Entry struct {
	Placement
	DefinitionID string   `json:"part"`
	Private      bool     `json:"private,omitempty"`  // only labels that an operator granted earn the definition
	Balanced     bool     `json:"balanced,omitempty"` // its name resolves to all nodes, also where it runs
	Blobs        []string `json:"blobs,omitempty"`    // the digests of its Archive and of the files of its built images
	// Consent and IsSkipped count only for this document. IsSkipped says that a migration does not run for it, as for a move.
	Consent   Consent       `json:"consent,omitzero"`
	IsSkipped bool          `json:"skipped,omitempty"`
	Unknown   codec.Unknown `json:",embed"`
}

// IsManifest tells a Manifest from the other kinds of config.
func IsManifest(text []byte) bool { return bytes.HasPrefix(text, []byte(`{"compose":`)) }

// ParseManifest refuses a document that this release cannot carry out.
func ParseManifest(text []byte) (Manifest, error) {
	var m Manifest
	err := json.Unmarshal(text, &m)
	if err == nil {
		err = m.check()
	}
	if err != nil {
		return Manifest{}, fmt.Errorf("cannot read the Compose project, which may need a later release: %w", err)
	}
	return m, nil
}

func (m Manifest) check() error {
	if m.Compose != Format {
		return fmt.Errorf("it has format %d", m.Compose)
	}
	if len(m.Services) > MaxServices {
		return errors.New("it has too many services")
	}
	return codec.CheckNeeds(m.Unknown)
}

// Encode returns the document.
func (m Manifest) Encode() []byte { return encode(m) }

// Repository returns the name of a service's image without its tag and digest.
func (s Service) Repository() string {
	if len(s.Images) == 0 {
		return s.Name
	}
	return RepositoryOf(s.Images[0].Name)
}

// RepositoryOf returns docker.io/library/postgres for docker.io/library/postgres:17, also with a digest.
func RepositoryOf(reference string) string {
	dir, last := path.Split(reference)
	name, _, _ := strings.Cut(strings.Replace(last, "@", ":", 1), ":")
	return dir + name
}

// ImageDigest tells the contents of the services' images apart, whatever their tags.
func (s Service) ImageDigest() string {
	if len(s.Images) == 0 {
		return ""
	}
	pinned := s.Images[0].Pinned
	return pinned[strings.LastIndex(pinned, ":")+1:]
}

// ClaimOn returns the first of a service's Claims that collides with one of some others, or "". A port without an address is on all.
func (s Service) ClaimOn(others []string) string {
	isTaken, isTakenSomewhere := map[string]bool{}, map[string]bool{}
	for _, other := range others {
		everywhere, _, _ := strings.Cut(other, " on ")
		isTaken[other], isTakenSomewhere[everywhere] = true, true
	}
	for _, claim := range s.Claims {
		everywhere, _, _ := strings.Cut(claim, " on ")
		if isTaken[claim] || isTaken[everywhere] || isTakenSomewhere[claim] {
			return claim
		}
	}
	return ""
}

// A File travels with a revision. Its Path is below FilesDir.
type File struct {
	Path string      `json:"path"`
	Mode fs.FileMode `json:"mode"`
	Data []byte      `json:"data,omitempty"` // the content, or the target of a symbolic link
	sum  []byte      // of Data, if an Archive has given that

	Unknown codec.Unknown `json:",embed"`
}

// Sum returns the SHA-256 of the file's Data.
func (f File) Sum() []byte {
	if f.sum != nil {
		return f.sum
	}
	sum := sha256.Sum256(f.Data)
	return sum[:]
}

// An Image is an image that a service needs.
type Image struct {
	Name     string   `json:"name"`   // as it was written
	Pinned   string   `json:"pinned"` // with a digest, or the tag that a built image gets on the nodes
	Platform string   `json:"platform,omitempty"`
	Volumes  []string `json:"volumes,omitempty"` // the paths that it declares with VOLUME
	// Blobs are the config and then the layers of an image that comes from the replicas.
	Blobs []Blob `json:"blobs,omitempty"`

	// Postgres is the result of PostgresOf. Only the reader has it, and only if it has read the image's config.
	Postgres string `json:"-"`

	Unknown codec.Unknown `json:",embed"`
}

// A Blob is a file of an image.
type Blob struct {
	Digest string `json:"digest"` // SHA-256, in hex
	Size   int64  `json:"size"`
}

// A Lock makes services run on one of their nodes at a time.
type Lock struct {
	Name      string `json:"name"`
	Address   string `json:"address,omitempty"`
	TTL       string `json:"ttl,omitempty"`
	Container string `json:"container"`

	Unknown codec.Unknown `json:",embed"`
}

// Pack returns a definition as it is stored.
func Pack(plain []byte) []byte {
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, _ = w.Write(plain) // a Buffer does not fail
	_ = w.Close()
	return packed.Bytes()
}

// Unpack undoes Pack.
func Unpack(packed []byte) ([]byte, error) {
	r, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		return nil, err
	}
	return io.ReadAll(io.LimitReader(r, maxUnpacked))
}

// ParseService reads a stored definition.
func ParseService(packed []byte) (Service, error) {
	var s Service
	plain, err := Unpack(packed)
	if err != nil || json.Unmarshal(plain, &s) != nil { // json's error may quote a value
		return Service{}, errors.New("cannot read a service of the Compose project: it is damaged, or needs a later release")
	}
	if err := codec.CheckNeeds(s.Unknown); err != nil {
		return Service{}, fmt.Errorf("cannot use service %s: %w", s.Name, err)
	}
	return s, nil
}

// minHidden keeps a value such as "1" from being replaced everywhere, which would give it away.
const minHidden = 4

// Redacted stands for a hidden value.
const Redacted = "[redacted]"

// Redact replaces the hidden values in a text that others can read.
func Redact(text string, hidden []string) string {
	lines := lists.FlatMap(hidden, func(value string) []string { return strings.Split(value, "\n") })
	slices.SortFunc(lines, func(a, b string) int { return len(b) - len(a) }) // one value may begin with another
	var pairs []string
	for _, line := range lines {
		if len(line) >= minHidden {
			pairs = append(pairs, line, Redacted)
		}
	}
	return strings.NewReplacer(pairs...).Replace(text)
}
