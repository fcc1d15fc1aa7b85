package catalog

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/coreos/ignition/v2/config/v3_5/types"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/secret"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/labels"
	"github.com/corebox-os/corebox/pkg/model/sops"
	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/config/document"
	"github.com/corebox-os/corebox/pkg/node/provision"
)

// Every deployer can read a config for nodes. So a file of SOPS becomes a secret of the cluster, and the config gets a link to that.
// Such a secret never changes: another ciphertext has another name, and so a rollout. See docs/adr/0267-secrets-in-git.md.

// ReadSOPSKeys returns the age keys in a secret of the cluster, or nil for "". Its errors do not repeat the name, which may be a key.
func ReadSOPSKeys(ctx context.Context, store clientv3.KV, name string) ([]byte, error) {
	if name == "" {
		return nil, nil
	}
	s, err := keys.Secrets.At(name).Get(ctx, store)
	if err != nil {
		return nil, fmt.Errorf("cannot read the secret of --sops-key, which takes an operator: %w", err)
	}
	if s.Value == nil {
		return nil, errors.New("the cluster lacks the secret that --sops-key names; store it with 'nodectl secret set NAME --no-nodes'")
	}
	_, err = sops.ParseKeys(s.Value)
	return s.Value, err
}

// masked has the local files of a config. One that is encrypted reads as a marker, and goes to found.
type masked struct {
	fs.ReadLinkFS
	found map[string]string // the names, by marker
}

// ReadFile implements fs.ReadFileFS.
func (m masked) ReadFile(name string) ([]byte, error) {
	text, err := fs.ReadFile(m.ReadLinkFS, name)
	if sops.IsEncrypted(text) {
		text = fmt.Appendf(nil, "# %x", sha256.Sum256(append(text, name...)))
		m.found[string(text)] = name
	}
	return text, err
}

func sourceOf(text string) *string {
	return new("data:;base64," + base64.StdEncoding.EncodeToString([]byte(text)))
}

func prefixOfSecrets(group string) string { return fmt.Sprintf("%s%.36s.", sops.SecretPrefix, group) }

// linkToSecrets replaces the files of a bundle that have a marker, and has the units wait that read them.
func (c *Catalog) linkToSecrets(d *Draft, files masked, selector labels.Selector) error {
	var config types.Config
	_ = json.Unmarshal(d.Text, &config) // bundle has made and checked it
	model, storage := provision.NewModel(c.applets), &config.Storage
	changes := model.WithReaders(model.Put(d.Group, d.document(), new(document.Report)))
	for _, marker := range slices.Sorted(maps.Keys(files.found)) {
		name := files.found[marker]
		at := slices.IndexFunc(storage.Files, func(f types.File) bool { return reflect.DeepEqual(f.Contents.Source, sourceOf(marker)) })
		written := lists.Filter(changes, func(c change.Change) bool { return bytes.Contains(c.New.Data, []byte(marker)) })
		if at < 0 || len(written) != 1 {
			return fmt.Errorf("%s is encrypted, so it has to be the content of one file", name)
		}
		s, err := secretFor(storage.Files[at], written[0].New, usesAfter(changes))
		s.Name = fmt.Sprintf("%s%.6x", prefixOfSecrets(d.Group), sha256.Sum256(fmt.Append(nil, d.Group, marker, selector, s.Owner, s.Mode)))
		s.Selector = selector
		s.Value, _ = fs.ReadFile(files.ReadLinkFS, name) // Check refuses an empty value
		if c.SOPSKeys == nil {
			d.unknown, s.Value = append(d.unknown, name+sops.NeedsKey), []byte(marker)
		} else if err == nil {
			s.Value, _, err = sops.Decrypt(name, s.Value, c.SOPSKeys)
		}
		if err := cmp.Or(err, s.Check()); err != nil {
			return fmt.Errorf("cannot make a secret of %s: %w", name, err)
		}
		link := types.Link{Path: storage.Files[at].Path, Overwrite: storage.Files[at].Overwrite, Target: new(local.SecretsDir + "/" + s.Name)}
		d.secrets, storage.Files, storage.Links = append(d.secrets, s), slices.Delete(storage.Files, at, at+1), append(storage.Links, link)
		wait := types.Resource{Source: sourceOf(fmt.Sprintf("[Unit]\nRequires=corebox-secret@%s.service\nAfter=corebox-secret@%[1]s.service\n", s.Name))}
		for _, reader := range written[0].Readers {
			dropIn := fmt.Sprintf("/etc/systemd/system/%s.d/%s.conf", strings.ReplaceAll(reader.Unit, "*", ""), s.Name)
			storage.Files = append(storage.Files, types.File{Path: dropIn, Contents: wait})
		}
	}
	d.Text, _ = json.MarshalIndent(config, "", "  ") // it was JSON before
	return nil
}

