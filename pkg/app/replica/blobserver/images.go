//go:build !client

package blobserver

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/corebox-os/corebox/pkg/app/backup/savedcluster"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/store/blobstore"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file gives a node the copy of an image that it cannot pull. See docs/adr/0180-the-saved-cluster.md.

const (
	// loadTime bounds a load, which goes on without the node that has asked, so that its next attempt finds the copy.
	loadTime = time.Hour
	// missTime is how long an image counts as not in the backups. All nodes of a rollout may fail to pull it.
	missTime = time.Minute
)

// A searcher looks in the backups for one image at a time.
type searcher struct {
	sync.Mutex
	missed     string // the destination and the key of the last search that has found nothing
	missedTime time.Time
}

// serveImage describes an image, after a search for POST, or sends one of its blobs.
func (d *Server) serveImage(w http.ResponseWriter, r *http.Request, group, key string) {
	digest := r.PathValue("digest")
	isBlob, searches := digest != "", r.Method == http.MethodPost
	var found blobstore.FoundImage
	found.Image, _ = d.blobs().Image(group, key)
	switch {
	case isBlob && slices.Contains(found.Digests(), digest):
		d.blobs().Serve(w, r, group, digest)
	case isBlob:
		http.NotFound(w, r)
	case searches:
		d.blobs().Admit(w, r, func(ctx context.Context) {
			_ = http.NewResponseController(w).Flush() // the client waits only a minute for the header
			if err := d.findImage(ctx, group, key); err != nil {
				found.Problem = err.Error()
			}
			found.Image, _ = d.blobs().Image(group, key)
			_ = json.NewEncoder(w).Encode(found) // the client sees that it is cut short
		})
	default:
		_ = json.NewEncoder(w).Encode(found) // the same
	}
}

// mayPull returns nil if the client is a node that runs a service with an image, or that a claim expects to.
func (d *Server) mayPull(ctx context.Context, chain []*x509.Certificate, group, key string) error {
	n, err := d.member(ctx, chain)
	if err != nil {
		return err
	}
	if isExpected(ctx, d.Store, group, n.Name, key) {
		return nil
	}
	return d.runs(ctx, n, group, func(e *project.Entry) bool {
		s := d.service(ctx, group, e.DefinitionID)
		e.Private = e.Private || s.RegistryAuth != "" // its login is a secret, which a node cannot earn by labels of its own
		return slices.ContainsFunc(s.Images, func(i project.Image) bool { return savedcluster.ImageKey(group, i) == key })
	})
}

// findImage gets a copy from a node that runs the image or, failing that, from the backups.
func (d *Server) findImage(ctx context.Context, group, key string) error {
	uncopied := d.copyImage(ctx, group, key)
	if _, isThere := d.blobs().Image(group, key); isThere {
		return nil
	}
	unloaded := d.loadImage(ctx, group, key)
	if _, isThere := d.blobs().Image(group, key); isThere {
		return nil
	}
	return errors.Join(uncopied, unloaded)
}

// copyImage takes an image from a node of the group's last good revision. It is no failure if none has it.
// The node of a trial is not asked: it has not been shown that the group may pull that image.
func (d *Server) copyImage(ctx context.Context, group, key string) error {
	cache, err := records.Load(ctx, d.Store, false)
	if err != nil {
		return err
	}
	stable := cache.Rollouts[group].Stable
	m, err := d.manifest(ctx, group, stable.Digest)
	if err != nil {
		return err
	}
	services := lists.Map(m.Services, func(e project.Entry) project.Service { return d.service(ctx, group, e.DefinitionID) })
	images := savedcluster.PulledImages(services...)
	at := slices.IndexFunc(images, func(i project.Image) bool { return savedcluster.ImageKey(group, i) == key })
	if at < 0 {
		return nil
	}
	nodes := cache.NodesWithImage(stable, services, images[at])
	image, engine, err := blobstore.Inspect(ctx, d.Root.Access(local.OperatorFile), nodes, group, images[at])
	if err != nil {
		d.Log.WithError(err).WithField("group", group).Debug("no node gives an image")
		return nil
	}
	return d.blobs().CopyImage(ctx, group, image, engine)
}

// service returns the zero value, which has no image, for a definition that cannot be read.
func (d *Server) service(ctx context.Context, group, definitionID string) project.Service {
	packed, _ := keys.Definition(group, definitionID).Get(ctx, d.Store)
	s, _ := project.ParseService(packed)
	return s
}

// loadImage puts the copy of an image into the blob store if the cluster's backups have one.
func (d *Server) loadImage(ctx context.Context, group, key string) error {
	access, err := keys.BackupsAccess.Read(ctx, d.Store)
	setting := access.Value
	if setting == nil { // the cluster has no destination
		return err
	}
	d.searcher.Lock()
	defer d.searcher.Unlock()
	search := setting.Repository + " " + key
	wasMissed := d.searcher.missed == search && time.Since(d.searcher.missedTime) < missTime
	if _, isThere := d.blobs().Image(group, key); isThere || wasMissed {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), loadTime)
	defer cancel()
	request := transfer.Request{Verb: transfer.LoadImages, Services: savedcluster.Services(*setting), Blobs: map[string][]string{group: {key}}}
	if _, err := d.Call(ctx, request); err != nil {
		return err
	}
	if _, isThere := d.blobs().Image(group, key); !isThere {
		d.searcher.missed, d.searcher.missedTime = search, time.Now()
	}
	return nil
}
