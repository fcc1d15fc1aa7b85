package catalog

import (
	"context"
	"fmt"
	"net/netip"

	"github.com/corebox-os/corebox/pkg/app/store/blobstore"
)

// uploadImages gives the built images and the large files that Read has found to the replicas.
func (w Writer) uploadImages(ctx context.Context, c *Catalog, group string) error {
	p := c.parts(group)
	if len(p.blobs) == 0 {
		return nil
	}
	upload := &blobstore.Upload{
		Replicas: blobstore.Replicas{Access: w.Access, Addresses: map[string]netip.Addr{}},
		Group:    group, Blobs: p.blobs, Warn: c.Warn, Progress: c.Uploaded,
	}
	for name, n := range c.Nodes {
		if n.Replica {
			upload.Replicas.Addresses[name] = n.Address
		}
	}
	if p.builder != "" {
		builder, isMember := c.Nodes[p.builder]
		if !isMember {
			return fmt.Errorf("cannot get the built images: %s is no node of the cluster", p.builder)
		}
		upload.Builder = &blobstore.Engine{Access: w.Access, Node: builder}
	}
	return upload.Run(ctx)
}
