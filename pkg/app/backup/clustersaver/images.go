//go:build !client

package clustersaver

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/corebox-os/corebox/pkg/app/backup/savedcluster"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/runs"
	"github.com/corebox-os/corebox/pkg/app/store/blobstore"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file saves the images that come from registries. A save has only the images that the last one had, so it is quick, and
// does not fail for them. A second save then adds the others, and gives way to any change of the cluster.

// A wantedImage is an image of a saved group.
type wantedImage struct {
	project.Image
	group string
	nodes []registry.Node // that are up, and run it
}

func (w wantedImage) key() string { return savedcluster.ImageKey(w.group, w.Image) }

// wantedImages leaves out what the owner has excluded.
func (v view) wantedImages(groups map[string]savedcluster.Group) (all []wantedImage) {
	for _, name := range slices.Sorted(maps.Keys(groups)) {
		var r rollout.Revision
		_ = json.Unmarshal(groups[name].Revision, &r) // the export has encoded it
		services, _ := groups[name].Services()        // a recovery reports a definition that it cannot read
		for _, image := range savedcluster.PulledImages(services...) {
			if !v.setting.ExcludesImage(image) {
				all = append(all, wantedImage{Image: image, group: name, nodes: v.NodesWithImage(r, services, image)})
			}
		}
	}
	return all
}

// addImages gives the groups the images that have some keys, as far as this replica has their copies. It returns a record of that.
func (e *export) addImages(wanted []wantedImage, keys []string) (r savedcluster.ImagesRecord) {
	var all []savedcluster.Image
	isWanted, configs := map[string]bool{}, map[string]bool{}
	for _, w := range wanted {
		isWanted[w.key()] = true
		image, isWhole := e.blobs.Image(w.group, w.key())
		if !isWhole || !slices.Contains(keys, w.key()) {
			r.Lacking = append(r.Lacking, w.Name)
			continue
		}
		g := e.Groups[w.group]
		g.Images = append(g.Images, image)
		e.Groups[w.group] = g
		all, r.Keys = append(all, image), append(r.Keys, w.key())
		configs[image.Blobs[0].Digest] = true
	}
	e.blobs.DropImages(isWanted)
	r.Count = len(configs)
	r.Bytes, r.Lacking = savedcluster.SizeOf(all), slices.Compact(slices.Sorted(slices.Values(r.Lacking)))
	return r
}

// saveImagesIfDue comes after saveIfDue. Its failure is none of the cluster's save.
func (s *Saver) saveImagesIfDue(ctx context.Context, v view, now time.Time) error {
	last := v.Records[s.Node]
	mayRetry := last.Failures == 0 && len(last.Images.Lacking) > 0 && now.Sub(last.Images.Tried).Abs() >= runs.RetryDelay
	if !last.AwaitsImages() && !mayRetry {
		return nil
	}
	limited, end := s.supervise(ctx, v, newFinding(finding.Pending, "it has been uploading images since "+runs.Format(now)))
	defer end()
	e, err := s.export(limited, v, last.Formerly)
	if err != nil {
		return err
	}
	limited, stop := s.untilOutdated(limited, v, now)
	keys, uncopied := s.copyImages(limited, v.wantedImages(e.Groups))
	next, _, failure := s.save(limited, v, keys, transfer.ByDeploy, false, now)
	stop()
	if ctx.Err() != nil {
		return ctx.Err()
	}
	hasGivenWay := errors.Is(context.Cause(limited), errOutdated)
	if hasGivenWay {
		s.isCompared = false
	}
	if hasGivenWay && cmp.Or(failure, uncopied) != nil { // the next round saves the change, and then goes on with the images
		return nil
	}
	next.Images.Tried, next.Images.TriedFor, next.Images.Failure = now, next.Content, ""
	if err := cmp.Or(failure, uncopied); err != nil {
		next.Images.Failure = fmt.Sprintf("%.*s", maxFailure, err)
	}
	return s.record(ctx, v, next, nil)
}

var errOutdated = errors.New("the cluster has changed")

// untilOutdated ends its context with errOutdated once the cluster differs from its last save, so that no change waits for
// an upload. restic keeps most of a long upload that is interrupted, because it writes its index every ten minutes.
func (s *Saver) untilOutdated(ctx context.Context, v view, now time.Time) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	var task sync.WaitGroup
	task.Go(func() {
		last, seen := v.Records[s.Node], v.Loaded
		for {
			// The owner's own entries count once in this interval.
			_ = s.watchFor(ctx, entriesInterval, configuration(), seen, func([]*mvccpb.Event) bool { return false }) // the look fails too
			if !clock.Sleep(ctx, cmp.Or(s.gathering, gathering)) {
				return
			}
			present, err := look(ctx, s.Store)
			if err != nil {
				continue
			}
			if s.differs(ctx, present, last, now) {
				cancel(errOutdated)
				return
			}
			seen = present.Loaded
		}
	})
	return ctx, func() {
		cancel(nil)
		task.Wait()
	}
}

// differs reports whether a save with the images of the last one would have other content. In doubt it would.
func (s *Saver) differs(ctx context.Context, v view, last savedcluster.Record, now time.Time) bool {
	e, err := s.export(ctx, v, v.ancestors(now))
	if err != nil {
		return true
	}
	e.addImages(v.wantedImages(e.Groups), last.Images.Keys)
	content, err := e.content()
	return err != nil || content != last.Content
}

// copyImages returns the keys of all wanted images, and the first failure. An image that no node gives is none: its node may be down.
func (s *Saver) copyImages(ctx context.Context, wanted []wantedImage) (keys []string, failure error) {
	store := blobstore.Store{Root: s.Root}
	for _, w := range wanted {
		keys = append(keys, w.key())
		if _, isWhole := store.Image(w.group, w.key()); isWhole {
			continue
		}
		if at := slices.IndexFunc(w.nodes, func(n registry.Node) bool { return n.Name == s.Node }); at > 0 { // it needs no transfer
			w.nodes[0], w.nodes[at] = w.nodes[at], w.nodes[0]
		}
		image, engine, err := blobstore.Inspect(ctx, s.Root.Access(local.OperatorFile), w.nodes, w.group, w.Image)
		if err != nil {
			s.Log.WithError(err).WithField("group", w.group).Debug("cannot find an image to save")
			continue
		}
		if err := store.CopyImage(ctx, w.group, image, engine); err != nil {
			failure = cmp.Or(failure, fmt.Errorf("cannot copy an image of %s: %w", w.group, err))
		}
	}
	return keys, failure
}
