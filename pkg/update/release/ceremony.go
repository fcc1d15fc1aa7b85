package release

import (
	"bytes"
	"cmp"
	"crypto"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/secure-systems-lab/go-securesystemslib/cjson"
	"github.com/theupdateframework/go-tuf/v2/metadata"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/update/internal/tufclient"
)

// requestedRootFile is the key directory's copy of its latest request. Accept publishes no
// other, whatever happened to the file on its way round the holders.
const requestedRootFile = "requested-root.json"

// A Ceremony changes the root with keys that are not created here, or are not at hand.
type Ceremony struct {
	// PublicKeys are, by role, keys from Keys.Create. Other roles get newly generated keys.
	PublicKeys map[string][]crypto.PublicKey
	// Request names a new file to which the root is written unsigned, and nothing is published.
	// The holders of the root keys pass it to Keys.Sign in turn, and Accept publishes it.
	Request string
}

func (c *Ceremony) publicKeys() map[string][]crypto.PublicKey {
	if c == nil {
		return nil
	}
	return c.PublicKeys
}

func (c *Ceremony) requests() bool { return c != nil && c.Request != "" }

// check refuses what would be ignored, for a command that gives new keys to roles.
func (c *Ceremony) check(roles []string, lifetime time.Duration) error {
	for role, keys := range c.publicKeys() {
		if !slices.Contains(roles, role) {
			return fmt.Errorf("cannot use a public key for %q: this command does not replace that role's keys", role)
		}
		if role != metadata.ROOT && len(keys) != 1 {
			return fmt.Errorf("cannot use %d keys for %s: only root has several", len(keys), role)
		}
	}
	if !c.requests() {
		return nil
	}
	if lifetime != 0 {
		return errors.New("cannot set the timestamp's lifetime in a request: pass --expires to 'updatectl release accept'")
	}
	if exists(c.Request) {
		return fmt.Errorf("cannot write %s: it exists, and may hold signatures", c.Request)
	}
	return nil
}

// quorum makes the number of root keys that of the public keys given.
func (c *Ceremony) quorum(q, previous Quorum) (Quorum, error) {
	given := len(c.publicKeys()[metadata.ROOT])
	if given > 0 && q.Keys != 0 && q.Keys != given {
		return q, fmt.Errorf("cannot have %d root keys with %d public keys: name every one, or none", q.Keys, given)
	}
	sameSize := given == previous.Keys && q.Threshold == 0
	if given > 0 && !sameSize {
		q.Keys = given
	}
	return q.orElse(previous)
}

func (r *Repository) writeRequest(root *rootMetadata, file string) error {
	root.Signed.Expires = r.now().Add(rootLifetime)
	data, err := sign(root, nil)
	if err != nil {
		return err
	}
	if err := atomicfile.Write(r.besideKeys(requestedRootFile), data, 0o644); err != nil {
		return err
	}
	return atomicfile.Write(file, data, 0o644)
}

// Accept publishes the root of a request that enough holders have signed. It takes the snapshot
// and timestamp keys, and a new targets key. A lifetime of 0 keeps that of the timestamp.
func (r *Repository) Accept(requestFile string, lifetime time.Duration) error {
	if err := cmp.Or(validLifetime(lifetime), r.checkKeyDirs()); err != nil {
		return err
	}
	next, err := r.readOwnRequest(requestFile)
	if err != nil {
		return err
	}
	if next.Signed.Version == 1 {
		return r.create(func(s *state) error { return r.accept(s, nil, next, lifetime) })
	}
	return r.locked(func(s *state) error { return r.accept(s, s.root, next, lifetime) })
}

func (r *Repository) readOwnRequest(file string) (*rootMetadata, error) {
	next, err := readRoot(file)
	if err != nil {
		return nil, err
	}
	requested, err := readRoot(r.besideKeys(requestedRootFile))
	if err != nil {
		return nil, fmt.Errorf("%w; the first key directory must be the one that made the request", err)
	}
	got, err := cjson.EncodeCanonical(next.Signed)
	if err != nil {
		return nil, err
	}
	want, err := cjson.EncodeCanonical(requested.Signed)
	if err != nil {
		return nil, err
	}
	if !bytes.Equal(got, want) {
		return nil, fmt.Errorf("cannot accept %s: it was altered, or is not the latest request of these keys", file)
	}
	return next, nil
}

