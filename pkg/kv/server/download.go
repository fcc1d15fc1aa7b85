package server

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strconv"
	"time"

	"github.com/klauspost/compress/zstd"
	"go.etcd.io/raft/v3/raftpb"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/corebox-os/corebox/pkg/kv/internal/peer"
)

// A download is the receiver's side of a transfer; see upload.go. Server.taking protects it.
type download struct {
	transfer
	file        *os.File
	size        int64
	began, last time.Time // last is when the newest part came
}

var (
	errBusy            = status.Error(codes.Unavailable, "another snapshot transfer is in progress")
	errUnknownTransfer = status.Error(codes.Aborted, "the member has restarted, or has started another snapshot transfer")
)

func parseTransfer(r *http.Request) (t transfer, offset int64, err error) {
	var numbers [3]uint64
	for i, name := range []string{"term", "id", "offset"} {
		numbers[i], err = strconv.ParseUint(r.URL.Query().Get(name), 10, 64)
		if err != nil {
			return t, 0, status.Errorf(codes.InvalidArgument, "invalid %s of a snapshot transfer", name)
		}
	}
	total, _ := strconv.ParseInt(r.URL.Query().Get("total"), 10, 64) // 0 when absent
	return transfer{term: numbers[0], id: numbers[1], total: total}, int64(numbers[2]), nil
}

func (s *Server) takePart(w http.ResponseWriter, r *http.Request) {
	t, offset, err := parseTransfer(r)
	if err != nil {
		peer.Refuse(w, err)
		return
	}
	unpacking := s.unpacker.Swap(nil)
	if unpacking == nil {
		unpacking = &unpacker{}
	}
	defer s.unpacker.Store(unpacking)
	part, err := unpacking.readPart(w, r)
	if err == nil {
		err = s.savePart(t, offset, part)
	}
	if err != nil {
		s.config.Log.WithError(err).Warn("cannot receive a part of a snapshot")
		peer.Refuse(w, err)
	}
}

// An unpacker is reused from part to part, which would otherwise each leave megabytes of garbage.
type unpacker struct {
	decoder *zstd.Decoder // starts no goroutine, so it need not be closed
	body    bytes.Buffer
	part    []byte
}

// readPart fails without a gRPC status, so the sender repeats the part.
func (u *unpacker) readPart(w http.ResponseWriter, r *http.Request) (_ []byte, err error) {
	_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(partTimeout)) // TCP keepalives remain
	u.body.Reset()
	if _, err := u.body.ReadFrom(http.MaxBytesReader(w, r.Body, 2*partBytes)); err != nil {
		return nil, err
	}
	if u.decoder == nil {
		u.decoder, err = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(4*partBytes))
		if err != nil {
			return nil, err
		}
	}
	u.part, err = u.decoder.DecodeAll(u.body.Bytes(), u.part[:0])
	return u.part, err
}

func (s *Server) savePart(t transfer, offset int64, part []byte) error {
	if !s.taking.TryLock() {
		if offset > 0 { // perhaps an earlier attempt at this part is still being written
			return errors.New("the member is busy")
		}
		return errBusy
	}
	defer s.taking.Unlock()
	if offset == 0 && !s.download.continues(t, 0) {
		if err := s.startDownload(t); err != nil {
			return err
		}
	}
	d := s.download
	if !d.continues(t, offset) {
		return errUnknownTransfer
	}
	if err := s.writePart(d, offset, part); err != nil {
		s.dropDownload()
		return status.Errorf(codes.ResourceExhausted, "cannot save a snapshot: %v", err)
	}
	_ = unix.SyncFileRange(int(d.file.Fd()), offset, int64(len(part)), unix.SYNC_FILE_RANGE_WRITE) // only so that the last sync is short
	d.size, d.last = max(d.size, offset+int64(len(part))), time.Now()
	return nil
}

// writePart deletes a damaged file that was kept, if the rest of the snapshot fits only without it.
func (s *Server) writePart(d *download, offset int64, part []byte) error {
	_, err := d.file.WriteAt(part, offset)
	if !isNoSpace(err) || d.total-allocated(d.file.Name()) > allocated(s.keptFile()) {
		return err
	}
	if err := s.dropKept(); err != nil {
		return err
	}
	_, err = d.file.WriteAt(part, offset)
	return err
}

func (d *download) continues(t transfer, offset int64) bool {
	return d != nil && d.transfer == t && offset >= 0 && offset <= d.size
}

// startDownload takes the place of a transfer whose sender has given up or is gone.
func (s *Server) startDownload(t transfer) error {
	fromDeposedLeader := t.term < s.raftTerm.Load() || s.download != nil && t.term < s.download.term
	if fromDeposedLeader {
		return status.Error(codes.Aborted, "a later term has begun")
	}
	s.dropDownload()
	if err := s.call(s.ctx, func() { s.level = false }); err != nil {
		return err
	}
	file, err := os.OpenFile(s.file(receivedFile), os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return status.Errorf(codes.ResourceExhausted, "cannot save a snapshot: %v", err)
	}
	s.download = &download{transfer: t, file: file, began: time.Now(), last: time.Now()}
	s.measures.Installing.Add(1)
	return nil
}

func (s *Server) dropDownload() {
	if s.download == nil {
		return
	}
	_ = s.download.file.Close()           // it was synced, or is not wanted
	_ = os.Remove(s.download.file.Name()) // unless it has been installed
	s.download = nil
	s.unpacker.Store(nil)
	s.measures.Installing.Add(-1)
}

// dropAbandonedDownload frees the space of a transfer that nobody resumes or replaces.
func (s *Server) dropAbandonedDownload(context.Context) error {
	if !s.taking.TryLock() {
		return nil
	}
	defer s.taking.Unlock()
	if s.download != nil && time.Since(s.download.last) > 2*partTimeout+resumeWithin*s.config.Election {
		s.dropDownload()
	}
	return nil
}

func (s *Server) installDownload(w http.ResponseWriter, r *http.Request) {
	t, size, err := parseTransfer(r)
	if err != nil {
		peer.Refuse(w, err)
		return
	}
	m, err := peer.ReadMessage(bufio.NewReader(http.MaxBytesReader(w, r.Body, 1<<20)))
	if err != nil {
		peer.Refuse(w, err)
		return
	}
	_ = http.NewResponseController(w).Flush() // loading may take longer than the sender waits for headers
	var result installResult
	if err := s.finishDownload(t, size, m); err != nil {
		s.config.Log.WithError(err).Warn("cannot install a snapshot from the leader")
		result.Error = err.Error()
	}
	_ = json.NewEncoder(w).Encode(result) // the sender reports a lost response
}

func (s *Server) finishDownload(t transfer, size int64, m *raftpb.Message) error {
	s.taking.Lock()
	defer s.taking.Unlock()
	d := s.download
	if !d.continues(t, size) || d.size != size {
		return errUnknownTransfer
	}
	defer s.dropDownload()
	if m.GetType() != raftpb.MsgSnap || m.GetTo() != s.me.Member {
		return errors.New("this is not a snapshot for this member")
	}
	if err := d.file.Sync(); err != nil {
		return fmt.Errorf("cannot save a snapshot: %w", err)
	}
	s.measures.SnapshotSave.Since(d.began)
	s.unpacker.Store(nil)
	return s.offer(s.ctx, m, d.file.Name())
}
