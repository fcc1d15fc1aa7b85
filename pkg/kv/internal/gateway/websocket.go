package gateway

import (
	"context"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/coder/websocket"
	"google.golang.org/protobuf/proto"
)

// serveWebSocket serves a stream to a client that cannot send while it reads, such as a
// browser: each message is one request, or one answer. A browser cannot set headers either;
// the protocols "Bearer, TOKEN" are its token.
func (g *Gateway) serveWebSocket(w http.ResponseWriter, r *http.Request, m *method) {
	options := &websocket.AcceptOptions{InsecureSkipVerify: true} // who may ask is known by the token
	if scheme, token, ok := strings.Cut(r.Header.Get("Sec-WebSocket-Protocol"), ","); ok && scheme == "Bearer" {
		r.Header.Set("Authorization", "Bearer "+strings.TrimSpace(token))
		options.Subprotocols = []string{scheme}
	}
	conn, err := websocket.Accept(w, r, options)
	if err != nil {
		return // Accept has answered
	}
	defer conn.CloseNow()
	conn.SetReadLimit(g.maxBytes)
	ctx, cancel := context.WithCancel(incoming(r))
	defer cancel()
	messages, feed := io.Pipe()
	go func() {
		defer feed.CloseWithError(context.Canceled)
		defer cancel()
		for {
			_, message, err := conn.Read(ctx)
			if err != nil {
				return
			}
			if _, err := feed.Write(message); err != nil {
				return
			}
		}
	}()
	defer messages.Close()
	s := &stream{ctx: ctx, gateway: g, method: m, requests: newRequests(messages, g.maxBytes)}
	s.write = func(opening string, message proto.Message) error {
		if proto.Size(message) <= maxWhole { // in one frame, which is all that some clients know
			line, err := encode(message)
			if err != nil {
				return err
			}
			return conn.Write(ctx, websocket.MessageText, slices.Concat([]byte(opening), line, []byte("}")))
		}
		frames, err := conn.Writer(ctx, websocket.MessageText)
		if err != nil {
			return err
		}
		return errors.Join(writeJSON(frames, opening, message, "}"), frames.Close())
	}
	if err := s.serve(); err != nil {
		s.fail(err)
	}
	conn.Close(websocket.StatusNormalClosure, "")
}
