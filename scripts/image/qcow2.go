package main

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"strconv"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/scripts/image/internal/qcow2"
)

// writeQcow2 compresses corebox.raw at the level in $ZSTD_CLEVEL, which scripts/release/images raises.
func (b *builder) writeQcow2(target string) error {
	level, err := strconv.Atoi(cmp.Or(os.Getenv("ZSTD_CLEVEL"), "3"))
	if err != nil || level < 1 {
		return fmt.Errorf("invalid ZSTD_CLEVEL %q: use 1 to 22", os.Getenv("ZSTD_CLEVEL"))
	}
	raw, err := section(b.raw())
	if err != nil {
		return err
	}
	frames, err := qcow2.Compress(raw, raw.Size(), min(level, 19)) // higher ones only widen the window
	if err != nil {
		return err
	}
	var image bytes.Buffer
	if err := qcow2.Write(&image, virtualSize, frames); err != nil {
		return err
	}
	return atomicfile.Write(target, image.Bytes(), 0o644)
}
