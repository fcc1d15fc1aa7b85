package rpc

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"net/http"
	"runtime"
	"strconv"
	"strings"
	"sync"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/corebox-os/corebox/pkg/base/tasks"
)

// writing is what the connection's mu protects for whoever writes.
type writing struct {
	out, spare []byte // frames that wait; the memory of those that went before
	busy       bool   // somebody writes
	err        error  // the connection has ended
	window     int64  // bytes of data that the client takes, of all calls
	initial    int64  // of a new call
	frame      int    // bytes of data that a frame may have
	encoder    *hpack.Encoder
	block      bytes.Buffer // what encoder writes
	waiting    []*call      // for room
	written    sync.Cond    // a write has ended
}

const (
	maxOut  = 256 << 10 // bytes that wait, until who writes more has to wait, too
	keepOut = 16 << 10  // memory that a connection keeps when it has nothing to say
)

func (w *writing) init() {
	w.window, w.initial, w.frame = 65535, 65535, maxFrame
	w.encoder = hpack.NewEncoder(&w.block)
}

// flush writes what waits, unless somebody does: he then writes this as well. The caller
// holds mu, which is free meanwhile.
func (c *conn) flush() {
	if c.busy {
		return
	}
	c.busy = true
	for len(c.out) > 0 && c.err == nil {
		if len(c.calls) > 1 {
			// Others that were answered at the same time can say so in the same write.
			c.mu.Unlock()
			runtime.Gosched()
			c.mu.Lock()
		}
		out := c.out
		c.out, c.spare = c.spare, nil
		c.mu.Unlock()
		_, err := c.net.Write(out)
		c.mu.Lock()
		c.written.Broadcast()
		if cap(out) <= keepOut {
			c.spare = out[:0]
		} else {
			large.Put(&out)
		}
		if err != nil {
			c.net.Close()
			break
		}
		c.wake()
	}
	c.busy = false
	c.endIfDrained()
}

// large has memory for connections that have more to say than fits into keepOut.
var large = sync.Pool{New: func() any {
	b := make([]byte, 0, maxOut+maxFrame+frameHead)
	return &b
}}

// grow makes room behind out.
func (c *conn) grow(more int) {
	if need := len(c.out) + more; need > cap(c.out) && need > keepOut {
		if b := *large.Get().(*[]byte); cap(b) >= need {
			c.out = append(b[:0], c.out...)
		}
	}
}

// wake tells the calls that wait for room to look again.
func (c *conn) wake() {
	for _, waits := range c.waiting {
		tasks.Wake(waits.room)
	}
	c.waiting = c.waiting[:0]
}

func (c *conn) appendHead(length int, kind http2.FrameType, flags http2.Flags, stream uint32) {
	c.out = append(c.out, byte(length>>16), byte(length>>8), byte(length), byte(kind), byte(flags))
	c.out = binary.BigEndian.AppendUint32(c.out, stream)
}

// allow lets the client send more data, for a call or, with stream 0, for all.
func (c *conn) allow(stream uint32, more int) {
	c.appendHead(4, http2.FrameWindowUpdate, 0, stream)
	c.out = binary.BigEndian.AppendUint32(c.out, uint32(more))
}

func (c *conn) reset(stream uint32, code http2.ErrCode) {
	c.appendHead(4, http2.FrameRSTStream, 0, stream)
	c.out = binary.BigEndian.AppendUint32(c.out, uint32(code))
}

// set takes a setting of the client.
func (c *conn) set(id http2.SettingID, value uint32) error {
	if err := (http2.Setting{ID: id, Val: value}).Valid(); err != nil {
		return err
	}
	switch id {
	case http2.SettingInitialWindowSize:
		for _, call := range c.calls {
			call.window += int64(value) - c.initial
		}
		c.initial = int64(value)
		c.wake()
	case http2.SettingMaxFrameSize:
		c.frame = min(int(value), maxOut)
	case http2.SettingHeaderTableSize:
		c.encoder.SetMaxDynamicTableSizeLimit(value)
	}
	return nil
}

// opened notes that the client takes more data.
func (c *conn) opened(stream uint32, more int64) error {
	if more == 0 {
		return http2.ConnectionError(http2.ErrCodeProtocol)
	}
	window := &c.window
	if stream != 0 {
		call := c.calls[stream]
		if call == nil {
			return nil
		}
		window = &call.window
	}
	if *window += more; *window >= 1<<31 {
		return http2.ConnectionError(http2.ErrCodeFlowControl)
	}
	c.wake()
	return nil
}

