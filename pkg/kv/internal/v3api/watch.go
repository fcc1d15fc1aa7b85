package v3api

import (
	"context"
	"errors"
	"io"
	"iter"
	"math/rand/v2"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/mem"

	"github.com/corebox-os/corebox/pkg/kv/internal/apply"
	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
	"github.com/corebox-os/corebox/pkg/kv/internal/rpc"
	"github.com/corebox-os/corebox/pkg/kv/internal/watch"
	"github.com/corebox-os/corebox/pkg/kv/policy"
)

// watches is the Watch service.
type watches struct {
	*api
	etcdserverpb.UnsafeWatchServer
}

// allWatchers is the id in messages that are for no single watcher.
const allWatchers = -1

// The reasons for a refusal that no gRPC error stands for.
var (
	errEmptyRange      = errors.New("mvcc: watcher range is empty")
	errDuplicateID     = errors.New("mvcc: duplicate watch ID provided on the WatchStream")
	errTooManyWatchers = errors.New("etcdserver: too many watchers on this stream")
)

// The watchers of a stream may take maxWatcherBytes: each its range and watcherCost.
const maxWatcherBytes, watcherCost = 64 << 20, 512

// A watcher is one watch of a client's stream.
type watcher struct {
	*watch.Watcher
	id       int64
	from     int64          // first revision, as the client asked; 0 for the next
	form     int            // of the events; see encodeEvents
	fragment bool           // large responses are to come in parts
	progress bool           // the client wants to know how far it is
	idle     bool           // nothing was sent since the last notification
	filtered bool           // the access policy hides a part of its range
	rights   *policy.Rights // from which filtered follows
	key, end []byte         // as the client asked
	cost     int            // see maxWatcherBytes
}

// watchStream is a client's stream. Everything is sent by one goroutine, so that a watch is
// confirmed before its first event, and has no event after it was cancelled.
type watchStream struct {
	*watches
	client   etcdserverpb.Watch_WatchServer
	events   *watch.Stream
	watchers map[int64]*watcher
	nextID   int64
	asked    bool // for the progress of all watchers
	cost     int  // of all watchers
	sent     int  // events
}

func (s *watches) Watch(client etcdserverpb.Watch_WatchServer) error {
	w := &watchStream{watches: s, client: client, events: s.Watches().NewStream(), watchers: map[int64]*watcher{}}
	defer w.events.Close()
	err := w.run(client.Context())
	if errors.Is(err, context.Canceled) {
		return rpctypes.ErrGRPCWatchCanceled
	}
	return err
}

func (w *watchStream) run(ctx context.Context) error {
	requests, broken := make(chan *etcdserverpb.WatchRequest), make(chan error, 1)
	go func() {
		// A client that has said all it has to say still wants the events.
		if err := w.receive(ctx, requests); !errors.Is(err, io.EOF) {
			broken <- err
		}
	}()
	// Clients that came together, after a restart, are not told together for ever.
	interval := w.config.ProgressNotify
	notify := time.NewTicker(interval + rand.N(interval/10+1))
	defer notify.Stop()
	for {
		var err error
		select {
		case r := <-requests:
			err = w.handle(r)
		case <-w.events.Ready():
			err = rpc.Together(ctx, func() error {
				_, err := w.serve()
				return err
			})
		case <-notify.C:
			err = w.notify()
		case err = <-broken:
		case <-ctx.Done():
			err = context.Cause(ctx)
		case <-w.Done():
			err = rpctypes.ErrGRPCStopped
		}
		if err != nil {
			return err
		}
	}
}

func (w *watchStream) receive(ctx context.Context, requests chan<- *etcdserverpb.WatchRequest) error {
	for {
		r, err := w.client.Recv()
		if err != nil {
			return err
		}
		select {
		case requests <- r:
		case <-ctx.Done():
			return ctx.Err()
		case <-w.Done():
			return rpctypes.ErrGRPCStopped
		}
	}
}

func (w *watchStream) handle(request *etcdserverpb.WatchRequest) error {
	defer w.Measures().WatchControl.Since(time.Now())
	switch r := request.RequestUnion.(type) {
	case *etcdserverpb.WatchRequest_CreateRequest:
		return w.create(r.CreateRequest)
	case *etcdserverpb.WatchRequest_CancelRequest:
		return w.cancel(r.CancelRequest.WatchId)
	case *etcdserverpb.WatchRequest_ProgressRequest:
		w.asked = len(w.watchers) > 0
		w.Watches().Publish() // the client may know of newer changes than the hub
		_, err := w.serve()
		return err
	}
	return nil // from a newer client; etcd ignores it as well
}

