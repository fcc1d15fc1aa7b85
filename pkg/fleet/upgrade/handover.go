package upgrade

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/base/size"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/upgrades"
	"github.com/corebox-os/corebox/pkg/model/errcode"
)

// This file gives a release and its order to one replica. The others copy the bundles from there.

// renewal is how long before their signatures expire the cluster gets new bundles of the same release.
const renewal = 30 * 24 * time.Hour

// cannotDrive says why the cluster cannot carry an upgrade out.
type cannotDrive struct{ error }

func (e cannotDrive) Unwrap() error { return e.error }

// replicas returns those that respond.
func (c *command) replicas() []registry.Entry {
	return lists.Filter(c.nodes, func(n registry.Entry) bool {
		s, isAsked := c.sightings[n.Name]
		return n.Replica && isAsked && s.HasResponded()
	})
}

// obstacle returns a cannotDrive, or nil.
func (c *command) obstacle() error {
	if c.site.Replicas() == nil {
		return cannotDrive{errNoCluster}
	}
	if c.storeErr != nil {
		return cannotDrive{c.storeErr}
	}
	if len(c.replicas()) == 0 {
		return cannotDrive{errors.New("no replica responds")}
	}
	return nil
}

// order makes a request of the first replica that can be reached.
func (c *command) order(ctx context.Context, r upgrades.Request) (orders upgrades.Orders, err error) {
	if err := c.obstacle(); err != nil {
		return orders, err
	}
	for _, n := range c.replicas() {
		orders, err = c.site.Replicas().Order(ctx, n.Node, r)
		if err == nil || nodeapi.HasResponded(err) && !errors.Is(err, errcode.NoBundle) {
			break
		}
	}
	return orders, err
}

type handover struct {
	*command
	signer signer
	builds []*build
	images []upgrades.Image // once they are signed
}

func (h *handover) signed(ctx context.Context) (_ []upgrades.Image, err error) {
	if h.images == nil {
		h.images, err = h.signer.signAll(ctx, h.builds)
	}
	return h.images, err
}

// run sends the bundles only if the cluster lacks them.
func (h *handover) run(ctx context.Context, r upgrades.Request) (orders upgrades.Orders, err error) {
	if err := h.obstacle(); err != nil {
		return orders, err
	}
	r.Images = lists.Map(h.builds, (*build).image)
	if h.isKept(r.Images) {
		orders, err = h.order(ctx, r)
		if !errors.Is(err, errcode.NoBundle) {
			return orders, driveWithoutStore(err)
		}
	}
	r.Images, err = h.signed(ctx)
	if err != nil {
		return orders, err
	}
	for _, n := range h.replicas() {
		err = h.upload(ctx, n.Node, r.Images)
		if err == nil {
			orders, err = h.site.Replicas().Order(ctx, n.Node, r)
			return orders, driveWithoutStore(err)
		}
		err = fmt.Errorf("%s cannot keep the release: %w", n.Name, err)
		if errors.Is(err, errcode.Busy) || ctx.Err() != nil {
			return orders, err
		}
	}
	return orders, cannotDrive{err}
}

// driveWithoutStore lets the workstation drive if the store takes no order. The upgrade may be what repairs it.
func driveWithoutStore(err error) error {
	if errors.Is(err, errcode.NoStore) {
		return cannotDrive{err}
	}
	return err
}

func (h *handover) isKept(images []upgrades.Image) bool {
	kept := h.state.Orders.OrderOf(images)
	return kept.IsOf(images) && !slices.ContainsFunc(images, func(image upgrades.Image) bool {
		own, found := kept.ImageFor(image.Platform)
		return !found || time.Until(own.Expires) < renewal
	})
}

func (h *handover) upload(ctx context.Context, n registry.Node, images []upgrades.Image) error {
	bundles, total := upgrades.Order{Images: images}.Bundles(), int64(0)
	for _, b := range bundles {
		total += b.Size
	}
	h.signer.say(fmt.Sprintf("sending the release to the replica on %s, %s", n.Name, size.Human(uint64(total))))
	sent := &meter{line: h.Progress, node: n.Name, total: total}
	defer sent.stop()
	for _, b := range bundles {
		file, err := h.signer.open(b)
		if err != nil {
			return err
		}
		err = h.site.Replicas().Keep(ctx, n, b, io.TeeReader(file, sent))
		_ = file.Close() // it was only read
		if err != nil {
			return err
		}
	}
	return nil
}
