package records

import (
	"context"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// DefinitionOf returns what a snapshot records of the document that a node runs, without its services.
func DefinitionOf(ctx context.Context, store clientv3.KV, group, document string) (d transfer.Definition, err error) {
	history, err := keys.Specs.At(group).Get(ctx, store)
	if err != nil {
		return d, err
	}
	for _, r := range history.Revisions {
		if r.Digest == document {
			d.Revision = r.Number
		}
	}
	text, err := keys.Document(group, document).Get(ctx, store)
	if err != nil || text == nil { // a node may be far behind
		return d, err
	}
	d.Manifest, err = project.ParseManifest(text)
	return d, err
}
