// Package savedcluster is the model of what a cluster saves of itself in the destination of its backups, and of the recovery
// from that. It does no I/O. Package clustersaver on a replica makes a Cluster, a node's helper process stores it with restic,
// and the workstation plans a recovery from it. See docs/adr/0180-the-saved-cluster.md.
package savedcluster

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/box/datarecord"
	"github.com/corebox-os/corebox/pkg/model/gitsource"
	"github.com/corebox-os/corebox/pkg/model/labels"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// Format is the version of a Cluster. Readers ignore the fields that they do not know.
const Format = 1

// The paths in a snapshot.
const (
	ClusterPath = "/cluster.json"
	BlobsPath   = "/blobs" // has a file for each digest
)

// The limits of a Cluster.
const (
	MaxBytes = 256 << 20 // as JSON
	// Beyond MaxEntries or MaxEntryBytes, of keys and values together, a cluster is saved without any of its Entries.
	MaxEntries    = 100_000
	MaxEntryBytes = 32 << 20
)

// A Cluster is the file ClusterPath. It has NOTHING that admits anybody to the cluster.
// A field of raw JSON has a type of a package that this one may not import.
type Cluster struct {
	Format  int       `json:"format"`
	ID      string    `json:"id"` // see transfer.ClusterID
	Time    time.Time `json:"time"`
	Release string    `json:"release"`
	// SavedBy is the replica that has saved it. Architecture is that node's, as Go calls it.
	SavedBy      string `json:"savedBy"`
	Architecture string `json:"architecture"`
	// CAs has their certificates in PEM, by which a node that answers is known to be of this cluster.
	CAs   string `json:"cas"`
	Nodes []Node `json:"nodes"` // sorted by name

	Groups map[string]Group `json:"groups,omitempty"`
	// Secrets has a secret.Secret by its name. secret.Set makes its index anew.
	Secrets map[string]json.RawMessage `json:"secrets,omitempty"`
	// Settings is a registry.Settings without what it says of single nodes.
	Settings json.RawMessage `json:"settings"`
	// Notifications is a notifyconf.Settings, or nil.
	Notifications json.RawMessage `json:"notifications,omitempty"`
	// Following is the repository that the cluster follows, if any, and how far it has got.
	Following gitsource.Record `json:"following,omitzero"`
	// Applied has each catalog.Applied by its group, which may be a deleted one.
	Applied map[string]json.RawMessage `json:"applied,omitempty"`
	// Paused names the groups that an operator has paused.
	Paused []string `json:"paused,omitempty"`
	// Upgrades is the result of upgrades.Orders.Lasting, or nil for the defaults.
	Upgrades json.RawMessage `json:"upgrades,omitempty"`
	// RevokedKeys has each revocation.Record by the rest of its key. The saved groups may still list those keys.
	RevokedKeys map[string]json.RawMessage `json:"revokedKeys,omitempty"`
	// VolumeKeys has each escrow.VolumeKey by the rest of its key.
	VolumeKeys map[string]json.RawMessage `json:"volumeKeys,omitempty"`
	// DeclaredLabels has each registry.Declaration by the name of its node.
	DeclaredLabels map[string]json.RawMessage `json:"declaredLabels,omitempty"`
	// Backups has no credentials and no password. See project.ClusterBackup.Public.
	Backups project.ClusterBackup `json:"backups"`

	// Events is a list of events.Event, oldest first, or nil.
	Events json.RawMessage `json:"events,omitempty"`

	Entries []Entry `json:"entries,omitempty"` // sorted by key
	// Gaps has a sentence for each thing that is left out, so that one damaged group does not keep the others from being saved.
	Gaps []string `json:"gaps,omitempty"`
	// HasKubernetes says that the cluster ran Kubernetes, whose group, secrets and objects are not saved.
	HasKubernetes bool `json:"hasKubernetes,omitempty"`

	Replaces []Ancestor `json:"replaces,omitempty"`
	// Pending names the groups that a recovery had not brought back yet. The snapshot PendingIn has them; see Read.
	Pending   []string `json:"pending,omitempty"`
	PendingIn string   `json:"pendingIn,omitempty"`
}

// CopyOf returns the field for a row of layout.Table that is layout.Copied, and what a message calls its values.
func (c *Cluster) CopyOf(row layout.Row) (values *map[string]json.RawMessage, what string) {
	switch row.Key {
	case layout.RevokedKeys:
		return &c.RevokedKeys, "the revoked SSH keys"
	case layout.DeclaredLabels:
		return &c.DeclaredLabels, "the labels of corebox.yaml"
	case layout.VolumeKeys:
		return &c.VolumeKeys, "the keys of encrypted volumes"
	}
	panic("a saved cluster has no field for " + row.Key)
}

// A Node is a member of the cluster.
type Node struct {
	Name      string        `json:"name"`
	Address   netip.Addr    `json:"address"`
	MachineID string        `json:"machineID"`
	Labels    labels.Labels `json:"labels,omitempty"`
	Granted   labels.Labels `json:"granted,omitempty"` // the Labels that an operator chose
	IsReplica bool          `json:"replica,omitempty"`
	// SSH is set only for the node of a cluster of one, which may have closed the ports that show its certificate.
	SSH SSHServer `json:"ssh,omitzero"`
}