// secretFor gives a secret the owner of its file, or the user of the container that mounts that.
func secretFor(f types.File, e change.Entry, all uses) (s secret.Secret, err error) {
	s.Owner, s.Mode = fmt.Sprintf("%d:%d", e.UID, e.GID), secret.DefaultMode
	if e.GID != 0 {
		s.Mode |= fs.FileMode(e.Mode & 0o040)
	}
	if mount := lists.First(all.of(f.Path), use.isMount); mount.user != "" && e.UID == 0 {
		s.Owner = mount.user
	}
	switch {
	case f.User.Name != nil, f.Group.Name != nil:
		return s, errors.New("give its user and its group by their IDs, because it arrives before the accounts")
	case len(f.Append) > 0, e.Mode&0o111 != 0, isQuadletOrDropIn(f.Path), strings.HasPrefix(f.Path, "/etc/systemd/"):
		return s, errors.New("a secret cannot be a program, a part of a file, or a setting of systemd")
	case slices.ContainsFunc(all.of(path.Dir(f.Path)), use.isMount):
		return s, errors.New("a container mounts its directory, and cannot follow a link there; move the file out, and mount it by itself")
	}
	return s, nil
}

// StoreSecrets stores the decrypted files of a config that the cluster lacked when a directory was read.
func (c *Catalog) StoreSecrets(ctx context.Context, store clientv3.KV, d Draft) error {
	for _, s := range lists.Filter(d.secrets, func(s secret.Secret) bool { return !slices.Contains(c.secrets, s.Name) }) {
		if _, err := secret.Set(ctx, store, s.Name, time.Now(), func(stored *secret.Secret) error { *stored = s; return nil }); err != nil {
			return fmt.Errorf("cannot store the secret %s: %w", s.Name, err)
		}
	}
	return nil
}

// DeleteUnusedSecrets deletes the decrypted files that the cluster had when a directory was read, and that it needs no longer.
func (c *Catalog) DeleteUnusedSecrets(ctx context.Context, store clientv3.KV) error {
	names := lists.Filter(c.secrets, func(name string) bool { return strings.HasPrefix(name, sops.SecretPrefix) })
	if len(names) == 0 {
		return nil
	}
	now, err := Open(ctx, store, nil)
	for _, name := range names {
		if err == nil && !now.mayNeed(ctx, name) {
			err = secret.Delete(ctx, store, name)
		}
	}
	return explain("delete the secrets of earlier revisions", err)
}

// mayNeed reports whether a node has a config that names a secret, may get one, or would by a rollback to one of the last revisions.
func (c *Catalog) mayNeed(ctx context.Context, secretName string) bool {
	const rollbacks = 2
	for group, history := range c.Groups {
		for _, r := range history.Revisions {
			isRecent := history.Latest().Digest != "" && r.Number >= history.Latest().Number-rollbacks
			isHeld := slices.ContainsFunc(slices.Collect(maps.Values(c.Progress)), func(p rollout.Progress) bool { return p.Held[group].Document == r.Digest })
			if !strings.HasPrefix(secretName, prefixOfSecrets(group)) || !isRecent && !isHeld && !slices.ContainsFunc(c.inUse(group), r.Is) {
				continue
			}
			if text, err := c.Document(ctx, group, r); err != nil || bytes.Contains(text, []byte(secretName)) {
				return true
			}
		}
	}
	return false
}
