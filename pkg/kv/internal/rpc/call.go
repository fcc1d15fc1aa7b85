package rpc

import (
	"cmp"
	"context"
	"encoding/binary"
	"net/http"

	"golang.org/x/net/http2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

// A call is one of a client's. It is the grpc.ServerTransportStream in its context.
type call struct {
	conn   *conn
	id     uint32
	method *method
	ctx    context.Context
	cancel context.CancelFunc
	gzip   bool        // requests may be compressed
	cost   int         // without its data; see maxHeld
	expiry func() bool // cancels expire; may be nil

	// Of the goroutine that runs the handler:
	reads    bool // it also has to read on
	together bool // what it sends waits for more

	message  []byte // with its prefix; of a unary call that came in one frame
	reserved int64  // see reserve; of the goroutine that receives

	// Protected by the connection's mu:
	running       bool          // the handler has been started, and will call finish
	ended         bool          // the client has said everything
	buffered      int           // see hold
	arrived       []byte        // messages that were not taken yet
	allowed       int           // bytes that the client may send before it waits
	news          chan struct{} // of one: something arrived
	window        int64         // bytes of data that the client takes now
	room          chan struct{} // of one: it takes more; nil until somebody waits
	gone          bool          // the client does not listen any more
	began         bool          // the headers are out
	head, trailer metadata.MD   // to be sent
}

// begin makes a call of a request. It runs when its first data is there, a stream at once.
func (c *conn) begin(id uint32, r *request, ended bool) (on bool, err error) {
	httpStatus, why := r.check()
	var m *method
	if why == nil {
		m, why = c.server.find(r.path)
	}
	call := &call{conn: c, id: id, method: m, ended: ended, allowed: streamWindow, gzip: r.encoding == "gzip", cost: callCost + min(r.size, maxHeaders)}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.throttle()
	if c.draining || c.err != nil {
		return true, nil // the client knows that it has to ask somebody else
	}
	c.last = id
	call.window = c.initial
	if r.malformed {
		c.reset(id, http2.ErrCodeProtocol)
		c.owed = true
		return true, nil
	}
	if uint64(len(c.calls)) >= uint64(c.server.config.MaxStreams) || c.held+call.cost > maxHeld {
		c.reset(id, http2.ErrCodeRefusedStream)
		c.owed = true
		return true, nil
	}
	if why != nil {
		call.refuse(httpStatus, why)
		c.owed = true
		return true, nil
	}
	ctx := r.context(c.ctx)
	if r.timeout > 0 {
		call.ctx, call.cancel = context.WithTimeout(ctx, r.timeout)
	} else {
		call.ctx, call.cancel = context.WithCancel(ctx)
	}
	call.ctx = grpc.NewContextWithServerTransportStream(call.ctx, call)
	c.calls[id] = call
	c.held += call.cost
	if m.unary != nil && !ended {
		if r.timeout > 0 {
			call.expiry = context.AfterFunc(call.ctx, call.expire)
		}
		return true, nil
	}
	call.running, call.news = true, make(chan struct{}, 1)
	c.mu.Unlock()
	defer c.mu.Lock()
	return call.run(), nil
}

// expire ends a call whose deadline passed before any of its request came.
func (c *call) expire() {
	c.conn.mu.Lock()
	defer c.conn.mu.Unlock()
	if !c.running && !c.gone {
		c.end(http.StatusOK, status.FromContextError(c.ctx.Err()))
		c.forget()
		c.conn.flush()
	}
}

// abort resets the stream. The caller is the reader and holds mu.
func (c *call) abort(code http2.ErrCode) {
	c.conn.reset(c.id, code)
	c.abandon()
}

// abandon ends a call whose stream was reset. One with a handler counts against the limits
// until that returns. The caller is the reader and holds mu.
func (c *call) abandon() {
	c.gone, c.arrived, c.conn.owed = true, nil, true
	if c.expiry != nil {
		c.expiry()
	}
	c.cancel()
	if !c.running {
		c.forget()
	}
}

// forget takes the call off the connection. The caller holds mu.
func (c *call) forget() {
	c.gone, c.arrived = true, nil
	c.conn.held -= c.cost + c.buffered
	delete(c.conn.calls, c.id)
}

// lost returns the error for a handler whose call is over.
func (c *call) lost() error {
	return status.FromContextError(cmp.Or(c.ctx.Err(), context.Canceled)).Err()
}

// prefix is what stands before a message: whether it is compressed, and its length.
const prefix = 5

// run runs the handler, and says whether the caller still has to read on.
func (c *call) run() (on bool) {
	c.reads = true
	if c.expiry != nil {
		c.expiry()
	}
	if c.method.unary == nil {
		c.detach()
		c.finish(c.serveStream())
		return false
	}
	answer, err := c.method.unary.Handler(c.method.service, c.ctx, c.decode, c.conn.server.config.Unary)
	c.release()
	if err == nil {
		err = c.reply(answer)
	}
	c.finish(err)
	return c.reads
}

// decode gives the handler its message. From then on others may read.
func (c *call) decode(to any) error {
	if c.message == nil {
		c.detach()
		data, err := c.receiveOnly()
		if err != nil {
			return err
		}
		return c.unmarshal(data, to)
	}
	data := c.message
	c.message = nil
	if err := c.checkPrefix(data); err != nil {
		return err
	}
	if len(data)-prefix != int(binary.BigEndian.Uint32(data[1:])) {
		return errNotOneMessage
	}
	err := c.unmarshal(data[prefix:], to)
	if !c.method.prompt {
		c.detach()
	}
	return err
}

// unmarshal decodes one large message at a time: a list of empty elements takes some sixty
// times its size before the service can refuse it.
func (c *call) unmarshal(data []byte, to any) error {
	if len(data) > streamWindow {
		c.conn.server.decoding.Lock()
		defer c.conn.server.decoding.Unlock()
	}
	if err := proto.Unmarshal(data, to.(proto.Message)); err != nil {
		return status.Errorf(codes.Internal, "grpc: error unmarshalling request: %v", err)
	}
	return nil
}

// detach has somebody else read on.
func (c *call) detach() {
	if c.reads {
		c.reads = false
		c.conn.server.readOn(c.conn)
	}
}

// finish ends the call with its status.
func (c *call) finish(err error) {
	result, ok := status.FromError(err)
	if !ok {
		result = status.FromContextError(err)
	}
	n := c.conn
	n.mu.Lock()
	if !c.gone {
		c.end(http.StatusOK, result)
	}
	c.forget()
	if c.reads {
		n.owed = true
	} else {
		n.flush()
	}
	n.mu.Unlock()
	c.cancel()
}

// refuse ends a call that has no handler. The caller holds mu.
func (c *call) refuse(httpStatus int, err error) {
	c.end(httpStatus, status.Convert(err))
}

// Method returns the path of the request.
func (c *call) Method() string { return c.method.name }

// SetHeader adds to what goes before the first message.
func (c *call) SetHeader(md metadata.MD) error {
	c.conn.mu.Lock()
	defer c.conn.mu.Unlock()
	if c.began {
		return status.Error(codes.Internal, "transport: the stream is done or WriteHeader was already called")
	}
	c.head = metadata.Join(c.head, md)
	return nil
}

// SendHeader sends it.
func (c *call) SendHeader(md metadata.MD) error {
	if err := c.SetHeader(md); err != nil {
		return err
	}
	c.conn.mu.Lock()
	defer c.conn.mu.Unlock()
	if c.gone {
		return c.lost()
	}
	c.start(http.StatusOK, false)
	c.conn.flush()
	return nil
}

// SetTrailer adds to what goes behind the last message.
func (c *call) SetTrailer(md metadata.MD) error {
	c.conn.mu.Lock()
	defer c.conn.mu.Unlock()
	c.trailer = metadata.Join(c.trailer, md)
	return nil
}
