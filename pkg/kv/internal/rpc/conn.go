package rpc

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"sync"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
	"golang.org/x/sync/semaphore"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"
)

// What the server allows its clients (RFC 9113, section 6.5.2). The window is in bytes.
const (
	maxFrame     = 16 << 10
	streamWindow = 64 << 10
	connWindow   = 4 << 20
	frameHead    = 9
)

// A conn is a client's connection.
type conn struct {
	server *Server
	net    net.Conn
	ctx    context.Context // of all calls; knows the peer
	cancel context.CancelFunc
	reading
	reservations *semaphore.Weighted // see maxReserved

	mu         sync.Mutex
	calls      map[uint32]*call // whose handlers run or are to run
	last       uint32           // the newest of all that there were
	draining   bool             // there are to be no more
	drained    bool             // and all have ended
	drainTimer *time.Timer      // nil until drain
	held       int              // see maxHeld
	writing

	pings
}

// reading belongs to the goroutine that reads.
type reading struct {
	in       *bufio.Reader
	used     int    // bytes at the start of in, of the frame that was read last
	owed     bool   // the reader has to flush before it waits
	newest   uint32 // stream
	received int    // bytes of data that the client was not allowed again
	headers  headers
}

// greet begins a connection.
func (s *Server) greet(plain net.Conn) {
	c := &conn{server: s, net: plain, calls: map[uint32]*call{}, reservations: semaphore.NewWeighted(maxReserved)}
	who := &peer.Peer{Addr: plain.RemoteAddr(), LocalAddr: plain.LocalAddr()}
	if secured, ok := plain.(*tls.Conn); ok {
		who.AuthInfo = credentials.TLSInfo{State: secured.ConnectionState(), CommonAuthInfo: credentials.CommonAuthInfo{SecurityLevel: credentials.PrivacyAndIntegrity}}
	}
	c.ctx, c.cancel = context.WithCancel(peer.NewContext(context.Background(), who))
	c.in = bufio.NewReaderSize(plain, 2*maxFrame)
	c.headers.decoder = hpack.NewDecoder(4096, nil)
	c.headers.decoder.SetMaxStringLength(maxHeaders)
	c.writing.init()
	c.written.L = &c.mu
	settings := []http2.Setting{{ID: http2.SettingInitialWindowSize, Val: streamWindow}, {ID: http2.SettingMaxHeaderListSize, Val: maxHeaders}}
	if limit := s.config.MaxStreams; limit < 1<<31 {
		settings = append(settings, http2.Setting{ID: http2.SettingMaxConcurrentStreams, Val: limit})
	}
	c.appendHead(6*len(settings), http2.FrameSettings, 0, 0)
	for _, one := range settings {
		c.out = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint16(c.out, uint16(one.ID)), one.Val)
	}
	c.allow(0, connWindow-65535)
	if !s.add(c) {
		plain.Close()
		return
	}
	plain.SetDeadline(time.Now().Add(10 * time.Second))
	preface := make([]byte, len(http2.ClientPreface))
	if _, err := io.ReadFull(c.in, preface); err != nil || string(preface) != http2.ClientPreface {
		c.close(errors.Join(errors.New("invalid HTTP/2 connection preface"), err))
		return
	}
	plain.SetDeadline(time.Time{})
	c.owed = true
	c.watch()
	s.work(c)
}

// read takes frames until the connection ends, or somebody else reads on.
func (c *conn) read() {
	for {
		on, err := c.next()
		if err != nil {
			c.close(err)
			return
		}
		if !on {
			return
		}
	}
}

// A frame is valid until the next one is read.
type frame struct {
	kind    http2.FrameType
	flags   http2.Flags
	stream  uint32
	payload []byte
}

// next does what the next frame asks for, and says whether the caller is to read on.
func (c *conn) next() (on bool, err error) {
	c.in.Discard(c.used)
	c.used = 0
	head, err := c.peek(frameHead)
	if err != nil {
		return false, err
	}
	length := int(head[0])<<16 | int(head[1])<<8 | int(head[2])
	if length > maxFrame {
		return false, http2.ConnectionError(http2.ErrCodeFrameSize)
	}
	whole, err := c.peek(frameHead + length)
	if err != nil {
		return false, err
	}
	c.used = len(whole)
	c.heard()
	f := frame{http2.FrameType(whole[3]), http2.Flags(whole[4]), binary.BigEndian.Uint32(whole[5:]) &^ (1 << 31), whole[frameHead:]}
	if c.headers.stream != 0 && (f.kind != http2.FrameContinuation || f.stream != c.headers.stream) {
		return false, http2.ConnectionError(http2.ErrCodeProtocol)
	}
	switch f.kind {
	case http2.FrameData:
		return c.data(f)
	case http2.FrameHeaders, http2.FrameContinuation:
		return c.header(f)
	}
	return true, c.control(f)
}

