package transfer

import (
	"bytes"
	"encoding/json"
	"io"
)

// Watch returns a reader with all that a client sends. It shows see the verb of each request BEFORE the reader has that request.
func Watch(client io.Reader, see func(Verb)) io.Reader {
	w := &watcher{see: see}
	w.wire = newWire(client, &w.unread)
	return w
}

type watcher struct {
	wire   *wire // it sends to unread
	unread bytes.Buffer
	see    func(Verb)
}

func (w *watcher) Read(p []byte) (int, error) {
	if w.unread.Len() > 0 {
		return w.unread.Read(p)
	}
	f, err := w.wire.receive()
	if err != nil {
		return 0, err
	}
	var r struct{ Verb Verb }
	if f.kind == request && json.Unmarshal(f.payload, &r) == nil {
		w.see(r.Verb)
	}
	_ = w.wire.send(f.kind, f.payload) // a buffer takes all
	return w.unread.Read(p)
}
