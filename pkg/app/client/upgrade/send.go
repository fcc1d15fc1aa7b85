package upgrade

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/corebox-os/corebox/pkg/base/progress"
	"github.com/corebox-os/corebox/pkg/base/size"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/node/slotdir"
)

// take tries a delta first. The whole release follows only if the DELTA has failed, and not the new version.
func (o Options) take(ctx context.Context, t turn, bundles signer) (outcome, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, o.Timeout, fmt.Errorf("no result within %v", o.Timeout))
	defer cancel()
	if t.action != send {
		return o.watch(ctx, t)
	}
	if running, found := o.runningSlot(t); found {
		result, err := o.send(ctx, t, running, bundles)
		if !errors.Is(err, errcode.BadDelta) {
			return result, err
		}
		o.Say(t.node.name() + ": warning: it needs the whole release: " + err.Error())
	}
	return o.send(ctx, t, slotdir.Slot{}, bundles)
}

// runningSlot finds the workstation's copy of what a node runs.
func (o Options) runningSlot(t turn) (slotdir.Slot, bool) {
	for _, slot := range o.Source.Earlier(t.facts.Status.Running.Version) {
		if slot.Platform == t.target.Platform && !t.facts.hasOtherRoot(slot) {
			return slot, true
		}
	}
	return slotdir.Slot{}, false
}

// send gives a node the delta from a slot, or for the zero slot the whole release, and watches the result.
func (o Options) send(ctx context.Context, t turn, from slotdir.Slot, bundles signer) (outcome, error) {
	b, err := bundles.bundleOf(ctx, change{from: from, to: t.target})
	if err != nil {
		return failed, err
	}
	kind := "the whole release"
	if from.Dir != "" {
		kind = "the delta"
	}
	o.Say(fmt.Sprintf("%s: sending %s, %s", t.node.name(), kind, size.Human(uint64(len(b.data)))))
	sent := &meter{line: o.Progress, node: t.node.name(), total: int64(len(b.data))}
	err = t.node.apply(ctx, order{Root: b.root, Now: o.Now, Retry: o.Retry}, b.data, sent)
	sent.stop()
	if err != nil {
		return failed, err
	}
	return o.watch(ctx, t)
}

// A meter shows how many bytes were written to it.
type meter struct {
	node  string
	total int64

	mu   sync.Mutex
	line *progress.Line
	done int64
}

func (m *meter) Write(p []byte) (int, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.done += int64(len(p))
	m.line.Show(m.node, m.done, m.total)
	return len(p), nil
}

// stop erases the line for good, because a request that has failed may still be reading its body.
func (m *meter) stop() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.line.Clear()
	m.line = nil
}
