package dd

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/size"
)

type records struct{ full, partial int64 }

func (r *records) add(n, block int) {
	if n == block {
		r.full++
	} else {
		r.partial++
	}
}

type transfer struct {
	*options
	call    *cli.Call
	in, out *os.File

	mu            sync.Mutex // is held to change the counts, and by reportOnSignals to read them
	read, written records
	copied        int64
	pending       []byte // less than an output block, when blocks are not written as read
	hole          bool   // the output ends in what was passed over
	start, shown  time.Time
	progress      bool
}

func (t *transfer) run() error {
	// Direct input and output need memory that begins at a page.
	buffer, err := unix.Mmap(-1, 0, int(t.inputBlock), unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANON)
	if err != nil {
		return cli.Cannot("allocate", fmt.Sprintf("a block of %d bytes", t.inputBlock), err)
	}
	defer unix.Munmap(buffer)
	if err := t.copyWholeBlocks(); err != nil {
		return err
	}
	total := t.copied
	for {
		left := t.count - t.read.full - t.read.partial
		block := buffer
		if t.countBytes {
			left = t.count - total
			block = buffer[:min(int64(len(buffer)), left)]
		}
		if left <= 0 {
			break
		}
		n, err := t.next(block)
		if n == 0 && err == io.EOF {
			break
		}
		if err != nil && err != io.EOF {
			err = cli.Cannot("read", t.input, err)
			if !t.has("noerror") {
				return errors.Join(err, t.flush())
			}
			t.call.Warn(err)
			if _, err := t.in.Seek(int64(len(block)-n), io.SeekCurrent); err != nil {
				return errors.Join(cli.Cannot("seek in", t.input, err), t.flush())
			}
		}
		total += int64(n)
		t.mu.Lock()
		t.read.add(n, len(buffer))
		t.mu.Unlock()
		if t.has("sync") && n < len(block) {
			clear(block[n:])
			n = len(block)
		}
		if err := t.write(t.convert(block[:n])); err != nil {
			return err
		}
		t.tell()
	}
	return t.flush()
}

// copyWholeBlocks starts a plain copy between regular files with many blocks in each read and write. It leaves the
// last blocks, and a read that fails, to the loop over single blocks.
func (t *transfer) copyWholeBlocks() error {
	const batch = 128 << 10
	size := t.inputBlock
	changesBlocks := func(conversion string) bool {
		return !slices.Contains([]string{"notrunc", "fsync", "fdatasync", "excl", "nocreat"}, conversion)
	}
	isPlain := size == t.outputBlock && t.inputFlags|t.outputFlags == 0 && !slices.ContainsFunc(t.conversions, changesBlocks)
	if !isPlain || size > batch/2 || !areSeparateRegularFiles(t.in, t.out) {
		return nil
	}
	blocks := t.count
	if t.countBytes {
		blocks /= size
	}
	buffer := make([]byte, batch/size*size)
	for blocks-t.read.full >= batch/size {
		n, err := t.in.Read(buffer)
		if n < len(buffer) || err != nil {
			_, err := t.in.Seek(int64(-n), io.SeekCurrent)
			return err
		}
		n, err = t.out.Write(buffer)
		t.mu.Lock()
		t.read.full += min(int64(n)/size+1, batch/size) // as if no block had been read after one that failed
		t.mu.Unlock()
		for piece := range slices.Chunk(buffer[:n], int(size)) {
			t.wrote(len(piece))
		}
		if err != nil {
			return cli.Cannot("write", t.output, err)
		}
		t.tell()
	}
	return nil
}

// areSeparateRegularFiles is false for the files of /proc and /sys, which have no blocks.
func areSeparateRegularFiles(in, out *os.File) bool {
	from, fromErr := in.Stat()
	to, toErr := out.Stat()
	if fromErr != nil || toErr != nil || os.SameFile(from, to) {
		return false
	}
	return from.Mode().IsRegular() && to.Mode().IsRegular() && from.Sys().(*syscall.Stat_t).Blocks > 0
}

func (t *transfer) next(block []byte) (int, error) {
	if !t.fullBlocks {
		return t.in.Read(block)
	}
	n, err := io.ReadFull(t.in, block)
	if err == io.ErrUnexpectedEOF {
		err = io.EOF
	}
	return n, err
}

