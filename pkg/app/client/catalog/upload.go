package catalog

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/store/blobstore"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// uploadImages gives the built images and the large files that Read has found to the replicas.
func (w Writer) uploadImages(ctx context.Context, c *Catalog, d Draft) error {
	p := c.definitions(d.Group)
	if len(p.blobs) == 0 {
		return nil
	}
	upload := &blobstore.Upload{
		Replicas: blobstore.Replicas{Access: w.Access, Addresses: map[string]netip.Addr{}},
		Group:    d.Group, Blobs: p.blobs, Bases: c.earlierArchives(ctx, d), Warn: c.Warn, Progress: c.Uploaded,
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

// earlierArchives returns, by the digest of each archive of a draft, the archive that its service has in the latest revision.
// A service without one, which may have been renamed, gets the archive of another service.
func (c *Catalog) earlierArchives(ctx context.Context, d Draft) map[string]string {
	hasNone := func(s project.Service) bool { return s.Archive == nil }
	services, _ := c.servicesOf(ctx, d.Group, d.Text) // without them, the archives travel whole
	services = slices.DeleteFunc(services, hasNone)
	if len(services) == 0 {
		return nil
	}
	before := slices.DeleteFunc(c.ServicesAt(ctx, d.Group, c.Groups[d.Group].Latest()), hasNone)
	if len(before) == 0 {
		return nil
	}
	bases := map[string]string{}
	for _, s := range services {
		at := slices.IndexFunc(before, func(old project.Service) bool { return old.Name == s.Name })
		bases[s.Archive.Digest] = before[max(at, 0)].Archive.Digest
	}
	return bases
}

// LiveReplicas returns the replicas that are up.
func (c *Catalog) LiveReplicas(access local.Access) blobstore.Replicas {
	replicas := blobstore.Replicas{Access: access, Addresses: map[string]netip.Addr{}}
	for node := range c.Live {
		if n := c.Nodes[node]; n.Replica {
			replicas.Addresses[node] = n.Address
		}
	}
	return replicas
}