func (w *watchStream) create(r *etcdserverpb.WatchCreateRequest) error {
	added, err := w.add(r)
	if err != nil {
		return w.client.Send(&etcdserverpb.WatchResponse{
			Header: w.Header(w.View().Rev), WatchId: allWatchers, Created: true, Canceled: true, CancelReason: err.Error(),
		})
	}
	rev := w.View().Rev
	if r.StartRevision == 0 {
		rev = added.Start() - 1
	}
	return w.client.Send(&etcdserverpb.WatchResponse{Header: w.Header(rev), WatchId: added.id, Created: true})
}

func (w *watchStream) add(r *etcdserverpb.WatchCreateRequest) (*watcher, error) {
	if len(r.Key) == 0 {
		r.Key = []byte{0}
	}
	from, to := apply.Bounds(r.Key, r.RangeEnd)
	switch {
	case r.StartRevision < 0:
		return nil, rpctypes.ErrCompacted
	case to != nil && string(from) >= string(to):
		return nil, errEmptyRange
	}
	if err := w.mayRead(w.client.Context(), r.Key, r.RangeEnd); err != nil {
		return nil, err
	}
	id := r.WatchId
	if id == 0 {
		for w.watchers[w.nextID] != nil {
			w.nextID++
		}
		id = w.nextID
		w.nextID++
	}
	if w.watchers[id] != nil {
		return nil, errDuplicateID
	}
	added := &watcher{id: id, from: r.StartRevision, form: form(r), fragment: r.Fragment, progress: r.ProgressNotify, idle: true}
	added.key, added.end = r.Key, r.RangeEnd
	if added.cost = watcherCost + len(from) + len(to); w.cost+added.cost > maxWatcherBytes {
		return nil, errTooManyWatchers
	}
	w.cost += added.cost
	added.Watcher = w.events.Watch(from, to, r.StartRevision, added)
	w.watchers[id] = added
	return added, nil
}

func (w *watchStream) cancel(id int64) error {
	old := w.watchers[id]
	if old == nil {
		return nil
	}
	w.forget(old)
	return w.client.Send(&etcdserverpb.WatchResponse{Header: w.Header(w.View().Rev), WatchId: id, Canceled: true})
}

// forget ends a watcher. After the response that says so, nothing is sent for it.
func (w *watchStream) forget(x *watcher) {
	w.events.Cancel(x.Watcher)
	delete(w.watchers, x.id)
	w.cost -= x.cost
}

// authorize judges a watcher by the access policy of this moment.
func (x *watcher) authorize(rights *policy.Rights) error {
	if rights == x.rights {
		return nil
	}
	x.rights, x.filtered = rights, rights.Hides(x.key, x.end)
	return rights.Read(x.key, x.end)
}

// serve sends what is new and returns the revision that all watchers have got to, which is
// also sent when the client has asked for it and none of them is behind.
func (w *watchStream) serve() (int64, error) {
	start, before := time.Now(), w.sent
	rev, err := w.events.Serve(w.send)
	if sent := w.sent - before; sent > 0 {
		took := time.Since(start)
		w.Measures().WatchSend.Observe(took)
		w.Measures().WatchEvent.Observe(took / time.Duration(sent))
	}
	w.asked = w.asked && len(w.watchers) > 0
	if err != nil || !w.asked {
		return rev, err
	}
	for _, x := range w.watchers {
		if !x.upTo(rev) {
			return rev, nil
		}
	}
	w.asked = false
	return rev, w.client.Send(&etcdserverpb.WatchResponse{Header: w.Header(rev), WatchId: allWatchers})
}

// upTo says whether the watcher has got everything up to rev, and wants something from there.
func (x *watcher) upTo(rev int64) bool { return !x.Behind() && x.from <= rev }

// notify tells the progress of each watcher that wants to know and had no events for a while.
func (w *watchStream) notify() error {
	defer w.Measures().WatchProgress.Since(time.Now())
	rev, err := w.serve()
	if err != nil {
		return err
	}
	for id, x := range w.watchers {
		if !x.progress {
			continue
		}
		if x.idle && x.upTo(rev) {
			if err := w.client.Send(&etcdserverpb.WatchResponse{Header: w.Header(rev), WatchId: id}); err != nil {
				return err
			}
		}
		x.idle = true
	}
	return nil
}

