package release

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/theupdateframework/go-tuf/v2/metadata"
	"github.com/theupdateframework/go-tuf/v2/metadata/trustedmetadata"

	"github.com/corebox-os/corebox/pkg/update/internal/tufclient"
)

// salvageRoots follows the chain from the trusted root.
func (r *Repository) salvageRoots() (s *state, err error) {
	defer tufclient.RecoverMalformed(&err)
	data, err := os.ReadFile(r.besideKeys(RootFile))
	if err != nil {
		return nil, fmt.Errorf("cannot read the trusted root: %w", err)
	}
	t, err := trustedmetadata.New(data)
	if err != nil {
		return nil, tufclient.Explain(RootFile, err)
	}
	s = &state{}
	for data != nil {
		s.root, s.rootData = t.Root, data
		s.roots = append(s.roots, file{tufclient.MetadataFile(metadata.ROOT, t.Root.Signed.Version), data})
		data, err = r.nextRoot(t)
		if err != nil {
			return nil, err
		}
	}
	return s, nil
}

// nextRoot advances t and returns its new root, or nil at the end of the chain.
func (r *Repository) nextRoot(t *trustedmetadata.TrustedMetadata) ([]byte, error) {
	name := tufclient.MetadataFile(metadata.ROOT, t.Root.Signed.Version+1)
	for _, place := range []string{name, RootFile} {
		data, err := r.readFile(place)
		if err != nil {
			return nil, err
		}
		if _, err := t.UpdateRoot(data); err == nil {
			return data, nil
		}
	}
	if r.holds(name) || r.holds(tufclient.MetadataFile(metadata.ROOT, t.Root.Signed.Version+2)) {
		return nil, fmt.Errorf("%s is lost, damaged or of another repository: copy it from a mirror", name)
	}
	return nil, nil
}

// repairRoots writes the roots that have a copy. The older ones it can only check.
func (r *Repository) repairRoots(s *state) error {
	c, known := change{repairs: true}, map[string][]byte{}
	for _, f := range append(slices.Clone(s.roots), file{RootFile, s.rootData}) {
		known[f.name] = f.data
		present, _ := os.ReadFile(filepath.Join(r.Dir, f.name)) // what is unreadable is replaced
		if !bytes.Equal(present, f.data) || !r.holds(f.name) {
			c.files = append(c.files, f)
		}
	}
	var t *trustedmetadata.TrustedMetadata
	for version := range s.root.Signed.Version {
		name := tufclient.MetadataFile(metadata.ROOT, version+1)
		data := known[name]
		if data == nil {
			data, _ = os.ReadFile(filepath.Join(r.Dir, name)) // it then does not verify
		}
		if err := extendChain(&t, data); err != nil {
			return fmt.Errorf("%s is lost or damaged: copy it from a mirror", name)
		}
	}
	_, err := r.commit(c)
	return err
}

func extendChain(t **trustedmetadata.TrustedMetadata, root []byte) (err error) {
	defer tufclient.RecoverMalformed(&err)
	if *t == nil {
		*t, err = trustedmetadata.New(root)
		return err
	}
	_, err = (*t).UpdateRoot(root)
	return err
}
