package server

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/url"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/klauspost/compress/zstd"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/corebox-os/corebox/pkg/kv/backend"
	"github.com/corebox-os/corebox/pkg/kv/internal/peer"
)

// A snapshot travels in parts, each compressed and in a request of its own. So a broken
// connection costs one part, and the receiver holds no lock while it waits for the network.

const (
	partRoute    = "/raft/snapshot/part"
	installRoute = "/raft/snapshot/install"

	partBytes      = 2 << 20          // before compression
	partsAhead     = 3                // that the sender has read, and the receiver does not have yet
	windowBytes    = 256 << 10        // how far back the compression looks; the encoder keeps twice that
	partTimeout    = time.Minute      // for one attempt: a link needs 35 KB/s
	installTimeout = 10 * time.Minute // for the receiver to verify and load the file
	resumeWithin   = 30               // election timeouts without a connection
)

// A transfer names one snapshot on its way.
type transfer struct {
	term, id uint64
	total    int64 // bytes of the file
}

func (t transfer) query(offset int64) string {
	return "?" + url.Values{
		"term": {strconv.FormatUint(t.term, 10)}, "id": {strconv.FormatUint(t.id, 10)}, "offset": {strconv.FormatInt(offset, 10)},
		"total": {strconv.FormatInt(t.total, 10)},
	}.Encode()
}

// An upload is the sender's side of a transfer. It reads one part while it compresses another, and a
// third one travels. Compression is the slowest of these, but takes only one core from the clients.
type upload struct {
	transfer
	ctx     context.Context
	server  *Server
	to      uint64
	encoder *zstd.Encoder
	free    chan *part // without reuse, a transfer would fill the heap with garbage
	sent    chan error // yields once, when the newest part has arrived or any has failed

	// These belong to the part that travels.
	offset int64
	pace   throttle
}

// A part has the buffers for a piece of the file, before and after compression.
type part struct {
	data, body []byte
	err        error // of the last use
}

// errFile says that the file may be why a transfer has failed, and not the network.
var errFile = errors.New("the snapshot is unusable")

func (s *Server) uploadParts(ctx context.Context, m *raftpb.Message, snapshot *backend.Snapshot) error {
	encoder, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(windowBytes))
	if err != nil {
		return err
	}
	u := &upload{transfer: transfer{m.GetTerm(), rand.Uint64(), snapshot.Size}, ctx: ctx, server: s, to: m.GetTo(), encoder: encoder}
	u.pace = throttle{w: io.Discard, begin: time.Now()}
	if err := u.send(&part{body: encoder.EncodeAll(nil, nil)}); err != nil { // starts the transfer
		return err
	}
	u.free, u.sent = make(chan *part, partsAhead), make(chan error, 1)
	for range partsAhead {
		u.free <- &part{}
	}
	u.sent <- nil
	out := bufio.NewWriterSize(u, partBytes)
	_, unread := snapshot.WriteTo(out)
	unsent := out.Flush() // it also has the error of an earlier write
	if err := cmp.Or(<-u.sent, unsent); err != nil {
		return err
	}
	if unread != nil {
		return fmt.Errorf("%w: %w", errFile, unread)
	}
	return u.install(m)
}

// Write starts parts on their way. It fails if an earlier part has failed.
func (u *upload) Write(data []byte) (int, error) {
	for chunk := range slices.Chunk(data, partBytes) {
		p := <-u.free
		if p.err != nil {
			return 0, p.err
		}
		p.data = append(p.data[:0], chunk...)
		before, sent := u.sent, make(chan error, 1)
		u.sent = sent
		go func() {
			p.body = u.encoder.EncodeAll(p.data, p.body[:0]) // one call at a time, by the encoder's options
			p.err = <-before
			if p.err == nil {
				p.err = u.send(p)
			}
			sent <- p.err
			u.free <- p
		}()
	}
	return len(data), nil
}

// send repeats a part until the receiver has it, refuses it, or has been away for too long.
func (u *upload) send(p *part) error {
	var giveUp time.Time
	for {
		err := u.post(p.body)
		if err == nil {
			u.offset += int64(len(p.data))
			_, err = u.pace.Write(p.body)
			return err
		}
		if giveUp.IsZero() {
			giveUp = time.Now().Add(resumeWithin * u.server.config.Election)
		}
		refused := status.Code(err) != codes.Unknown || errors.Is(err, peer.ErrUnknown)
		if refused || u.offset == 0 || time.Now().After(giveUp) {
			return err
		}
		select {
		case <-time.After(u.server.config.Heartbeat):
		case <-u.ctx.Done():
			return context.Cause(u.ctx)
		}
	}
}

func (u *upload) post(data []byte) error {
	ctx, cancel := context.WithTimeout(u.ctx, partTimeout)
	defer cancel()
	body := &loan{reader: bytes.NewReader(data)}
	defer body.end()
	response, err := u.server.network.Post(ctx, u.to, partRoute+u.query(u.offset), body)
	if err != nil {
		return err
	}
	return response.Close()
}

// A loan lets net/http read a buffer until end. It may otherwise go on after a request has returned.
type loan struct {
	mu     sync.Mutex
	reader *bytes.Reader // nil after end
}

func (l *loan) Read(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.reader == nil {
		return 0, io.ErrClosedPipe
	}
	return l.reader.Read(p)
}

// Seek is for Post, which may try several URLs.
func (l *loan) Seek(offset int64, whence int) (int64, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.reader.Seek(offset, whence)
}

func (l *loan) end() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.reader = nil
}

// installResult follows the headers of the response once the receiver has loaded the file.
type installResult struct {
	Error string `json:"error,omitempty"`
}

func (u *upload) install(m *raftpb.Message) error {
	ctx, cancel := context.WithTimeout(u.ctx, installTimeout)
	defer cancel()
	var body bytes.Buffer
	if err := peer.WriteMessage(&body, m); err != nil {
		return err
	}
	response, err := u.server.network.Post(ctx, u.to, installRoute+u.query(u.offset), bytes.NewReader(body.Bytes()))
	if err != nil {
		return err
	}
	defer func() { _ = response.Close() }()
	var result installResult
	if err := json.NewDecoder(io.LimitReader(response, 1<<20)).Decode(&result); err != nil {
		return fmt.Errorf("cannot learn whether the snapshot was installed: %w", err)
	}
	if result.Error != "" {
		return fmt.Errorf("%w: %s", errFile, result.Error)
	}
	return nil
}

// whileLeading returns a context that ends when this member no longer leads, or the other one
// has left the cluster. The caller cancels it.
func (s *Server) whileLeading(member uint64) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(s.ctx)
	s.background.Go(func() {
		tick := time.NewTicker(s.config.Heartbeat)
		defer tick.Stop()
		for s.Leader() == s.ID() && s.Cluster().Member(member) != nil {
			select {
			case <-tick.C:
			case <-ctx.Done():
				return
			}
		}
		cancel(errors.New("the leader or the members have changed"))
	})
	return ctx, func() { cancel(nil) }
}