func (w *watchStream) send(to *watch.Watcher, c *watch.Changes) (err error) {
	// The client connects again, and learns then whether its revision has been compacted.
	defer mvcc.Catch(func(cause error) { err = apply.Unreadable(cause) })
	x := to.Tag.(*watcher)
	if c.Compacted != 0 {
		w.forget(x)
		return w.client.Send(&etcdserverpb.WatchResponse{Header: w.Header(0), WatchId: x.id, Canceled: true, CompactRevision: c.Compacted})
	}
	if err := x.authorize(policy.Of(w.client.Context())); err != nil {
		w.forget(x)
		return w.client.Send(&etcdserverpb.WatchResponse{Header: w.Header(w.View().Rev), WatchId: x.id, Canceled: true, CancelReason: err.Error()})
	}
	if x.filtered { // c and its encodings are shared with other clients
		c = &watch.Changes{Versions: x.rights.Changes(c.Versions), Rev: c.Rev}
	}
	count := 0
	for _, v := range c.Versions {
		if wanted(v, x.form) {
			count++
		}
	}
	if count == 0 {
		return nil // the client does not want this kind
	}
	x.idle = false
	w.sent += count
	w.Measures().Events.Add(uint64(count))
	w.Measures().PendingEvents.Add(int64(count))
	defer w.Measures().PendingEvents.Add(-int64(count))
	encoded := c.Encoded(x.form, func(versions []*mvcc.Version) []byte { return encodeEvents(versions, x.form) })
	if encoded == nil {
		return w.sendLarge(x, c)
	}
	head := appendInt(appendHeader(make([]byte, 0, 64), w.Header(c.Rev)), 2, x.id)
	return w.client.SendMsg(mem.BufferSlice{mem.SliceBuffer(head), mem.SliceBuffer(encoded)})
}

// sendLarge sends events straight from the store, in fragments if the watcher wants that.
func (w *watchStream) sendLarge(x *watcher, c *watch.Changes) error {
	out := &watchResponse{header: w.Header(c.Rev), id: x.id, fragment: true}
	limit, size := w.config.MaxRequestBytes+overhead-out.Size(), 0
	for e := range eventsOf(c.Versions, x.form) {
		more := sizeField(11, e.size())
		if x.fragment && size > 0 && size+more > limit {
			if err := w.client.SendMsg(out); err != nil {
				return err
			}
			out.events, size = out.events[:0], 0
		}
		out.events, size = append(out.events, e), size+more
	}
	out.fragment = false
	return w.client.SendMsg(out)
}

// The forms in which watchers want events, as bits.
const (
	withPrev = 1 << iota // the version before as well
	noPuts
	noDeletes
)

func form(r *etcdserverpb.WatchCreateRequest) int {
	form := 0
	if r.PrevKv {
		form = withPrev
	}
	for _, filter := range r.Filters {
		switch filter {
		case etcdserverpb.WatchCreateRequest_NOPUT:
			form |= noPuts
		case etcdserverpb.WatchCreateRequest_NODELETE:
			form |= noDeletes
		}
	}
	return form
}

func wanted(v *mvcc.Version, form int) bool {
	if v.Deleted() {
		return form&noDeletes == 0
	}
	return form&noPuts == 0
}

func eventsOf(versions []*mvcc.Version, form int) iter.Seq[event] {
	return func(yield func(event) bool) {
		for _, v := range versions {
			e := event{v: v}
			if form&withPrev != 0 {
				// What the same transaction did to the key before is not to be seen.
				for e.prev = v.Prev(); e.prev != nil && e.prev.Mod == v.Mod; e.prev = e.prev.Prev() {
				}
			}
			if wanted(v, form) && !yield(e) {
				return
			}
		}
	}
}

// encodeEvents returns nil if the events are too large to keep a copy of.
func encodeEvents(versions []*mvcc.Version, form int) []byte {
	size := 0
	for e := range eventsOf(versions, form) {
		if size += sizeField(11, e.size()); size > rpc.MaxBuffered {
			return nil
		}
	}
	encoded := make([]byte, 0, size)
	for e := range eventsOf(versions, form) {
		encoded = appendEvent(encoded, e)
	}
	return encoded
}
