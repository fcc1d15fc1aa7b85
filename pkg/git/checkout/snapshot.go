package checkout

import (
	"context"
	"fmt"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/storage/memory"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/git/remote"
)

// A snapshot has the objects of one commit. It lacks the large files until they are fetched, if the server can filter.
type snapshot struct {
	*memory.Storage
	request remote.Request
}

func fetchSnapshot(ctx context.Context, request remote.Request) (*snapshot, error) {
	pack, err := request.Repository.SmallSnapshot(ctx, request.Head)
	if err != nil {
		return nil, err
	}
	objects, err := unpack(pack)
	return &snapshot{Storage: objects, request: request}, err
}

func (s *snapshot) lacks(id plumbing.Hash) bool { return s.HasEncodedObject(id) != nil }

// fetch gets some files, if they have at most limit bytes. Their IDs are computed from their contents, so the commit's signature
// covers them too.
func (s *snapshot) fetch(ctx context.Context, ids []plumbing.Hash, limit int64) error {
	ids = lists.Filter(ids, s.lacks)
	if len(ids) == 0 {
		return nil
	}
	pack, err := s.packWith(ctx, ids)
	if err != nil {
		return err
	}
	more, err := unpack(pack)
	if err != nil {
		return err
	}
	for _, id := range ids {
		blob, isSent := more.Blobs[id]
		if !isSent {
			return damaged(fmt.Errorf("it lacks the file %s", id))
		}
		limit -= blob.Size()
		if limit < 0 {
			return errUnpacked
		}
		s.Objects[id], s.Blobs[id] = blob, blob
	}
	return nil
}

// packWith takes the whole commit from a server that refuses to send single files.
func (s *snapshot) packWith(ctx context.Context, ids []plumbing.Hash) ([]byte, error) {
	pack, err := s.request.Repository.Blobs(ctx, lists.Map(ids, plumbing.Hash.String))
	if err == nil || isTooLarge(err) || remote.RetryAfter(err) > 0 {
		return pack, err
	}
	pack, wholeErr := s.request.Repository.Snapshot(ctx, s.request.Head)
	if isTooLarge(wholeErr) { // the first failure may pass, so this is no fault of the commit
		return nil, err
	}
	return pack, wholeErr
}
