package registry

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/corebox-os/corebox/pkg/base/clock"
)

const (
	defaultStall = 30 * time.Second
	uploadStalls = 10 // times as long for an upload, which a registry verifies before it responds
	firstBackoff = 500 * time.Millisecond
	maxBackoff   = time.Minute // a longer Retry-After fails the request at once
)

var errStalled = errors.New("the registry stalled")

// patient is a transport that repeats requests when a registry is busy, and fails those on
// which nothing moves.
type patient struct {
	next     http.RoundTripper
	attempts int
	stall    time.Duration
}

func (p *patient) RoundTrip(r *http.Request) (*http.Response, error) {
	busy := []int{http.StatusRequestTimeout, http.StatusTooManyRequests, http.StatusInternalServerError, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout}
	// A chunk of an upload may have been taken in part; the push starts such a layer again.
	repeatable := r.Method != http.MethodPatch && (r.Body == nil || r.Body == http.NoBody || r.GetBody != nil)
	for attempt, backoff := 1, firstBackoff; ; attempt, backoff = attempt+1, min(2*backoff, maxBackoff) {
		response, err := p.once(r)
		if err != nil || !repeatable || attempt >= p.attempts || !slices.Contains(busy, response.StatusCode) {
			return response, err
		}
		wait := retryAfter(response.Header.Get("Retry-After"), time.Now(), backoff)
		if wait > maxBackoff {
			return response, nil
		}
		_ = response.Body.Close()
		if !clock.Sleep(r.Context(), wait) {
			return nil, r.Context().Err()
		}
		if r = r.Clone(r.Context()); r.GetBody != nil {
			if r.Body, err = r.GetBody(); err != nil {
				return nil, err
			}
		}
	}
}

// retryAfter reads the header of RFC 9110, section 10.2.3: seconds, or a date.
func retryAfter(header string, now time.Time, otherwise time.Duration) time.Duration {
	if seconds, err := strconv.ParseUint(header, 10, 32); err == nil {
		return time.Duration(seconds) * time.Second
	}
	if at, err := http.ParseTime(header); err == nil && at.After(now) {
		return at.Sub(now)
	}
	return otherwise
}

func (p *patient) once(r *http.Request) (*http.Response, error) {
	limit := p.stall
	if r.Method == http.MethodPut || r.Method == http.MethodPatch {
		limit *= uploadStalls
	}
	ctx, cancel := context.WithCancelCause(r.Context())
	w := &watchdog{ctx: ctx, cancel: cancel, limit: limit}
	w.timer = time.AfterFunc(limit, func() { cancel(fmt.Errorf("%w for %v", errStalled, limit)) })
	watched := r.WithContext(ctx)
	if r.Body != nil && r.Body != http.NoBody {
		watched.Body = upload{r.Body, w}
	}
	response, err := p.next.RoundTrip(watched)
	w.timer.Stop()
	if err != nil {
		defer cancel(nil)
		return nil, w.explain(err)
	}
	response.Body = download{response.Body, w}
	return response, nil
}

// A watchdog cancels a request when its timer runs out.
type watchdog struct {
	ctx    context.Context
	cancel context.CancelCauseFunc
	timer  *time.Timer
	limit  time.Duration
}

// explain keeps a stall from looking like the caller's cancellation.
func (w *watchdog) explain(err error) error {
	if cause := context.Cause(w.ctx); err != nil && err != io.EOF && errors.Is(cause, errStalled) {
		return cause
	}
	return err
}

type upload struct {
	io.ReadCloser
	*watchdog
}

func (u upload) Read(b []byte) (int, error) {
	u.timer.Reset(u.limit)
	return u.ReadCloser.Read(b)
}

// A download counts only the time spent waiting for the registry, not that of a slow reader.
type download struct {
	io.ReadCloser
	*watchdog
}

func (d download) Read(b []byte) (int, error) {
	d.timer.Reset(d.limit)
	defer d.timer.Stop()
	n, err := d.ReadCloser.Read(b)
	return n, d.explain(err)
}

func (d download) Close() error {
	defer d.cancel(nil)
	return d.ReadCloser.Close()
}
