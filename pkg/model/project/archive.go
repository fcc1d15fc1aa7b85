package project

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"iter"
	"math/rand/v2"
	"slices"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// An Archive has the contents of files that are too large for the store. It travels as a built image does. While
// a Service has one, each of its Files has a SHA-256 in the place of its content.
type Archive struct {
	Blob        // the contents one after the other, compressed with gzip in any number of members
	Sizes []int `json:"sizes"` // in the order of the Files
}

// Sums returns the service's files, each with the SHA-256 of its content in the place of that.
func (s Service) Sums() []File {
	if s.Archive != nil {
		return s.Files
	}
	return lists.Map(s.Files, func(f File) File { return File{Path: f.Path, Mode: f.Mode, Data: f.Sum()} })
}

// Archived moves the contents of the files to a blob. Its digest is public, so the salt keeps readers from testing guesses.
func (s Service) Archived(salt string) (Service, []byte) {
	var archive Archive
	var contents [][]byte
	for _, f := range s.Files {
		contents = append(contents, f.Data)
		archive.Sizes = append(archive.Sizes, len(f.Data))
	}
	var blob bytes.Buffer
	w := gzip.NewWriter(&blob)
	w.Comment = salt
	_ = w.Close() // a Buffer does not fail
	for member := range members(bytes.Join(contents, nil)) {
		w.Reset(&blob)
		_, _ = w.Write(member)
		_ = w.Close()
	}
	archive.Blob = Blob{Digest: fmt.Sprintf("%x", sha256.Sum256(blob.Bytes())), Size: int64(blob.Len())}
	s.Files = s.Sums()
	s.Archive = &archive
	return s, blob.Bytes()
}

// MemberHeader begins each gzip member of an Archive's blob that has contents (RFC 1952, section 2.3).
const MemberHeader = "\x1f\x8b\x08\x00\x00\x00\x00\x00\x00\xff"

// members cuts contents where a hash of the last 64 bytes says so, about every 40 KiB. An edit therefore changes only the
// members around it, even if it moves all that follows, and an upload can leave out the others.
func members(contents []byte) iter.Seq[[]byte] {
	const shortest, longest, zeroBits = 8 << 10, 96 << 10, 15
	var gear [256]uint64
	random := rand.NewPCG(1, 1)
	for i := range gear {
		gear[i] = random.Uint64()
	}
	return func(yield func([]byte) bool) {
		for rest := contents; len(rest) > 0; {
			length, hash := min(shortest, len(rest)), uint64(0)
			for _, b := range rest[length:min(longest, len(rest))] {
				length++
				hash = hash<<1 + gear[b]
				if hash>>(64-zeroBits) == 0 {
					break
				}
			}
			if !yield(rest[:length]) {
				return
			}
			rest = rest[length:]
		}
	}
}

// Extract returns the contents that the blob of an Archive has.
func Extract(blob io.Reader) ([]byte, error) {
	r, err := gzip.NewReader(blob)
	if err != nil {
		return nil, err
	}
	return io.ReadAll(io.LimitReader(r, MaxFileBytes))
}

// WithContents undoes Archived, and verifies each file.
func (s Service) WithContents(contents []byte) (Service, error) {
	errDamaged := errors.New("the archive of the service's files is damaged")
	if len(s.Archive.Sizes) != len(s.Files) {
		return Service{}, errDamaged
	}
	s.Files = slices.Clone(s.Files)
	for i, size := range s.Archive.Sizes {
		if size < 0 || size > len(contents) {
			return Service{}, errDamaged
		}
		if sum := sha256.Sum256(contents[:size]); !bytes.Equal(sum[:], s.Files[i].Data) {
			return Service{}, errDamaged
		}
		s.Files[i].sum = s.Files[i].Data
		s.Files[i].Data, contents = contents[:size:size], contents[size:]
	}
	s.Archive = nil
	return s, nil
}

// filesDigest tells sets of files apart, whether a service has their contents or an Archive.
func (s Service) filesDigest() string {
	sum := sha256.New()
	for _, f := range s.Sums() {
		_, _ = fmt.Fprintf(sum, "%q %o %x\n", f.Path, uint32(f.Mode), f.Data) // a hash does not fail
	}
	return fmt.Sprintf("%x", sum.Sum(nil))
}

// WithoutFiles returns the service with only a digest of its files, for a snapshot that has no space for them.
// The digest takes the form of an Archive that no replica has, so no node ever runs the service without its files.
func (s Service) WithoutFiles() Service {
	if len(s.Files) == 0 {
		return s
	}
	s.Archive = &Archive{Blob: Blob{Digest: s.filesDigest()}}
	s.Files = nil
	return s
}

// LacksFiles reports whether the service is a result of WithoutFiles.
func (s Service) LacksFiles() bool { return s.Archive != nil && len(s.Files) == 0 }

// WithFilesFrom undoes WithoutFiles if one of the other services has the same files.
func (s Service) WithFilesFrom(others []Service) Service {
	if !s.LacksFiles() {
		return s
	}
	for _, other := range others {
		if len(other.Files) > 0 && other.filesDigest() == s.Archive.Digest {
			s.Files, s.Archive = other.Files, other.Archive
			break
		}
	}
	return s
}
