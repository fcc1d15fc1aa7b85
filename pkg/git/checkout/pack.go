package checkout

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/go-git/go-git/v5/plumbing/format/packfile"
	"github.com/go-git/go-git/v5/storage/memory"
)

// The limits of a pack's objects, and also of a commit's files.
const (
	maxBytes = 64 << 20
	maxFiles = 20_000
)

var (
	errUnpacked = errors.New("its files have more than 64 MiB")
	errTooMany  = errors.New("it has more than 20,000 files and directories")
)

func unpack(pack []byte) (*memory.Storage, error) {
	if err := checkSize(pack); err != nil {
		return nil, err
	}
	objects := memory.NewStorage()
	parser, err := packfile.NewParserWithStorage(packfile.NewScanner(bytes.NewReader(pack)), objects)
	if err != nil {
		return nil, damaged(err)
	}
	if _, err := parser.Parse(); err != nil {
		return nil, damaged(err)
	}
	return objects, nil
}

func damaged(err error) error { return fmt.Errorf("the server has sent a damaged pack: %w", err) }

// checkSize comes BEFORE go-git's parser, which has no limits. The scanner holds each object to the size that it declares.
func checkSize(pack []byte) error {
	scanner := packfile.NewScanner(bytes.NewReader(pack))
	_, count, err := scanner.Header()
	if err != nil {
		return damaged(err)
	}
	if count > maxFiles {
		return errTooMany
	}
	left := uint64(maxBytes)
	var content bytes.Buffer
	for range count {
		header, err := scanner.NextObjectHeader()
		if err != nil {
			return damaged(err)
		}
		size := uint64(header.Length)
		if size <= left && header.Type.IsDelta() {
			content.Reset()
			if _, _, err := scanner.NextObject(&content); err != nil {
				return damaged(err)
			}
			size = max(size, resultSize(content.Bytes()))
		}
		if size > left {
			return errUnpacked
		}
		left -= size
	}
	return nil
}

// resultSize reads a delta's header, which has the sizes of its base and of its result. See gitformat-pack(5).
func resultSize(delta []byte) uint64 {
	header := bytes.NewReader(delta)
	_, noBase := binary.ReadUvarint(header)
	size, noResult := binary.ReadUvarint(header)
	if noBase != nil || noResult != nil {
		return maxBytes + 1
	}
	return size
}