// start sends the headers, if they are not out. The caller holds mu.
func (c *call) start(httpStatus int, end bool) {
	if c.began {
		return
	}
	c.began = true
	n := c.conn
	n.field(":status", strconv.Itoa(httpStatus))
	n.field("content-type", "application/grpc")
	if c.gzip || c.method == nil { // a refusal may be about the encoding
		n.field("grpc-accept-encoding", "gzip")
	}
	n.fields(c.head)
	if !end {
		n.sendBlock(c.id, false)
	}
}

// end sends the status, with which the call is over.
func (c *call) end(httpStatus int, result *status.Status) {
	n := c.conn
	n.strikes = 0
	c.start(httpStatus, true)
	n.field("grpc-status", strconv.Itoa(int(result.Code())))
	n.field("grpc-message", encodeText(result.Message()))
	if p := result.Proto(); len(p.GetDetails()) > 0 {
		if details, err := proto.Marshal(p); err == nil {
			n.field("grpc-status-details-bin", base64.RawStdEncoding.EncodeToString(details))
		}
	}
	n.fields(c.trailer)
	n.sendBlock(c.id, true)
	if !c.ended {
		n.reset(c.id, http2.ErrCodeNo) // the client need not say the rest
	}
}

func (c *conn) field(name, value string) {
	c.encoder.WriteField(hpack.HeaderField{Name: name, Value: value}) // into memory, which does not fail
}

func (c *conn) fields(md metadata.MD) {
	for name, values := range md {
		if strings.HasPrefix(name, ":") || strings.HasPrefix(name, "grpc-") || name == "content-type" {
			continue
		}
		for _, value := range values {
			if strings.HasSuffix(name, "-bin") {
				value = base64.RawStdEncoding.EncodeToString([]byte(value))
			}
			c.field(name, value)
		}
	}
}

// sendBlock sends the fields since the last one.
func (c *conn) sendBlock(stream uint32, end bool) {
	kind, flags := http2.FrameHeaders, http2.Flags(0)
	if end {
		flags = http2.FlagHeadersEndStream
	}
	for {
		part := c.block.Next(c.frame)
		if c.block.Len() == 0 {
			flags |= http2.FlagHeadersEndHeaders
		}
		c.appendHead(len(part), kind, flags, stream)
		c.out = append(c.out, part...)
		if c.block.Len() == 0 {
			break
		}
		kind, flags = http2.FrameContinuation, 0
	}
	c.block.Reset()
}

// send queues data behind the headers. It waits while the client has no room.
func (c *call) send(parts ...[]byte) error {
	n, left := c.conn, 0
	for _, part := range parts {
		left += len(part)
	}
	pinned := min(left, MaxBuffered) // anything larger is the service's own memory
	n.mu.Lock()
	defer n.mu.Unlock()
	for left > 0 {
		if c.gone || n.err != nil {
			return c.lost()
		}
		c.start(http.StatusOK, false)
		size := min(left, int(c.window), int(n.window), n.frame)
		if size <= 0 || len(n.out) >= maxOut {
			if err := c.wait(pinned); err != nil {
				return err
			}
			continue
		}
		n.strikes = 0 // clients measure with pings how fast the data comes
		n.grow(frameHead + size)
		n.appendHead(size, http2.FrameData, 0, c.id)
		left, c.window, n.window = left-size, c.window-int64(size), n.window-int64(size)
		for size > 0 {
			now := min(size, len(parts[0]))
			n.out = append(n.out, parts[0][:now]...)
			if parts[0] = parts[0][now:]; len(parts[0]) == 0 {
				parts = parts[1:]
			}
			size -= now
		}
	}
	return nil
}

// wait returns when the client may have room. The caller holds mu, which is free meanwhile.
func (c *call) wait(pinned int) error {
	n := c.conn
	n.held += pinned
	defer func() { n.held -= pinned }()
	if n.held > 2*maxHeld { // new calls have long been refused
		return errOverloaded
	}
	n.flush()
	if len(n.out) < maxOut && c.window > 0 && n.window > 0 {
		return nil
	}
	if c.room == nil {
		c.room = make(chan struct{}, 1)
	}
	n.waiting = append(n.waiting, c)
	n.mu.Unlock()
	defer n.mu.Lock()
	c.detach() // or nobody would hear of it
	select {
	case <-c.room:
		return nil
	case <-c.ctx.Done():
		return status.FromContextError(c.ctx.Err()).Err()
	}
}
