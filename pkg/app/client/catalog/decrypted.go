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

// decrypting has the local files of a config. An encrypted one reads as a marker.
type decrypting struct {
	fs.ReadLinkFS
	catalog    *Catalog
	names      map[string]string // by marker
	plaintexts map[string][]byte // likewise
	secrets    []secret.Secret   // see Draft
	unknown    []string          // likewise
}

func (c *Catalog) decryptIn(d *provision.Document, isBlind bool) *decrypting {
	files, hasFiles := d.Files.(fs.ReadLinkFS)
	all := &decrypting{ReadLinkFS: files, catalog: c, names: map[string]string{}, plaintexts: map[string][]byte{}}
	if hasFiles && (isBlind || c.SOPSKeys != nil) {
		d.Files = all
	}
	return all
}

// ReadFile implements fs.ReadFileFS.
func (all *decrypting) ReadFile(name string) ([]byte, error) {
	text, err := fs.ReadFile(all.ReadLinkFS, name)
	if err != nil || !sops.IsEncrypted(text) {
		return text, err
	}
	marker := fmt.Sprintf("# %x", sha256.Sum256(text))
	all.names[marker], all.plaintexts[marker] = name, []byte(marker)
	if all.catalog.SOPSKeys == nil {
		all.unknown = lists.AppendNew(all.unknown, fmt.Sprintf(sops.NeedsKey, name))
		return []byte(marker), nil
	}
	all.plaintexts[marker], _, err = sops.Decrypt(name, text, all.catalog.SOPSKeys)
	if err != nil {
		return nil, fmt.Errorf("cannot decrypt %s: %w", name, err)
	}
	return []byte(marker), nil
}

func sourceOf(text string) string {
	return "data:;base64," + base64.StdEncoding.EncodeToString([]byte(text))
}

func prefixOfSecrets(group string) string { return fmt.Sprintf("%s%.36s.", sops.SecretPrefix, group) }

// link replaces the files of a bundle that have a marker, and has the units wait that read them.
func (all *decrypting) link(group string, text []byte, selector labels.Selector) ([]byte, error) {
	if len(all.names) == 0 {
		return text, nil
	}
	var config types.Config
	if err := json.Unmarshal(text, &config); err != nil {
		return nil, err
	}
	model, storage := provision.NewModel(all.catalog.applets), &config.Storage
	changes := model.WithReaders(model.Put(group, provision.Document{Name: group, Text: text}, new(document.Report))) // Bundle has checked it
	for _, marker := range slices.Sorted(maps.Keys(all.names)) {
		hasMarker := func(f types.File) bool { return f.Contents.Source != nil && *f.Contents.Source == sourceOf(marker) }
		at, written := slices.IndexFunc(storage.Files, hasMarker), lists.Filter(changes, func(c change.Change) bool { return bytes.Contains(c.New.Data, []byte(marker)) })
		if at < 0 || len(written) != 1 {
			return nil, fmt.Errorf("%s is encrypted, so it has to be the content of one file", all.names[marker])
		}
		s, err := secretFor(storage.Files[at], written[0].New, usesAfter(changes))
		s.Name = fmt.Sprintf("%s%.6x", prefixOfSecrets(group), sha256.Sum256(fmt.Append(nil, group, marker, selector, s.Owner, s.Mode)))
		s.Selector, s.Value = selector, all.plaintexts[marker]
		if err := cmp.Or(err, s.Check()); err != nil {
			return nil, fmt.Errorf("cannot make a secret of the encrypted %s: %w", all.names[marker], err)
		}
		if !slices.Contains(all.catalog.secrets, s.Name) {
			all.secrets = append(all.secrets, s)
		}
		link := types.Link{Node: types.Node{Path: storage.Files[at].Path, Overwrite: storage.Files[at].Overwrite}}
		link.Target = new(local.SecretsDir + "/" + s.Name)
		storage.Files, storage.Links = slices.Delete(storage.Files, at, at+1), append(storage.Links, link)
		for _, reader := range written[0].Readers {
			dropIn := types.File{Node: types.Node{Path: fmt.Sprintf("/etc/systemd/system/%s.d/%s.conf", strings.ReplaceAll(reader.Unit, "*", ""), s.Name)}}
			dropIn.Contents.Source = new(sourceOf(fmt.Sprintf("[Unit]\nRequires=corebox-secret@%s.service\nAfter=corebox-secret@%[1]s.service\n", s.Name)))
			storage.Files = append(storage.Files, dropIn)
		}
	}
	return json.MarshalIndent(config, "", "  ")
}

// secretFor gives a secret the owner of its file, or the user of the container that mounts that.
func secretFor(f types.File, e change.Entry, all uses) (s secret.Secret, err error) {
	s.Owner, s.Mode = fmt.Sprintf("%d:%d", e.UID, e.GID), secret.DefaultMode|fs.FileMode(e.Mode&0o040)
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

// StoreSecrets stores the decrypted files of a config.
func (d Draft) StoreSecrets(ctx context.Context, store clientv3.KV) error {
	for _, s := range d.secrets {
		_, err := secret.Set(ctx, store, s.Name, time.Now(), func(stored *secret.Secret) error { *stored = s; return nil })
		if err != nil {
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
