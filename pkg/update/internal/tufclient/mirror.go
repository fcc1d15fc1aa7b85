package tufclient

import (
	"cmp"
	"compress/gzip"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"strings"
	"time"

	"golang.org/x/time/rate"

	"github.com/corebox-os/corebox/pkg/base/version"
	"github.com/corebox-os/corebox/pkg/update/internal/registry"
)

// quantum is how many bytes a server must send within the stall timeout. Requiring more
// than one also catches a server that trickles.
const quantum = 16 << 10

// maxPacked limits the compressed size of a metadata file.
const maxPacked = 16 << 20

// A mirror is a repository on an HTTP server.
type mirror struct {
	base    *url.URL
	client  *http.Client
	stall   time.Duration
	limiter *rate.Limiter // nil for no limit
}

func newSource(address string, cfg Config) (source, error) {
	base, err := url.Parse(address)
	switch {
	case err != nil: // its text would repeat a password
		return nil, fmt.Errorf("cannot use a repository URL: %w", errors.Unwrap(err))
	case base.Scheme == "file" && base.Host == "" && base.Path != "":
		return directoryAt(base.Path), nil
	case registry.IsScheme(base.Scheme):
	case base.Scheme != "http" && base.Scheme != "https", base.Host == "":
		return nil, fmt.Errorf("cannot use the repository URL %q: it must begin with https://, http://, oci:// or file:///", base.Redacted())
	}
	m := &mirror{base: base, client: cfg.HTTP, stall: cfg.Stall}
	if cfg.RateLimit > 0 {
		m.limiter = rate.NewLimiter(rate.Limit(cfg.RateLimit), int(max(quantum, cfg.RateLimit/20)))
	}
	if registry.IsScheme(base.Scheme) {
		place, err := registry.New(base, cfg.HTTP.Transport)
		return &artifact{Registry: place, settings: *m}, err
	}
	return m, nil
}

// String leaves out credentials, which a query may hold too.
func (m *mirror) String() string { return m.base.Scheme + "://" + m.base.Host + m.base.EscapedPath() }

func (m *mirror) metadata(ctx context.Context, name string) (io.ReadCloser, error) {
	header := http.Header{}
	if name == TimestampFile || strings.HasSuffix(name, ".root.json") {
		header.Set("Cache-Control", "no-cache")
	}
	t, err := m.get(ctx, name, header)
	if err != nil {
		return nil, err
	}
	// An object store sends a file as it was uploaded, whatever the request accepts.
	if !strings.EqualFold(t.response.Header.Get("Content-Encoding"), "gzip") {
		return t, nil
	}
	// The caller limits what comes out. A stream of empty blocks has to end as well.
	unpacked, err := gzip.NewReader(io.LimitReader(t, maxPacked))
	if err != nil {
		_ = t.Close()
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return struct {
		io.Reader
		io.Closer
	}{unpacked, t}, nil
}

func (m *mirror) payload(ctx context.Context, name string, offset, size int64) (io.ReadCloser, error) {
	header := http.Header{"Accept-Encoding": {"identity"}}
	if offset > 0 {
		header.Set("Range", fmt.Sprintf("bytes=%d-", offset))
	}
	t, err := m.get(ctx, name, header)
	if err != nil {
		return nil, err
	}
	t.limiter = m.limiter
	if err := t.skipTo(offset, size); err != nil {
		_ = t.Close()
		return nil, err
	}
	return t, nil
}

func (m *mirror) get(ctx context.Context, name string, header http.Header) (*transfer, error) {
	request, err := http.NewRequest(http.MethodGet, m.base.JoinPath(name).String(), nil)
	if err != nil {
		return nil, err
	}
	request.Header = header
	header.Set("User-Agent", "corebox/"+version.Version)
	t := &transfer{stall: m.stall}
	t.ctx, t.cancel = context.WithCancelCause(ctx)
	t.watchdog = time.AfterFunc(m.stall, func() { t.cancel(fmt.Errorf("the server stalled for %v", m.stall)) })
	t.response, err = m.client.Do(request.WithContext(t.ctx))
	t.watchdog.Stop()
	if err != nil {
		err = cmp.Or(context.Cause(t.ctx), errors.Unwrap(err), err) // without the URL
		t.cancel(nil)
		if invalid, ok := errors.AsType[x509.CertificateInvalidError](err); ok && invalid.Reason == x509.Expired {
			err = fmt.Errorf("%w; check the clock", err)
		}
		return nil, err
	}
	if code := t.response.StatusCode; code != http.StatusOK && code != http.StatusPartialContent {
		_, _ = io.CopyN(io.Discard, t, quantum) // so that the connection is reused
		_ = t.Close()
		return nil, fmt.Errorf("%s: %w", name, statusError(code))
	}
	return t, nil
}

type statusError int

func (e statusError) Error() string {
	return fmt.Sprintf("HTTP %d %s", int(e), http.StatusText(int(e)))
}

// Is counts 403 as missing, which is how S3 responds when listing is not allowed.
func (e statusError) Is(target error) bool {
	missing := e == http.StatusNotFound || e == http.StatusForbidden
	return target == fs.ErrNotExist && missing
}

// A transfer is a response body with a stall timeout. Only time spent waiting for the server
// counts, not that spent in the rate limit or by a slow disk.
type transfer struct {
	ctx      context.Context
	cancel   context.CancelCauseFunc
	response *http.Response
	limiter  *rate.Limiter
	watchdog *time.Timer
	stall    time.Duration
	waited   time.Duration // for the current quantum
	received int           // of the current quantum
}

// skipTo discards what precedes offset: everything, if the server ignores Range.
func (t *transfer) skipTo(offset, size int64) error {
	start, total := int64(0), t.response.ContentLength
	if t.response.StatusCode == http.StatusPartialContent {
		var end int64
		text := t.response.Header.Get("Content-Range")
		total = -1 // stays so for "/*"
		n, _ := fmt.Sscanf(text, "bytes %d-%d/%d", &start, &end, &total)
		if n < 2 || start < 0 || start > offset {
			return fmt.Errorf("the server sends the range %.60q when asked for byte %d", text, offset)
		}
	}
	if total >= 0 {
		if err := checkSize(total, size); err != nil {
			return err
		}
	}
	_, err := io.CopyN(io.Discard, t, offset-start)
	if err == io.EOF {
		return io.ErrUnexpectedEOF
	}
	return err
}

func (t *transfer) Read(p []byte) (int, error) {
	start := time.Now()
	t.watchdog.Reset(t.stall - t.waited)
	n, err := t.response.Body.Read(p[:min(len(p), quantum-t.received)])
	t.watchdog.Stop()
	t.waited += time.Since(start)
	t.received += n
	if t.received == quantum {
		t.waited, t.received = 0, 0
	}
	if err == nil && t.limiter != nil {
		err = t.limiter.WaitN(t.ctx, n)
	}
	if err != nil {
		err = cmp.Or(context.Cause(t.ctx), err)
	}
	return n, err
}

func (t *transfer) Close() error {
	defer t.cancel(nil)
	return t.response.Body.Close()
}
