package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/klauspost/compress/zstd"
	"go.etcd.io/raft/v3/raftpb"
	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// serveWAL creates a WAL file and holds a lease on it. When the suite opens the file, the kernel
// makes it wait until the file has been filled from the backups. The channel yields how that went.
func serveWAL(ctx context.Context, backups, dir string) (<-chan error, error) {
	file, err := os.Create(filepath.Join(dir, "0000000000000000-0000000000000000.wal"))
	if err != nil {
		return nil, err
	}
	if _, err := unix.FcntlInt(file.Fd(), unix.F_SETLEASE, unix.F_WRLCK); err != nil {
		return nil, errors.Join(fmt.Errorf("cannot take a lease on the WAL: %w", err), file.Close())
	}
	result := make(chan error, 1)
	go func() {
		err := fillWhenOpened(ctx, file, backups)
		result <- errors.Join(err, file.Close())
	}()
	return result, nil
}

func fillWhenOpened(ctx context.Context, file *os.File, backups string) error {
	for lease := unix.F_WRLCK; lease == unix.F_WRLCK; time.Sleep(50 * time.Millisecond) {
		var err error
		lease, err = unix.FcntlInt(file.Fd(), unix.F_GETLEASE, 0)
		if err != nil || ctx.Err() != nil {
			return err
		}
	}
	time.Sleep(2 * time.Second) // twenty log intervals: the traffic has ended
	entries, err := readBackups(backups)
	if err != nil {
		return err
	}
	wal, err := encodeWAL(entries)
	if err == nil {
		_, err = file.Write(wal)
	}
	return err
}

var errGap = errors.New("the backups lack the entries")

// readBackups returns the whole log, with membership entries for those before the first backup.
// It reads the format as docs/adr/0043-kv-backups.md describes it.
func readBackups(dir string) ([]*raftpb.Entry, error) {
	paths, err := filepath.Glob(filepath.Join(dir, "*", "log-*"))
	if err != nil {
		return nil, err
	}
	var entries []*raftpb.Entry
	for _, path := range paths {
		var first uint64
		if _, err := fmt.Sscanf(strings.TrimPrefix(filepath.Base(path), "log-"), "%d", &first); err != nil {
			return nil, err
		}
		payload, err := readPayload(path)
		if err != nil {
			return nil, err
		}
		for index := first; len(payload) > 0; index++ {
			e := &raftpb.Entry{Index: new(index)}
			var revision uint64
			revision, payload = takeEntry(payload, e)
			for revision == 1 && uint64(len(entries))+1 < index { // nothing has been written yet
				entries = append(entries, &raftpb.Entry{Index: new(uint64(len(entries)) + 1), Type: raftpb.EntryConfChange.Enum()})
			}
			if uint64(len(entries))+1 < index {
				return nil, fmt.Errorf("%w before %d", errGap, index)
			}
			if uint64(len(entries))+1 == index {
				entries = append(entries, e)
			}
		}
	}
	return entries, nil
}

func readPayload(path string) ([]byte, error) {
	compressed, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	plain, err := zstd.DecodeTo(nil, compressed)
	_, payload, _ := bytes.Cut(plain, []byte("\n"))
	return payload, err
}

func takeEntry(payload []byte, e *raftpb.Entry) (revision uint64, rest []byte) {
	var term, nanoseconds, size uint64
	for _, field := range []*uint64{&term, &nanoseconds, &revision, &size} {
		var n int
		*field, n = binary.Uvarint(payload)
		payload = payload[n:]
	}
	e.Term, e.Data = &term, payload[:size]
	return revision, payload[size:]
}

// encodeWAL writes records as package etcdwal reads them.
func encodeWAL(entries []*raftpb.Entry) ([]byte, error) {
	const entryRecord = 2
	var wal []byte
	var sum uint32
	for _, e := range entries {
		data, err := proto.Marshal(e)
		if err != nil {
			return nil, err
		}
		sum = crc32.Update(sum, crc32.MakeTable(crc32.Castagnoli), data)
		record := protowire.AppendVarint(protowire.AppendTag(nil, 1, protowire.VarintType), entryRecord)
		record = protowire.AppendVarint(protowire.AppendTag(record, 2, protowire.VarintType), uint64(sum))
		record = protowire.AppendBytes(protowire.AppendTag(record, 3, protowire.BytesType), data)
		wal = append(binary.LittleEndian.AppendUint64(wal, uint64(len(record))), record...)
	}
	return wal, nil
}