// An SSHServer tells a node from another server that has its address by now.
type SSHServer struct {
	Ports    []uint16 `json:"ports"`
	HostKeys []string `json:"hostKeys"` // SHA-256 fingerprints, as OpenSSH prints them
}

// A Group is an application, or a group that has a config, at its last revision that was done.
type Group struct {
	// Revision is a rollout.Revision, with its selector, options, routes and stopped services, and the nodes that have its data.
	Revision json.RawMessage `json:"revision"`
	Document []byte          `json:"document"`
	Cause    project.Cause   `json:"cause,omitzero"` // of the revision
	// Former has the names that it was renamed from, as far as its history goes, with the latest first.
	Former []string `json:"former,omitempty"`
	// Definitions has the packed definitions that the document names, and the Salt, by their IDs.
	Definitions map[string][]byte `json:"parts,omitempty"`
	// Passwords has the hash for each project.SiteLogin of the routes, by its ID.
	Passwords map[string][]byte `json:"passwords,omitempty"`
	// Blobs has the digests of the built images and of the archives of files, sorted.
	Blobs []string `json:"blobs,omitempty"`
	// Places has the records of its data. A saved cluster may lack them.
	Places datarecord.Group `json:"places,omitempty"`
	// Images has the images from registries, as far as the snapshot has them.
	Images []Image `json:"images,omitempty"`

	// Snapshot is the ID of the snapshot that has the Blobs. Read sets it.
	Snapshot string `json:"-"`
}

// Salt is the ID of the key that the IDs of a group's definitions were made with.
const Salt = "salt"

// An Entry is one of the owner's own keys in the store.
type Entry struct {
	Key   []byte `json:"key"`
	Value []byte `json:"value"`
}

// IsApplication is false for a group that has a config.
func (g Group) IsApplication() bool { return project.IsManifest(g.Document) }

// Services returns the services of an application in the order of its manifest, without the backups that they inherit.
func (g Group) Services() (all []project.Service, err error) {
	if !g.IsApplication() {
		return nil, nil
	}
	m, err := project.ParseManifest(g.Document)
	if err != nil {
		return nil, err
	}
	for _, e := range m.Services {
		s, err := project.ParseService(g.Definitions[e.DefinitionID])
		if err != nil {
			return nil, fmt.Errorf("service %s: %w", e.Name, err)
		}
		all = append(all, s)
	}
	return all, nil
}

// Blobs returns the digests of the blobs by group.
func (c Cluster) Blobs() map[string][]string {
	all := map[string][]string{}
	for name, g := range c.Groups {
		if len(g.Blobs) > 0 {
			all[name] = g.Blobs
		}
	}
	return all
}

// CheckBlobs accepts the names and digests that are safe as the names of files.
func CheckBlobs(byGroup map[string][]string) error {
	for name, digests := range byGroup {
		if err := labels.CheckName(name); err != nil {
			return fmt.Errorf("a group has an invalid name: %w", err)
		}
		for _, digest := range digests {
			if sum, err := hex.DecodeString(digest); err != nil || len(sum) != sha256.Size {
				return fmt.Errorf("group %s has an invalid digest", name)
			}
		}
	}
	return nil
}

// Encode returns the file.
func (c Cluster) Encode() ([]byte, error) {
	text, err := json.Marshal(c)
	if err != nil { // which may quote a secret
		return nil, errors.New("the store has a secret or a setting that is not JSON")
	}
	if len(text) > MaxBytes {
		return nil, fmt.Errorf("the definitions, secrets and entries have %d MiB, and the limit is %d MiB", len(text)>>20, MaxBytes>>20)
	}
	return text, nil
}

// Decode reads the file. No error quotes it.
func Decode(r io.Reader) (c Cluster, err error) {
	var text bytes.Buffer
	if _, err := text.ReadFrom(io.LimitReader(r, MaxBytes+1)); err != nil {
		return c, fmt.Errorf("cannot read the saved cluster: %w", err)
	}
	if text.Len() > MaxBytes {
		return c, fmt.Errorf("the saved cluster has more than %d MiB", MaxBytes>>20)
	}
	invalid := json.Unmarshal(text.Bytes(), &c)
	if c.Format > Format {
		return Cluster{}, fmt.Errorf("the saved cluster has format %d, which needs a later release", c.Format)
	}
	if invalid != nil || c.Format != Format || c.ID == "" {
		return Cluster{}, errors.New("the saved cluster is damaged")
	}
	for _, name := range slices.Sorted(maps.Keys(c.Groups)) {
		err = cmp.Or(err, CheckBlobs(map[string][]string{name: c.Groups[name].Blobs}))
		for _, image := range c.Groups[name].Images {
			err = cmp.Or(err, image.Check())
		}
	}
	if err != nil {
		return Cluster{}, fmt.Errorf("the saved cluster is damaged: %w", err)
	}
	return c, nil
}
