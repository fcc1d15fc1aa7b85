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

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/kv/backend"
	"github.com/corebox-os/corebox/pkg/kv/internal/peer"
)

// A snapshot travels in parts, each compressed and in a request of its own. So a broken
// connection costs one part, and the receiver holds no lock while it waits for the network.

const (
	partRoute    = "/raft/snapshot/part"
	installRoute = "/raft/snapshot/install"

	partBytes      = 2 << 20          // before compression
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

// An upload is the sender's side of a transfer. It compresses one part while the one before travels.
type upload struct {
	transfer
	ctx     context.Context
	server  *Server
	to      uint64
	encoder *zstd.Encoder
	spare   []byte     // for the next body; without reuse, a transfer would fill the heap with garbage
	sent    chan error // yields once for the part that is under way; nil if none is

	// These belong to that part.
	body   []byte
	offset int64
	pace   throttle
}

// errFile says that the file may be why a transfer has failed, and not the network.
var errFile = errors.New("the snapshot is unusable")

func (s *Server) uploadParts(ctx context.Context, m *raftpb.Message, snapshot *backend.Snapshot) error {
	encoder, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(windowBytes))
	if err != nil {
		return err
	}
	u := &upload{transfer: transfer{m.GetTerm(), rand.Uint64(), snapshot.Size}, ctx: ctx, server: s, to: m.GetTo(), encoder: encoder}
	u.pace, u.body = throttle{w: io.Discard, begin: time.Now()}, encoder.EncodeAll(nil, nil)
	if err := u.send(0); err != nil { // starts the transfer
		return err
	}
	out := bufio.NewWriterSize(u, partBytes)
	_, unread := snapshot.WriteTo(out)
	unsent := out.Flush() // it also has the error of an earlier write
	if err := cmp.Or(u.await(), unsent); err != nil {
		return err
	}
	if unread != nil {
		return fmt.Errorf("%w: %w", errFile, unread)
	}
	return u.install(m)
}

func (u *upload) Write(data []byte) (int, error) {
	for part := range slices.Chunk(data, partBytes) {
		next := u.encoder.EncodeAll(part, u.spare[:0])
		if err := u.await(); err != nil {
			return 0, err
		}
		sent, size := make(chan error, 1), len(part)
		u.body, u.spare, u.sent = next, u.body, sent
		go func() { sent <- u.send(size) }()
	}
	return len(data), nil
}

// await waits for the part that is under way.
func (u *upload) await() error {
	if u.sent == nil {
		return nil
	}
	defer func() { u.sent = nil }()
	return <-u.sent
}

// send repeats the body, which has size bytes of the file, until the receiver has it, refuses it, or
// has been away for too long.
func (u *upload) send(size int) error {
	var giveUp time.Time
	for {
		err := u.post()
		if err == nil {
			u.offset += int64(size)
			_, err = u.pace.Write(u.body)
			return err
		}
		if giveUp.IsZero() {
			giveUp = time.Now().Add(resumeWithin * u.server.config.Election)
		}
		refused := status.Code(err) != codes.Unknown || errors.Is(err, peer.ErrUnknown)
		if refused || u.offset == 0 || time.Now().After(giveUp) {
			return err
		}
		if !clock.Sleep(u.ctx, u.server.config.Heartbeat) {
			return context.Cause(u.ctx)
		}
	}
}

func (u *upload) post() error {
	ctx, cancel := context.WithTimeout(u.ctx, partTimeout)
	defer cancel()
	body := &loan{reader: bytes.NewReader(u.body)}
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
