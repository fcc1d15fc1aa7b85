package session

import (
	"bytes"
	"cmp"
	"context"
	"errors"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/clusterrepo"
	"github.com/corebox-os/corebox/pkg/app/backup/internal/repository"
	"github.com/corebox-os/corebox/pkg/app/backup/operation"
	"github.com/corebox-os/corebox/pkg/app/backup/restic"
	"github.com/corebox-os/corebox/pkg/app/backup/savedcluster"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/errcode"
)

// clusterRepository belongs to no project, so it has no journal and no cache.
func (s *session) clusterRepository() (*repository.Repository, error) {
	if len(s.services) != 1 || s.services[0].Tasks().Backup == nil {
		return nil, errors.New("the request needs one service with backups")
	}
	o := &operation.Operation{Node: s.node, Local: projectdir.Local{Root: s.node.Root, Group: savedcluster.Name}, Notef: s.notef}
	return &repository.Repository{Op: o, Settings: s.services[0].Tasks().Backup, Service: s.services[0], HasNoCache: true}, nil
}

func (s *session) listCluster(ctx context.Context) ([]transfer.Snapshot, error) {
	r, err := s.clusterRepository()
	if err != nil || r.LacksDestination() {
		return nil, err
	}
	if err := s.getImages(ctx); err != nil {
		return nil, err
	}
	all, err := r.Snapshots(ctx)
	if errors.Is(err, restic.ErrNoRepository) {
		return nil, nil
	}
	return all, err
}

// saveCluster has its failure in the reply, because the listing and the snapshot may count all the same.
func (s *session) saveCluster(ctx context.Context, request *transfer.ClusterSave) (reply transfer.Reply, err error) {
	r, err := s.clusterRepository()
	if err != nil || request == nil {
		return reply, cmp.Or(err, errors.New("the request has no cluster"))
	}
	if r.LacksDestination() {
		return transfer.Reply{LacksDirectory: true}, nil
	}
	cluster, err := savedcluster.Decode(bytes.NewReader(request.File))
	if err != nil {
		return reply, err
	}
	if err := s.getImages(ctx); err != nil {
		return reply, err
	}
	reply, err = clusterrepo.BackUp(ctx, r, cluster, *request)
	if err != nil {
		reply.Failures, reply.Code = map[string]string{savedcluster.Tag: r.Redact(err.Error())}, errcode.Of(err)
	}
	return reply, nil
}

// loadBlobs takes the digests by group.
func (s *session) loadBlobs(ctx context.Context, snapshot string, blobs map[string][]string) error {
	r, err := s.clusterRepository()
	if err != nil {
		return err
	}
	if err := savedcluster.CheckBlobs(blobs); err != nil {
		return err
	}
	missing := clusterrepo.MissingBlobs(s.node.Root, blobs)
	if len(missing) == 0 {
		return nil
	}
	if err := s.getImages(ctx); err != nil {
		return err
	}
	return clusterrepo.LoadBlobs(ctx, r, snapshot, savedcluster.BlobsPath, missing)
}

// loadImages takes the keys by group.
func (s *session) loadImages(ctx context.Context, keys map[string][]string) error {
	r, err := s.clusterRepository()
	if err != nil || r.LacksDestination() {
		return err
	}
	if err := savedcluster.CheckBlobs(keys); err != nil {
		return err
	}
	if err := s.getImages(ctx); err != nil {
		return err
	}
	for group := range keys {
		for _, key := range keys[group] {
			if err := clusterrepo.LoadImage(ctx, r, group, key); err != nil && !errors.Is(err, restic.ErrNoRepository) {
				return err
			}
		}
	}
	return nil
}