func (t *transfer) convert(data []byte) []byte {
	switch {
	case t.has("lcase"):
		copy(data, bytes.ToLower(data))
	case t.has("ucase"):
		copy(data, bytes.ToUpper(data))
	}
	if t.has("swab") {
		for i := 0; i+1 < len(data); i += 2 {
			data[i], data[i+1] = data[i+1], data[i]
		}
	}
	return data
}

// write gathers output blocks, unless blocks are written as they are read.
func (t *transfer) write(data []byte) error {
	if t.asRead || len(t.pending) == 0 && int64(len(data)) == t.outputBlock {
		return t.block(data)
	}
	t.pending = append(t.pending, data...)
	for int64(len(t.pending)) >= t.outputBlock {
		if err := t.block(t.pending[:t.outputBlock]); err != nil {
			return err
		}
		t.pending = t.pending[t.outputBlock:]
	}
	return nil
}

func (t *transfer) flush() error {
	if len(t.pending) == 0 {
		return nil
	}
	data := t.pending
	t.pending = nil
	return t.block(data)
}

func (t *transfer) block(data []byte) error {
	t.hole = false
	if t.has("sparse") && len(bytes.Trim(data, "\x00")) == 0 {
		if _, err := t.out.Seek(int64(len(data)), io.SeekCurrent); err == nil {
			t.hole = true
			t.wrote(len(data))
			return nil
		}
	}
	n, err := t.out.Write(data)
	if errors.Is(err, unix.EINVAL) && t.outputFlags&unix.O_DIRECT != 0 {
		// The last piece need not be as long as direct output wants it.
		if _, err := unix.FcntlInt(t.out.Fd(), unix.F_SETFL, t.outputFlags&^unix.O_DIRECT); err != nil {
			return cli.Cannot("write", t.output, err)
		}
		n, err = t.out.Write(data)
	}
	if n > 0 {
		t.wrote(n)
	}
	if err != nil {
		return cli.Cannot("write", t.output, err)
	}
	return nil
}

func (t *transfer) wrote(n int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.written.add(n, int(t.outputBlock))
	t.copied += int64(n)
}

// finish makes sure that all is where it belongs before dd says so.
func (t *transfer) finish() error {
	if t.hole {
		if at, err := t.out.Seek(0, io.SeekCurrent); err == nil {
			if info, err := t.out.Stat(); err == nil && info.Mode().IsRegular() && info.Size() < at {
				if err := t.out.Truncate(at); err != nil {
					return cli.Cannot("truncate", t.output, err)
				}
			}
		}
	}
	var err error
	switch {
	case t.has("fsync"):
		err = t.out.Sync()
	case t.has("fdatasync"):
		err = unix.Fdatasync(int(t.out.Fd()))
	}
	if err != nil {
		return cli.Cannot("sync", t.output, err)
	}
	if err := t.out.Close(); err != nil {
		return cli.Cannot("write", t.output, err)
	}
	return nil
}

// tell shows the progress once a second.
func (t *transfer) tell() {
	if t.progress && time.Since(t.shown) >= time.Second {
		t.shown = time.Now()
		fmt.Fprint(t.call.Err, "\r")
		t.report(t.call.Err, "  ")
	}
}

// reportOnSignals reports on SIGUSR1, and before SIGINT ends the process, even while a read or a write blocks.
func (t *transfer) reportOnSignals() (stop func()) {
	signals := make(chan os.Signal, 2)
	signal.Notify(signals, unix.SIGUSR1)
	if !signal.Ignored(unix.SIGINT) {
		signal.Notify(signals, unix.SIGINT)
	}
	var reporter sync.WaitGroup
	reporter.Go(func() {
		for received := range signals {
			t.mu.Lock()
			t.report(t.call.Err, "\n")
			if received == unix.SIGINT {
				signal.Reset(unix.SIGINT)
				_ = unix.Kill(os.Getpid(), unix.SIGINT) // a process may always signal itself
			}
			t.mu.Unlock()
		}
	})
	return func() {
		signal.Stop(signals)
		close(signals)
		reporter.Wait()
	}
}

func (t *transfer) speed() string {
	seconds := time.Since(t.start).Seconds()
	amount := ""
	if t.copied >= 1000 {
		amount = fmt.Sprintf(" (%sB, %siB)", size.HumanSI(uint64(t.copied)), size.Human(uint64(t.copied)))
	}
	return fmt.Sprintf("%d bytes%s copied, %.6g s, %sB/s", t.copied, amount, seconds, size.HumanSI(uint64(float64(t.copied)/max(seconds, 1e-9))))
}
