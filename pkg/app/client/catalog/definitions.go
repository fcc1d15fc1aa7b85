package catalog

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"os"

	"github.com/corebox-os/corebox/pkg/app/store/blobstore"
	"github.com/corebox-os/corebox/pkg/base/hostfile"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// saltID is the ID under which the key of a group's hashes is stored. Plain hashes would let every node test guesses.
const saltID = "salt"

// definitions has the definitions of one group: the stored ones, and the new ones that Read has made.
type definitions struct {
	store *memo
	group string
	salt  []byte
	fresh map[string][]byte         // packed, by ID
	spool *os.File                  // has no name, and so ends with the process
	blobs map[string]blobstore.Blob // by digest
	// builder is the node whose engine has the blobs that are not in spool.
	builder string

	warned  []string
	inherit func([]project.Service) []project.Service
	writers []string         // see AddWriters
	found   []project.Stored // see NoteStored
}

func (c *Catalog) definitions(group string) *definitions {
	if c.projects[group] == nil {
		p := &definitions{store: c.store, group: group, fresh: map[string][]byte{}, blobs: map[string]blobstore.Blob{}}
		p.inherit = func(all []project.Service) []project.Service {
			return project.Inherit(group, all, c.Backups, p.writers...)
		}
		c.projects[group] = p
	}
	return c.projects[group]
}

func (p *definitions) loadSalt(ctx context.Context) error {
	if p.salt != nil {
		return nil
	}
	key := keys.Definition(p.group, saltID)
	if err := p.store.getAll(ctx, keys.Documents(p.group), key); err != nil { // a plan needs the documents next
		return fmt.Errorf("cannot read group %s: %w", p.group, err)
	}
	p.salt = p.store.values[key]
	if p.salt == nil {
		p.salt = []byte(rand.Text())
	}
	return nil
}

// prepare must come before a project is loaded.
func (p *definitions) prepare(ctx context.Context) (err error) {
	if err := p.loadSalt(ctx); err != nil {
		return err
	}
	p.spool, err = hostfile.Scratch("nodectl")
	if err != nil {
		return fmt.Errorf("cannot create a file for images: %w", err)
	}
	return nil
}

func (p *definitions) hash(data []byte) string {
	h := hmac.New(sha256.New, p.salt)
	h.Write(data)
	return fmt.Sprintf("%x", h.Sum(nil)[:16])
}

func (p *definitions) add(what string, plain []byte) (id string, err error) {
	packed := project.Pack(plain)
	if len(packed) > project.MaxDefinitionBytes {
		return "", fmt.Errorf("%s has %d KiB after compression, and the limit is %d KiB; put large files into the image, or mount an absolute path of the node",
			what, len(packed)>>10, project.MaxDefinitionBytes>>10)
	}
	id = p.hash(plain)
	p.fresh[id] = packed
	return id, nil
}

// addSource leaves out Inputs that are too large, because only an export needs them.
func (p *definitions) addSource(loaded project.Loaded) (id string, err error) {
	inputs := loaded.Inputs.Encode()
	packed := project.PackSource(loaded.Source, inputs)
	if len(packed) > project.MaxDefinitionBytes {
		return p.add("the Compose file", loaded.Source)
	}
	id = p.hash(append(inputs, loaded.Source...))
	p.fresh[id] = packed
	return id, nil
}

func (p *definitions) addService(s project.Service) (id string, err error) {
	plain, _ := json.Marshal(s) // it was JSON before
	return p.add("service "+s.Name+" with the names of its files", plain)
}

// fitsInStore reports whether a service can have its files in its definition, where every release finds them.
func fitsInStore(s project.Service) bool {
	const maxBytes = 4 << 20
	size := 0
	for _, f := range s.Files {
		size += len(f.Data)
	}
	if size > maxBytes {
		return false
	}
	plain, _ := json.Marshal(s) // it was JSON before
	return len(project.Pack(plain)) <= project.MaxDefinitionBytes
}

// seal takes the values out of a project.
func (p *definitions) seal(loaded project.Loaded) (m project.Manifest, err error) {
	m.Compose, p.blobs = project.Format, map[string]blobstore.Blob{}
	p.builder = loaded.Builder
	m.Source, err = p.addSource(loaded)
	if err != nil {
		return m, err
	}
	for i, s := range loaded.Services {
		e, err := p.entryFor(s, loaded.Placements[i])
		if err != nil {
			return m, err
		}
		for _, image := range s.Images {
			for _, blob := range image.Blobs {
				found := blobstore.Blob{Size: blob.Size}
				if offset, isSpooled := loaded.Offsets[blob.Digest]; isSpooled {
					found.Content = io.NewSectionReader(p.spool, offset, blob.Size)
				}
				p.blobs[blob.Digest] = found
			}
		}
		m.Services = append(m.Services, e)
	}
	return m, nil
}

