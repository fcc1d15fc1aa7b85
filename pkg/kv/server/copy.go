package server

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/corebox-os/corebox/pkg/kv/backend"
	"github.com/corebox-os/corebox/pkg/kv/internal/peer"
)

// A damaged member fetches the database of any intact one, voter or learner. A database has only
// committed entries, so raft is not involved: to the log, the new file is a snapshot that was installed
// just before a crash. The response has the headers at once, a copyOffer when the sender has verified
// its file, and then the file.

const copyRoute = "/repair/copy"

type copyRequest struct {
	Member uint64 `json:"member"`
	Index  uint64 `json:"index"` // the copy must have this entry, or the log would not continue it
}

type copyOffer struct {
	Size  int64  `json:"size"`
	Error string `json:"error,omitempty"`
}

var errNoCopies = errors.New("it serves no copies")

func (s *Server) sendCopy(w http.ResponseWriter, r *http.Request) {
	var request copyRequest
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, 1<<10)).Decode(&request); err != nil {
		peer.Refuse(w, err)
		return
	}
	connection := http.NewResponseController(w)
	_ = connection.Flush() // the receiver reports whatever it does not get
	snapshot, err := s.verifiedSnapshot(request)
	if err != nil {
		_ = json.NewEncoder(w).Encode(copyOffer{Error: err.Error()})
		return
	}
	defer func() { _ = snapshot.Close() }() // it is only read
	out := stallWriter{s.ctx, w, connection, 10 * s.config.Election}
	offer, _ := json.Marshal(copyOffer{Size: snapshot.Size}) // an Encoder would add a newline
	if _, err := out.Write(offer); err == nil {
		_, _ = snapshot.WriteTo(&throttle{w: out, begin: time.Now()})
	}
}

func (s *Server) verifiedSnapshot(r copyRequest) (*backend.Snapshot, error) {
	ctx, cancel := context.WithTimeout(s.ctx, s.config.Election)
	defer cancel()
	_ = s.Sync(ctx) // an older state may do
	snapshot, err := s.backend.Snapshot()
	if err != nil {
		return nil, err
	}
	members, err := decodeConfState(snapshot.ConfState)
	switch {
	case err != nil:
	case s.hasAlarm(etcdserverpb.AlarmType_CORRUPT): // it may differ from the others despite its checksum
		err = errors.New("it has the alarm CORRUPT")
	case snapshot.Index < r.Index, !slices.Contains(slices.Concat(members.Voters, members.Learners), r.Member):
		err = errors.New("it is behind")
	default:
		err = snapshot.Verify(s.ctx)
	}
	if err != nil {
		return nil, errors.Join(err, snapshot.Close())
	}
	return snapshot, nil
}

// A stallWriter fails when the receiver takes nothing for a time, or the context has ended.
type stallWriter struct {
	ctx        context.Context
	body       io.Writer
	connection *http.ResponseController
	patience   time.Duration
}

func (w stallWriter) Write(p []byte) (int, error) {
	if err := w.ctx.Err(); err != nil {
		return 0, err
	}
	_ = w.connection.SetWriteDeadline(time.Now().Add(w.patience)) // TCP keepalives remain
	return w.body.Write(p)
}

// fetchCopy leaves a checked database in receivedFile that has the entry least, and returns its last entry.
func (s *Server) fetchCopy(ctx context.Context, network *peer.Network, from []uint64, least uint64) (index uint64, err error) {
	failures := errors.New("no member can send a copy")
	for _, id := range from {
		if id == s.ID() {
			continue
		}
		index, err := s.checkReceived(s.saveCopy(ctx, network, id, least))
		if err == nil {
			return index, nil
		}
		failures = fmt.Errorf("%w; member %x: %w", failures, id, err)
	}
	return 0, failures
}

// checkReceived takes the result of writing receivedFile. It returns the file's last entry, or removes it.
func (s *Server) checkReceived(err error) (uint64, error) {
	path := s.file(receivedFile)
	var got *backend.Candidate
	if err == nil {
		got, err = new(backend.Backend).Examine(path, false)
	}
	if err != nil {
		_ = os.Remove(path) // or the next start does
		return 0, err
	}
	return got.Index, nil
}

func (s *Server) saveCopy(ctx context.Context, network *peer.Network, from, least uint64) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	patience := time.AfterFunc(3*s.config.Election, func() { cancel(errors.New("it does not respond")) })
	defer patience.Stop()
	request, _ := json.Marshal(copyRequest{s.ID(), least}) // it has only numbers
	response, err := network.Post(ctx, from, copyRoute, bytes.NewReader(request))
	if status.Code(err) == codes.Unimplemented {
		return errNoCopies
	}
	if err != nil {
		return err
	}
	defer func() { _ = response.Close() }()

	patience.Reset(installTimeout)
	var offer copyOffer
	decoder := json.NewDecoder(io.LimitReader(response, 1<<20))
	if err := decoder.Decode(&offer); err != nil {
		return err
	}
	if offer.Size <= 0 {
		return errors.New(offer.Error)
	}
	if err := s.reserveSpace(offer.Size); err != nil {
		return err
	}

	file, err := os.OpenFile(s.file(receivedFile), os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }() // it is synced, or not wanted
	in := io.MultiReader(decoder.Buffered(), response)
	for left := offer.Size; left > 0; left -= partBytes {
		patience.Reset(partTimeout)
		if _, err := io.CopyN(file, in, min(left, partBytes)); err != nil {
			return err
		}
		if err := file.Sync(); err != nil { // part by part, so that no sync of the log waits for long
			return err
		}
	}
	return nil
}
