package tufclient

import (
	"context"
	"fmt"
	"io"

	"github.com/corebox-os/corebox/pkg/update/manifest"
)

// Open streams a payload from offset to its signed size. When a mirror fails, the stream
// continues from the next; it fails once each mirror has. The bytes are NOT verified.
func (c *Client) Open(ctx context.Context, p manifest.Payload, offset int64) (io.ReadCloser, error) {
	if offset < 0 || offset > p.Info.Size {
		return nil, fmt.Errorf("cannot download %s from byte %d: it has %d bytes", p.Path, offset, p.Info.Size)
	}
	return c.open(&download{ctx: ctx, name: p.Path, file: TargetFile(p.Path, p.Info.SHA256), size: p.Info.Size, offset: offset})
}

// OpenFile is Open for one of a release's files.
func (c *Client) OpenFile(ctx context.Context, f manifest.File) (io.ReadCloser, error) {
	return c.open(&download{ctx: ctx, name: f.Name, file: f.Path(), size: f.Size})
}

// IsBundle reports whether the client reads a bundle, whose only files are extensions.
func (c *Client) IsBundle() bool { return c.bundle != nil }

func (c *Client) open(d *download) (io.ReadCloser, error) {
	d.client, d.first = c, c.preferred.Load()
	if d.offset < d.size {
		if err := d.connect(); err != nil {
			return nil, err
		}
	}
	return d, nil
}

type download struct {
	ctx          context.Context
	client       *Client
	name, file   string // for messages, and in the repository
	size, offset int64
	first, tried uint32 // mirrors
	source       source
	body         io.ReadCloser // nil after a failure
	failures     error
}

func (d *download) connect() error {
	for count := uint32(len(d.client.sources)); d.tried < count; {
		if err := d.ctx.Err(); err != nil {
			return err
		}
		i := (d.first + d.tried) % count
		d.tried++
		d.source = d.client.sources[i]
		body, err := d.source.payload(d.ctx, d.file, d.offset, d.size)
		if err == nil {
			d.body = body
			d.client.preferred.Store(i)
			return nil
		}
		d.failures = addFailure(d.failures, d.source, err)
	}
	return fmt.Errorf("cannot download %s from %w", d.name, d.failures)
}

func (d *download) Read(p []byte) (int, error) {
	for size := d.size; d.offset < size; {
		if err := d.ctx.Err(); err != nil {
			return 0, err
		}
		if d.body == nil {
			if err := d.connect(); err != nil {
				return 0, err
			}
		}
		n, err := d.body.Read(p[:min(int64(len(p)), size-d.offset)])
		d.offset += int64(n)
		if err != nil && d.offset < size {
			if err == io.EOF {
				err = io.ErrUnexpectedEOF
			}
			d.failures = addFailure(d.failures, d.source, fmt.Errorf("interrupted at byte %d of %d: %w", d.offset, size, err))
			_ = d.body.Close()
			d.body = nil
		}
		if n > 0 || err == nil {
			return n, nil
		}
	}
	return 0, io.EOF
}

func (d *download) Close() error {
	if d.body == nil {
		return nil
	}
	return d.body.Close()
}

func checkSize(got, want int64) error {
	if got != want {
		return fmt.Errorf("the file has %d bytes instead of %d: it is truncated or corrupt", got, want)
	}
	return nil
}