// entryFor adds the definition of a service.
func (p *definitions) entryFor(s project.Service, placement project.Placement) (e project.Entry, err error) {
	s = s.WithPasswordID(p.hash)
	if s.Archive == nil && !fitsInStore(s) {
		var blob []byte
		s, blob = s.Archived(p.hash([]byte("archive")))
		p.blobs[s.Archive.Digest] = blobstore.Blob{Size: s.Archive.Size, Content: bytes.NewReader(blob)}
	}
	e = project.Entry{Placement: placement, Private: len(s.Hidden) > 0, Blobs: BlobsOf(s)}
	e.DefinitionID, err = p.addService(s)
	return e, err
}

// BlobsOf returns the digests of the files of a service that only the replicas have.
func BlobsOf(s project.Service) (digests []string) {
	if s.Archive != nil {
		digests = append(digests, s.Archive.Digest)
	}
	for _, image := range s.Images {
		for _, blob := range image.Blobs {
			digests = append(digests, blob.Digest)
		}
	}
	return digests
}

func (p *definitions) read(ctx context.Context, id string) ([]byte, error) {
	if packed := p.fresh[id]; packed != nil {
		return packed, nil
	}
	packed, err := p.store.get(ctx, keys.Definition(p.group, id))
	if err == nil && packed == nil {
		err = fmt.Errorf("the store lacks a part of %s; deploy it from its Compose file again", p.group)
	}
	return packed, err
}

// fetch reads some definitions together, so that read needs no request.
func (p *definitions) fetch(ctx context.Context, ids []string) error {
	var wanted []rawKey
	for _, id := range ids {
		if p.fresh[id] == nil {
			wanted = append(wanted, keys.Definition(p.group, id))
		}
	}
	return p.store.getEach(ctx, wanted...)
}

func (p *definitions) service(ctx context.Context, id string) (project.Service, error) {
	packed, err := p.read(ctx, id)
	if err != nil {
		return project.Service{}, err
	}
	return project.ParseService(packed)
}

func definitionIDs(entries []project.Entry) (ids []string) {
	return lists.Map(entries, func(e project.Entry) string { return e.DefinitionID })
}

// services returns the services of a manifest, in its order, with the backups that they inherit.
func (p *definitions) services(ctx context.Context, m project.Manifest) ([]project.Service, error) {
	ids := definitionIDs(m.Services)
	if err := p.fetch(ctx, ids); err != nil {
		return nil, err
	}
	var all []project.Service
	for _, id := range ids {
		s, err := p.service(ctx, id)
		if err != nil {
			return nil, err
		}
		all = append(all, s)
	}
	return p.inherit(all), nil
}

// Manifest returns the zero value for a revision that is no Compose project.
func (c *Catalog) Manifest(ctx context.Context, name string, r rollout.Revision) (project.Manifest, error) {
	text, err := c.Document(ctx, name, r)
	if err != nil || !project.IsManifest(text) {
		return project.Manifest{}, err
	}
	return project.ParseManifest(text)
}

func (c *Catalog) servicesOf(ctx context.Context, group string, text []byte) ([]project.Service, error) {
	if !project.IsManifest(text) {
		return nil, nil
	}
	m, err := project.ParseManifest(text)
	if err != nil {
		return nil, err
	}
	return c.definitions(group).services(ctx, m)
}

// ServicesAt returns none if they cannot be read, so that a new revision can repair that.
func (c *Catalog) ServicesAt(ctx context.Context, group string, r rollout.Revision) []project.Service {
	m, _ := c.Manifest(ctx, group, r)
	services, _ := c.definitions(group).services(ctx, m)
	return services
}

// Service returns the definition that a group has under an ID.
func (c *Catalog) Service(ctx context.Context, group, definitionID string) (project.Service, error) {
	return c.definitions(group).service(ctx, definitionID)
}

// HasDefinition reports whether the store still has a definition of a group.
func (c *Catalog) HasDefinition(ctx context.Context, group, definitionID string) bool {
	_, err := c.definitions(group).read(ctx, definitionID)
	return err == nil
}

// AddService returns the entry for a definition that is to be stored with the group's next revision.
func (c *Catalog) AddService(ctx context.Context, group string, s project.Service, placement project.Placement) (project.Entry, error) {
	p := c.definitions(group)
	if err := p.loadSalt(ctx); err != nil {
		return project.Entry{}, err
	}
	return p.entryFor(s, placement)
}
