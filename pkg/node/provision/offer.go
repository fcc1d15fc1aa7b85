//go:build !client

package provision

import (
	"github.com/corebox-os/corebox/pkg/base/jsonfile"
	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/config"
	"github.com/corebox-os/corebox/pkg/node/internal/network"
	"github.com/corebox-os/corebox/pkg/node/plan"
	"github.com/corebox-os/corebox/pkg/node/source"
)

const (
	offerFile    = stateDir + "/platform.json"
	hostnameFile = "/etc/hostname"
)

// An offer is what the platform gave the node when it last looked. The next offer is compared with
// it, so that only differences are applied. `nodectl config apply` does not change it.
type offer struct {
	Instance string      `json:"instance"` // as in instanceFile
	Document []byte      `json:"document"`
	Record   plan.Record `json:"record"` // of Document
	// Files are the network files and the host name that came beside Document.
	Files plan.Record `json:"files"`
	// The user data's settings that still count while it does not change.
	DefaultUser      string `json:"defaultUser,omitempty"`
	PreserveHostname bool   `json:"preserveHostname,omitempty"`
	// UsesAddress says that the same Document means something else once the node has another address.
	UsesAddress bool `json:"usesAddress,omitempty"`

	Keys         []grant `json:"keys,omitempty"`         // of Document
	PlatformKeys []grant `json:"platformKeys,omitempty"` // of the metadata
	// RefusedKeys says that Keys come in part from a config that was refused, and not from Document.
	RefusedKeys bool `json:"refusedKeys,omitempty"`
	// Revoked are the keys of all earlier offers that the owner has removed, as keyOf returns them.
	Revoked []string `json:"revoked,omitempty"`
	// Doubted are keys that may be new or revoked. They stay out until an offer has been without them.
	Doubted []string `json:"doubted,omitempty"`
	// Withdrawn are those of PlatformKeys that stay only until an administrator has another key.
	Withdrawn []grant `json:"withdrawn,omitempty"`
	// Failed are the grants that could not be added. The next offer tries again.
	Failed []grant `json:"failed,omitempty"`
}

// offer returns the zero value if none is stored.
func (n *Node) offer() (offer, change.Entry, error) { return lookupRecord[offer](n.tree(), offerFile) }

// setConfig stores the user data, whose plan has that record.
func (o *offer) setConfig(d Document, c *config.Config, record plan.Record) {
	o.Document, o.Record = d.Text, record
	o.Record.Accounts = plan.AccountSettings(c)
	o.DefaultUser, o.PreserveHostname = c.DefaultUser, c.PreserveHostname
	o.Keys, o.RefusedKeys = configGrants(c), false
}

// sideFiles returns the record of the files that come beside the user data.
func sideFiles(hostname string, files []network.File) plan.Record {
	record := plan.Record{Original: map[string]change.Entry{}, Written: map[string]string{}}
	add := func(name, text string) {
		record.Original[name] = change.Entry{}
		record.Written[name] = change.NewFile(0o644, text).Fingerprint()
	}
	if hostname != "" {
		add(hostnameFile, hostname+"\n")
	}
	for _, f := range files {
		add(network.Dir+f.Name, f.Text)
	}
	return record
}

// recordOffer stores an offer that the node has taken as a whole.
func (b *boot) recordOffer(data source.Data, files []network.File, d Document, c *config.Config, record plan.Record) error {
	instance, found := b.instance()
	if !found {
		return nil // nothing tells when to look again
	}
	o := offer{Instance: instance, UsesAddress: b.usesAddress, Files: sideFiles(data.Hostname, files)}
	o.setConfig(d, c, record)
	o.PlatformKeys = platformGrants(data.Keys, o.DefaultUser)
	return b.saveOffer(o)
}

func (n *Node) saveOffer(o offer) error {
	return jsonfile.Write(n.path(offerFile), o, 0o600)
}
