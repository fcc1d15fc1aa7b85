package payload

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/corebox-os/corebox/pkg/update/payload/internal/delta"
)

// Create writes the payload that yields the slot directory toDir: a delta from fromDir,
// or a full payload if fromDir is empty. It holds both images in memory. One build of
// corebox always creates the same bytes from the same input.
func Create(ctx context.Context, w io.Writer, fromDir, toDir string) (Info, error) {
	return create(ctx, w, fromDir, toDir, delta.MaxLiterals)
}

// CreateSmall writes a full payload as Create does, but has the reference zstd program compress it.
// That takes minutes for an image, and the bytes depend on the program's version.
func CreateSmall(ctx context.Context, w io.Writer, toDir, zstd string) (Info, error) {
	to, err := Describe(toDir)
	if err != nil {
		return Info{}, err
	}
	dst, err := load(toDir, to.parts())
	if err != nil {
		return Info{}, err
	}
	patches, err := delta.EncodeFull(ctx, zstd, dst, delta.MaxLiterals)
	if err != nil {
		return Info{}, fmt.Errorf("cannot create the payload: %w", err)
	}
	return writeChunks(w, Image{}, to, patches)
}

func create(ctx context.Context, w io.Writer, fromDir, toDir string, literals int) (Info, error) {
	to, err := Describe(toDir)
	if err != nil {
		return Info{}, err
	}
	dst, err := load(toDir, to.parts())
	if err != nil {
		return Info{}, err
	}
	var from Image
	var src []byte
	if fromDir != "" {
		from, err = Describe(fromDir)
		if err != nil {
			return Info{}, err
		}
		src, err = load(fromDir, []part{{rootFile, from.Root.Size}, {ukiFile, from.UKI.Size}})
		if err != nil {
			return Info{}, err
		}
		src = src[:from.Root.Size+from.UKI.Size]
	}
	patches, err := delta.Encode(ctx, src, dst, literals)
	if err != nil {
		return Info{}, fmt.Errorf("cannot create the payload: %w", err)
	}
	return writeChunks(w, from, to, patches)
}

// load joins parts of a slot directory.
func load(dir string, parts []part) ([]byte, error) {
	data := make([]byte, totalSize(parts))
	rest := data
	for _, p := range parts {
		f, err := os.Open(filepath.Join(dir, p.name))
		if err != nil {
			return nil, err
		}
		_, err = io.ReadFull(f, rest[:p.size])
		closeReader(f)
		if err != nil {
			return nil, fmt.Errorf("cannot read %s: %w", f.Name(), err)
		}
		rest = rest[p.padded():]
	}
	return data, nil
}

// writeChunks chains patches by their hashes, from the last to the first, and writes them.
func writeChunks(w io.Writer, from, to Image, patches [][]byte) (Info, error) {
	h := header{Magic: [4]byte([]byte(magic)), OldRoot: uint32(from.Root.Size), OldUKI: uint32(from.UKI.Size), Target: to.digest()}
	chunks := make([][]byte, len(patches))
	for i, patch := range slices.Backward(patches) {
		h.PatchSize = uint32(len(patch))
		head, err := binary.Append(nil, binary.LittleEndian, h)
		if err != nil {
			return Info{}, err
		}
		chunks[i] = append(head, patch...)
		h.Next = sha256.Sum256(chunks[i])
	}
	info, sum := Info{Head: hex.EncodeToString(h.Next[:])}, sha256.New()
	for _, chunk := range chunks {
		if _, err := io.MultiWriter(w, sum).Write(chunk); err != nil {
			return Info{}, fmt.Errorf("cannot write the payload: %w", err)
		}
		info.Size += int64(len(chunk))
	}
	info.SHA256 = hex.EncodeToString(sum.Sum(nil))
	return info, nil
}