// accept publishes next as the successor of current, which is nil for a new repository.
func (r *Repository) accept(s *state, current, next *rootMetadata, lifetime time.Duration) error {
	request, err := describeRequest(current, next)
	if err != nil {
		return err
	}
	if !request.Complete() {
		return fmt.Errorf("cannot accept root %d: it has %s; more holders must run 'updatectl release sign'", request.Version, request.Progress())
	}
	if r.now().After(request.Expires) {
		return fmt.Errorf("cannot accept root %d: it has expired", request.Version)
	}
	replaced := slices.DeleteFunc(Roles(), func(role string) bool {
		unchanged := current != nil && slices.Equal(current.Signed.Roles[role].KeyIDs, next.Signed.Roles[role].KeyIDs)
		return role == metadata.ROOT || unchanged
	})
	keys := signers{}
	if current != nil {
		keys, err = r.outgoingKeys(current, replaced, onlineRoles())
		if err != nil {
			return err
		}
	}
	if err := r.addIncomingKeys(keys, next, replaced); err != nil {
		return err
	}
	data, err := encode(next)
	if err != nil {
		return err
	}
	s.root = next
	return r.publishSignedRoot(s, data, keys, lifetime)
}

// SignOptions may be zero.
type SignOptions struct {
	// Current is the file of the root that the request replaces; "" for the one in the first
	// key directory. The holder must have it from a source other than the request.
	Current string
	// Review, if not nil, is called BEFORE a key is unlocked. An error ends the signing.
	Review func(Request) error
}

// Sign adds to a request the signatures of the root keys at hand. It needs no repository.
func (k *Keys) Sign(requestFile string, o SignOptions) (Request, error) {
	next, err := readRoot(requestFile)
	if err != nil {
		return Request{}, err
	}
	var current *rootMetadata
	if next.Signed.Version != 1 || o.Current != "" {
		current, err = readRoot(cmp.Or(o.Current, filepath.Join(k.Dirs[0], RootFile)))
		if err != nil {
			return Request{}, fmt.Errorf("%w; name the repository's current root.json with --root", err)
		}
	}
	request, err := describeRequest(current, next)
	if err != nil {
		return Request{}, err
	}
	if o.Review != nil {
		if err := o.Review(request); err != nil {
			return request, err
		}
	}
	if err := k.signRoot(current, next); err != nil {
		return request, err
	}
	data, err := encode(next)
	if err != nil {
		return request, err
	}
	if err := atomicfile.Write(requestFile, data, 0o644); err != nil {
		return request, err
	}
	return describeRequest(current, next)
}

func (k *Keys) signRoot(current, next *rootMetadata) error {
	ids := slices.Clone(next.Signed.Roles[metadata.ROOT].KeyIDs)
	if current != nil {
		ids = append(ids, current.Signed.Roles[metadata.ROOT].KeyIDs...)
	}
	signed := false
	for _, id := range slices.Compact(slices.Sorted(slices.Values(ids))) {
		key, err := k.unlock(metadata.ROOT, id)
		if errors.Is(err, errMissingKey) {
			continue
		}
		if err != nil {
			return err
		}
		if err := addSignature(next, key); err != nil {
			return err
		}
		signed = true
	}
	if !signed {
		return fmt.Errorf("cannot sign the request: %s holds none of its root keys, old or new", k.Dirs[0])
	}
	return nil
}

func readRoot(file string) (root *rootMetadata, err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("cannot read the root %s: %w", file, err)
		}
	}()
	defer tufclient.RecoverMalformed(&err)
	data, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	root, err = metadata.Root().FromBytes(bytes.TrimPrefix(data, []byte("\ufeff")))
	if err != nil {
		return nil, err
	}
	for _, name := range Roles() {
		if err := checkRole(root, name); err != nil {
			return nil, err
		}
	}
	return root, nil
}

// checkRole makes sure that a key's ID, by which a holder reviews it, is that of the key.
func checkRole(root *rootMetadata, name string) error {
	role := root.Signed.Roles[name]
	if role == nil || role.Threshold < 1 || role.Threshold > len(role.KeyIDs) {
		return fmt.Errorf("the role %s is missing, or cannot reach its threshold", name)
	}
	for _, id := range role.KeyIDs {
		key := root.Signed.Keys[id]
		if key == nil {
			return fmt.Errorf("the role %s names a key that is missing", name)
		}
		if actual, err := key.ID(); err != nil || actual != id {
			return fmt.Errorf("a key of the role %s does not match its ID", name)
		}
	}
	return nil
}
