package qcow2

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"runtime"
	"strconv"

	"golang.org/x/sync/errgroup"
)

// Compress returns the frames of a raw disk of size bytes, for Write. It runs the program zstd at a level from 1 to 19.
func Compress(raw io.ReaderAt, size int64, level int) ([][]byte, error) {
	frames := make([][]byte, divideUp(uint64(size), ClusterSize))
	zeros := make([]byte, ClusterSize)
	var group errgroup.Group
	group.SetLimit(runtime.GOMAXPROCS(0))
	for i := range frames {
		group.Go(func() error {
			cluster := make([]byte, ClusterSize)
			_, err := raw.ReadAt(cluster, int64(i)*ClusterSize)
			if err != nil && !errors.Is(err, io.EOF) {
				return err
			}
			if bytes.Equal(cluster, zeros) {
				return nil
			}
			command := exec.Command("zstd", "-"+strconv.Itoa(level), "--single-thread", "--no-check", "--quiet", "--stdout", "--stream-size="+strconv.Itoa(ClusterSize))
			command.Stdin = bytes.NewReader(cluster)
			frames[i], err = command.Output()
			if err != nil {
				return fmt.Errorf("cannot run zstd: %w", err)
			}
			return nil
		})
	}
	return frames, group.Wait()
}
