package diff

import (
	"bytes"
	"io"
	"os"
	"time"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/plainfile"
)

const blockSize = 64 << 10

// A file is one side of a comparison.
type file struct {
	name  string
	time  time.Time
	size  int64 // only a hint
	in    io.ReadCloser
	text  []byte // the block that was read last; after readRest, all from that block on
	ended bool   // nothing follows text
}

// open reads the first block of a file into buffer, which has blockSize bytes.
func (r *run) open(name string, buffer []byte) (*file, error) {
	f := &file{name: name, time: time.Now(), in: io.NopCloser(r.call.In), text: buffer}
	if name != "-" {
		info, err := os.Stat(name)
		if os.IsNotExist(err) && r.absent {
			return &file{name: name, time: time.Unix(0, 0), in: io.NopCloser(nil), ended: true}, nil
		}
		if err != nil {
			return nil, f.cannotRead(err)
		}
		f.time, f.size = info.ModTime(), info.Size()
		f.in, err = plainfile.Open(name)
		if err != nil {
			return nil, f.cannotRead(err)
		}
	}
	if err := f.readBlock(); err != nil {
		f.close()
		return nil, err
	}
	return f, nil
}

func (f *file) close() { _ = f.in.Close() } // it was only read

func (f *file) cannotRead(err error) error {
	if f.name == "-" {
		return cli.Cannot("read", "standard input", err)
	}
	return cli.Cannot("read", f.name, err)
}

func (f *file) readBlock() error {
	n, err := io.ReadFull(f.in, f.text)
	f.text = f.text[:n]
	f.ended = err == io.EOF || err == io.ErrUnexpectedEOF
	if err != nil && !f.ended {
		return f.cannotRead(err)
	}
	return nil
}

func (f *file) readRest() error {
	if f.ended {
		return nil
	}
	all := bytes.NewBuffer(make([]byte, 0, f.size+bytes.MinRead))
	all.Write(f.text)
	if _, err := all.ReadFrom(f.in); err != nil {
		return f.cannotRead(err)
	}
	f.text, f.ended = all.Bytes(), true
	return nil
}

// haveSameBytes reads both files up to the first block that differs.
func haveSameBytes(a, b *file) (bool, error) {
	for bytes.Equal(a.text, b.text) {
		if a.ended {
			return true, nil
		}
		if err := a.readBlock(); err != nil {
			return false, err
		}
		if err := b.readBlock(); err != nil {
			return false, err
		}
	}
	return false, nil
}
