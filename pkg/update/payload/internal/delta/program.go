package delta

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os/exec"
	"runtime"
	"slices"
	"strconv"

	"golang.org/x/sync/errgroup"
)

// EncodeFull returns the patches that yield dst without a source, as Encode does. It compresses
// them with program, which is the reference zstd. That is slow, and saves a seventh of an image.
func EncodeFull(ctx context.Context, program string, dst []byte, literals int) ([][]byte, error) {
	pieces := slices.Collect(slices.Chunk(dst, literals))
	patches := make([][]byte, len(pieces))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(runtime.GOMAXPROCS(0))
	for i, piece := range pieces {
		group.Go(func() (err error) {
			patches[i], err = compress(ctx, program, piece)
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return nil, fmt.Errorf("cannot compress with %s: %w", program, err)
	}
	return patches, nil
}

// compress returns a patch that a node's decoder has been seen to accept.
func compress(ctx context.Context, program string, piece []byte) ([]byte, error) {
	// With the size known, the frame's window is no larger than the piece.
	command := exec.CommandContext(ctx, program, "-19", "--single-thread", "--no-check", "--quiet", "--stdout", "--stream-size="+strconv.Itoa(len(piece)))
	command.Stdin = bytes.NewReader(piece)
	var complaint bytes.Buffer
	command.Stderr = &complaint
	frame, err := command.Output()
	if err != nil {
		return nil, fmt.Errorf("%w: %s", err, bytes.TrimSpace(complaint.Bytes()))
	}
	patch := append(binary.LittleEndian.AppendUint32(nil, uint32(len(frame))), frame...)
	decoder, err := NewDecoder()
	if err != nil {
		return nil, err
	}
	defer decoder.Close()
	var decoded bytes.Buffer
	if err := decoder.Decode(&decoded, nil, patch); err != nil {
		return nil, err
	}
	if len(patch) > MaxPatch || !bytes.Equal(decoded.Bytes(), piece) {
		return nil, errors.New("its output is too large, or does not decompress to its input")
	}
	return patch, nil
}
