//go:build !client

package registry

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/remote/transport"
	"github.com/klauspost/readahead"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/box/image"
	"github.com/corebox-os/corebox/pkg/box/image/blob"
)

// A fetch is the transfer of one layer.
type fetch struct {
	client     *http.Client
	store      *image.Store
	repository name.Repository
	layer      v1.Descriptor
	diff       v1.Hash // of the layer without compression
	report     func(Progress)
	attempts   int
}

func (f fetch) run(ctx context.Context) error {
	for try, wait := 1, firstWait; ; try, wait = try+1, min(wait*2, time.Minute) {
		err := f.once(ctx)
		if err == os.ErrExist { // Resume's own, not that of a file in the layer
			f.report(Progress{ID: short(f.layer.Digest), Status: "Already exists"})
			return nil
		}
		if err == nil {
			f.report(Progress{ID: short(f.layer.Digest), Status: "Pull complete"})
			return nil
		}
		if try >= f.attempts || !again(err) {
			return fmt.Errorf("cannot fetch the layer %s: %w", f.layer.Digest, err)
		}
		f.report(Progress{ID: short(f.layer.Digest), Status: fmt.Sprintf("Retrying in %v", wait)})
		if !clock.Sleep(ctx, wait) {
			return ctx.Err()
		}
	}
}

// again says whether a new try may go better: what the registry answered stays, and a full
// disk too.
func again(err error) bool {
	var answer *transport.Error
	var path *os.PathError
	switch {
	case errors.Is(err, context.Canceled), errors.Is(err, errRedirect), errors.Is(err, blob.ErrDigest), errors.Is(err, unix.ENOSPC), errors.As(err, &path), errors.As(err, new(unusable)):
		return false
	case errors.As(err, &answer): // the transport has tried again if that made sense
		return false
	}
	return true
}

func (f fetch) once(ctx context.Context) (err error) {
	partial, err := f.store.Blobs.ResumeContext(ctx, f.layer.Digest, f.layer.Size)
	if err != nil {
		return err
	}
	defer partial.Close()
	resumed := partial.Have() > 0
	defer func() {
		if errors.Is(err, blob.ErrDigest) || errors.Is(err, unix.ENOSPC) || errors.As(err, new(unusable)) {
			err = errors.Join(err, partial.Restart()) // nothing to go on with
		}
		if resumed && errors.Is(err, blob.ErrDigest) { // a power cut can damage the first part, so try again
			err = fmt.Errorf("cannot resume the download: %v", err)
		}
	}()
	if partial.Have() == f.layer.Size {
		return partial.Commit()
	}
	url := fmt.Sprintf("%s://%s/v2/%s/blobs/%s", f.repository.Scheme(), f.repository.RegistryStr(), f.repository.RepositoryStr(), f.layer.Digest)
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	if partial.Have() > 0 {
		request.Header.Set("Range", fmt.Sprintf("bytes=%d-%d", partial.Have(), f.layer.Size-1))
	}
	answer, err := f.client.Do(request)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	if answer.StatusCode == http.StatusRequestedRangeNotSatisfiable && partial.Have() > 0 {
		return errors.Join(errors.New("the registry cannot resume the download"), partial.Restart()) // the next try begins anew
	}
	if err := transport.CheckError(answer, http.StatusOK, http.StatusPartialContent); err != nil {
		return err
	}
	if answer.StatusCode == http.StatusOK && partial.Have() > 0 { // it cannot continue
		if err := partial.Restart(); err != nil {
			return err
		}
	}
	if length := answer.ContentLength; length >= 0 && answer.StatusCode == http.StatusOK && length != f.layer.Size {
		return fmt.Errorf("%w: the registry has %d bytes, the manifest declares %d; push the image again", blob.ErrDigest, length, f.layer.Size)
	}
	if err := f.receive(ctx, partial, answer.Body); err != nil {
		return err
	}
	return partial.Commit()
}

// unusable is what is wrong with a layer itself, not with its way here.
type unusable struct{ error }

func (u unusable) Unwrap() error { return u.error }

// receive stores what comes. A layer that comes from its beginning is unpacked meanwhile.
func (f fetch) receive(ctx context.Context, partial *blob.Partial, body io.Reader) error {
	stored := &meter{Partial: partial, fetch: f}
	if partial.Have() > 0 {
		_, err := io.Copy(stored, body)
		return err
	}
	source := &watched{Reader: io.TeeReader(body, stored)}
	ahead, err := readahead.NewReaderSize(source, 4, 256<<10)
	if err != nil {
		return err
	}
	if err = f.store.Stage(ctx, f.diff, ahead, f.layer.Size); err == nil {
		_, err = io.Copy(io.Discard, struct{ io.Reader }{ahead}) // its WriteTo fails at the end
	}
	ahead.Close() // waits until source is left alone
	if err := cmp.Or(ctx.Err(), source.err); err != nil {
		return err
	}
	if err != nil && source.ended && partial.Have() < f.layer.Size {
		return io.ErrUnexpectedEOF
	}
	if err != nil {
		return unusable{err}
	}
	return nil
}

// watched remembers how a reader has ended.
type watched struct {
	io.Reader
	ended bool
	err   error
}

func (w *watched) Read(b []byte) (int, error) {
	n, err := w.Reader.Read(b)
	if w.ended = err == io.EOF; err != nil && !w.ended {
		w.err = err
	}
	return n, err
}

// A meter reports how far a transfer is, but not with every packet.
type meter struct {
	*blob.Partial
	fetch
	last time.Time
}

func (m *meter) Write(b []byte) (int, error) {
	n, err := m.Partial.Write(b)
	if now := time.Now(); now.Sub(m.last) > reportAll {
		m.last = now
		m.report(Progress{ID: short(m.layer.Digest), Status: "Downloading", Current: m.Have(), Total: m.layer.Size})
	}
	return n, err
}
