package group

import (
	"context"
	"io"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/internal/group/catalog"
	"github.com/corebox-os/corebox/pkg/cluster/internal/group/gateway"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/node/provision"
)

type (
	Catalog       = catalog.Catalog
	Draft         = catalog.Draft
	Directory     = catalog.Directory
	Identity      = catalog.Identity
	Outline       = catalog.Outline
	Plan          = catalog.Plan
	ProxyOptions  = catalog.ProxyOptions
	Recovery      = catalog.Recovery
	ServicePlan   = catalog.ServicePlan
	ServiceReport = catalog.ServiceReport
	Snapshot      = catalog.Snapshot
	Source        = catalog.Source
	Stored        = catalog.Stored
	Transfers     = catalog.Transfers
	Vitals        = catalog.Vitals
)

// ErrStale says that a group was changed after Open. Nothing was stored.
var ErrStale = gateway.ErrStale

// Open reads the groups. Configs are checked against an image with these applets.
func Open(ctx context.Context, store clientv3.KV, applets []string) (*Catalog, error) {
	return catalog.Open(ctx, store, applets)
}

// OpenAs is Open for a client with these credentials, which may be a deployer's.
func OpenAs(ctx context.Context, store *clientv3.Client, access local.Access, applets []string) (*Catalog, error) {
	return catalog.OpenAs(ctx, store, access, applets)
}

// Bundle checks a document as the config of a group, prints its problems, and returns it with its local files inside.
func Bundle(name string, d provision.Document, applets []string, problems io.Writer) ([]byte, error) {
	return catalog.Bundle(name, d, applets, problems)
}

// CheckCertificateSecret refuses a new value for a secret from which the proxy could no longer serve a name.
func CheckCertificateSecret(ctx context.Context, store clientv3.KV, name string, value []byte) error {
	return catalog.CheckCertificateSecret(ctx, store, name, value)
}
