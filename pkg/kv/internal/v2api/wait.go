package v2api

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"net/http"

	"github.com/corebox-os/corebox/pkg/kv/internal/mvcc"
	"github.com/corebox-os/corebox/pkg/kv/internal/watch"
	"github.com/corebox-os/corebox/pkg/kv/policy"
	"github.com/corebox-os/corebox/pkg/kv/v2store"
)

// wait answers with the next event of a node, or with all that follow when it is a stream.
// The client learns at once that it waits: headers are sent before the first event.
func (a *api) wait(w http.ResponseWriter, r *http.Request, request *request) error {
	if err := v2store.CheckPath(request.path); err != nil {
		return err
	}
	view := a.server.View()
	from := cmp.Or(request.waitIndex, view.Rev+1)
	changes, err := view.Changes(from)
	if errors.Is(err, mvcc.ErrCompacted) {
		return &v2store.Error{
			Code: v2store.IndexCleared, Index: view.Rev,
			Cause: fmt.Sprintf("the requested history has been cleared [%d/%d]", view.Oldest(), from),
		}
	}
	measures := a.server.Measures()
	measures.V2Watches.Add(1)
	measures.V2Watchers.Add(1)
	defer measures.V2Watchers.Add(-1)
	a.head(w, view.Rev)
	wanted := v2store.Watch{Path: request.path, Recursive: request.recursive}
	if a.tell(w, wanted, policy.Of(r.Context()).Changes(changes), request.stream) {
		return nil
	}

	news := a.server.Watches().NewStream()
	defer news.Close()
	from = max(from, view.Rev+1)
	for _, keys := range wanted.Ranges() {
		news.Watch(keys[0], keys[1], from, nil)
	}
	for {
		select {
		case <-news.Ready():
		case <-r.Context().Done():
			return nil
		case <-a.server.Done():
			if a.server.Damage() != nil {
				panic(http.ErrAbortHandler)
			}
			return nil
		}
		// The stream says when to look. What an event is, only a whole revision tells.
		first := int64(math.MaxInt64)
		_, err := news.Serve(func(_ *watch.Watcher, c *watch.Changes) error {
			if c.Compacted != 0 {
				return mvcc.ErrCompacted
			}
			first = min(first, c.Versions[0].Mod)
			return nil
		})
		view := a.server.View()
		if err == nil {
			changes, err = view.Changes(min(max(first, from), view.Rev+1))
		}
		if err != nil {
			return nil // the client fell behind a compaction, and has to begin anew
		}
		if a.tell(w, wanted, policy.Of(r.Context()).Changes(changes), request.stream) {
			return nil
		}
		from = max(from, view.Rev+1)
	}
}

// tell sends the events among the changes, and says whether the answer is complete.
func (a *api) tell(w http.ResponseWriter, wanted v2store.Watch, changes []*mvcc.Version, stream bool) bool {
	for event := range wanted.Events(changes) {
		if err := a.encoder(w).Event(&event); err != nil || !stream {
			return true
		}
	}
	return http.NewResponseController(w).Flush() != nil // there is nobody to tell
}