// peek waits for n bytes. What is owed goes out BEFORE.
func (c *conn) peek(n int) ([]byte, error) {
	if c.owed && c.in.Buffered() < n {
		c.owed = false
		c.mu.Lock()
		c.flush()
		c.mu.Unlock()
	}
	return c.in.Peek(n)
}

// unpad returns the payload without padding.
func (f frame) unpad() ([]byte, error) {
	if !f.flags.Has(http2.FlagDataPadded) { // the same bit in HEADERS
		return f.payload, nil
	}
	if len(f.payload) == 0 || int(f.payload[0]) >= len(f.payload) {
		return nil, http2.ConnectionError(http2.ErrCodeProtocol)
	}
	return f.payload[1 : len(f.payload)-int(f.payload[0])], nil
}

func (c *conn) data(f frame) (on bool, err error) {
	data, err := f.unpad()
	if err != nil {
		return false, err
	}
	if f.stream == 0 || f.stream > c.newest {
		return false, http2.ConnectionError(http2.ErrCodeProtocol)
	}
	c.mu.Lock()
	c.throttle()
	call := c.calls[f.stream]
	if c.received += len(f.payload); c.received > connWindow/4 {
		c.allow(0, c.received)
		c.received, c.owed = 0, true
	}
	// There is no call if it was answered before it was complete.
	run := call != nil && call.take(data, len(f.payload), f.flags.Has(http2.FlagDataEndStream))
	c.mu.Unlock()
	return !run || call.run(), nil
}

// shapes says how long the payload of a frame is, and whether the frame is about a call.
var shapes = [...]struct {
	length int // 0 for any
	ofCall bool
}{
	http2.FramePriority: {5, true}, http2.FrameRSTStream: {4, true}, http2.FramePing: {8, false}, http2.FrameGoAway: {0, false}, http2.FrameSettings: {0, false},
}

// control takes the frames that are about the connection or a call, not of one.
func (c *conn) control(f frame) error {
	if int(f.kind) < len(shapes) && f.kind != http2.FramePushPromise {
		shape := shapes[f.kind]
		if shape.length != 0 && len(f.payload) != shape.length {
			return http2.ConnectionError(http2.ErrCodeFrameSize)
		}
		if shape.ofCall != (f.stream != 0) {
			return http2.ConnectionError(http2.ErrCodeProtocol)
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.throttle()
	switch f.kind {
	case http2.FrameSettings:
		if ack := f.flags.Has(http2.FlagSettingsAck); len(f.payload)%6 != 0 || ack && len(f.payload) > 0 {
			return http2.ConnectionError(http2.ErrCodeFrameSize)
		} else if ack {
			return nil
		}
		for b := f.payload; len(b) > 0; b = b[6:] {
			if err := c.set(http2.SettingID(binary.BigEndian.Uint16(b)), binary.BigEndian.Uint32(b[2:])); err != nil {
				return err
			}
		}
		c.appendHead(0, http2.FrameSettings, http2.FlagSettingsAck, 0)
		c.owed = true
	case http2.FramePing:
		if f.flags.Has(http2.FlagPingAck) {
			if string(f.payload) == drainPing {
				c.refuseMore()
			}
			return nil
		}
		c.appendHead(8, http2.FramePing, http2.FlagPingAck, 0)
		c.out = append(c.out, f.payload...)
		c.owed = true
		return c.judge()
	case http2.FrameWindowUpdate:
		if len(f.payload) != 4 {
			return http2.ConnectionError(http2.ErrCodeFrameSize)
		}
		return c.opened(f.stream, int64(binary.BigEndian.Uint32(f.payload)&^(1<<31)))
	case http2.FrameRSTStream:
		if f.stream > c.newest {
			return http2.ConnectionError(http2.ErrCodeProtocol)
		}
		if call := c.calls[f.stream]; call != nil {
			call.abandon()
		}
	case http2.FramePushPromise:
		return http2.ConnectionError(http2.ErrCodeProtocol)
	}
	return nil // what is unknown means nothing (section 4.1)
}

// close ends the connection, and tells the client what it did wrong if it did.
func (c *conn) close(why error) {
	c.mu.Lock()
	if c.err != nil {
		c.mu.Unlock()
		return
	}
	if wrong := http2.ConnectionError(0); errors.As(why, &wrong) {
		c.net.SetWriteDeadline(time.Now().Add(time.Second))
		c.goAway(c.last, http2.ErrCode(wrong), "")
		c.flush()
	}
	c.err = why
	c.written.Broadcast()
	if c.drainTimer != nil {
		c.drainTimer.Stop()
	}
	c.mu.Unlock()
	c.net.Close()
	c.cancel()
	c.unwatch()
	c.server.remove(c)
}

// goAway says that no calls are taken behind last. The caller holds mu.
func (c *conn) goAway(last uint32, code http2.ErrCode, text string) {
	c.appendHead(8+len(text), http2.FrameGoAway, 0, 0)
	c.out = binary.BigEndian.AppendUint32(c.out, last)
	c.out = binary.BigEndian.AppendUint32(c.out, uint32(code))
	c.out = append(c.out, text...)
}
