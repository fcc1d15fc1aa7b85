//go:build !client

// Package supply brings a node what its services need before they can start: their definitions, files and images, and
// the access to their backups. The follower uses it before a trial, and the helper process for moves, backups and restores.
package supply

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/corebox-os/corebox/pkg/app/store/blobstore"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// A Fetcher gets things for one group, from the replicas and from registries.
type Fetcher struct {
	projectdir.Local
	replicas blobstore.Replicas
}

// NewFetcher returns a Fetcher that has the node's own credentials.
func NewFetcher(l projectdir.Local) (*Fetcher, error) {
	replicas, err := blobstore.ReplicasOf(local.Root(l.Root), local.NodeFile)
	if err != nil {
		return nil, err
	}
	return &Fetcher{Local: l, replicas: replicas}, nil
}

// GetImages prepares the node for services that no revision has given it yet. It replaces each
// that has an archive with one that has its files.
func GetImages(ctx context.Context, root local.Root, group string, services []project.Service) error {
	f, err := NewFetcher(projectdir.Local{Root: string(root), Group: group})
	if err != nil {
		return err
	}
	for i, s := range services {
		services[i], _, err = f.replicas.WithFiles(ctx, f.Group, s)
		if err != nil {
			return fmt.Errorf("cannot get the files of service %s: %w", s.Name, err)
		}
	}
	if err := f.PrepareEngine(ctx, services); err != nil {
		return err
	}
	updateRestic(ctx, root, services)
	return nil
}

// GetRepository returns a service with only what its repository needs, and gets restic's image. The replicas
// give out its definition only if the node is to run it.
func GetRepository(ctx context.Context, root local.Root, group, definitionID string) (s project.Service, err error) {
	if !rollout.IsHex(definitionID, 32) {
		return s, errors.New("the ID of the service's definition is invalid")
	}
	f, err := NewFetcher(projectdir.Local{Root: string(root), Group: group})
	if err != nil {
		return s, err
	}
	packed, err := f.readDefinition(ctx, definitionID)
	if err != nil {
		return s, err
	}
	s, err = project.ParseService(packed)
	if err != nil || s.Tasks().Backup == nil {
		return project.Service{}, err
	}
	s = s.OnlyRepository()
	return s, f.PrepareEngine(ctx, []project.Service{s})
}

// GetBackupAccess returns the cluster's backups for a group, with their credentials. The replicas give them out only if the
// node has data of that group.
func GetBackupAccess(ctx context.Context, root local.Root, group string) (b project.Backup, err error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	replicas, err := blobstore.ReplicasOf(root, local.NodeFile)
	if err != nil {
		return b, err
	}
	body, err := replicas.Open(ctx, group+"/"+blobstore.Backups)
	if err != nil {
		return b, fmt.Errorf("cannot get the credentials for the cluster's backups: %w", err)
	}
	defer func() { _ = body.Close() }() // it was only read
	if json.NewDecoder(io.LimitReader(body, 2*project.MaxDefinitionBytes)).Decode(&b) != nil {
		return b, errors.New("cannot read the credentials for the cluster's backups") // json's error may quote them
	}
	return b, nil
}

// Download stores a definition on the node, with its files.
func (f *Fetcher) Download(ctx context.Context, id string) (project.Service, error) {
	packed, err := f.readDefinition(ctx, id)
	if err != nil {
		return project.Service{}, err
	}
	s, err := project.ParseService(packed)
	if err != nil {
		return s, err
	}
	s, contents, err := f.replicas.WithFiles(ctx, f.Group, s)
	if err != nil {
		return s, err
	}
	return s, f.StoreDefinition(id, packed, contents)
}

func (f *Fetcher) readDefinition(ctx context.Context, id string) ([]byte, error) {
	body, err := f.replicas.Open(ctx, f.Group+"/"+blobstore.Definitions+"/"+id)
	if err != nil {
		return nil, err
	}
	defer func() { _ = body.Close() }() // it was only read
	return io.ReadAll(io.LimitReader(body, project.MaxDefinitionBytes))
}
