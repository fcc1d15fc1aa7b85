package application

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/base/clock"
)

// Authors are the clients of testdata/notebook. Their methods may be called at the same time.
type authors struct {
	prefix  string // of their records
	ctx     context.Context
	cancel  context.CancelFunc
	clients sync.WaitGroup

	mu       sync.Mutex
	sent     int
	receipts map[string]string // the version that has acknowledged each record
	ways     map[string]*wayIn // by name
}

// A wayIn is what one client has seen since the last call of review.
type wayIn struct {
	last     time.Time // of an acknowledgement
	longest  time.Duration
	failure  error       // the last
	statuses map[int]int // how often each has come
	isRude   bool        // a 503 has had no Retry-After
}

// A sender stores a record, and returns the version that has acknowledged it.
type sender func(ctx context.Context, record string) (version string, err error)

// A refusal is a response with another status than the expected one.
type refusal struct {
	status     int
	retryAfter string
}

func (r refusal) Error() string { return fmt.Sprint("status ", r.status) }

// newAuthors returns clients that leave at the end of the test, or earlier.
func newAuthors(t *testing.T, prefix string) *authors {
	a := &authors{prefix: prefix, receipts: map[string]string{}, ways: map[string]*wayIn{}}
	a.ctx, a.cancel = context.WithCancel(t.Context())
	t.Cleanup(a.leave)
	return a
}

func (a *authors) leave() {
	a.cancel()
	a.clients.Wait()
}

// keepWriting starts a client.
func (a *authors) keepWriting(name string, pause time.Duration, send sender) {
	way := &wayIn{last: time.Now(), statuses: map[int]int{}}
	a.mu.Lock()
	a.ways[name] = way
	a.mu.Unlock()
	a.clients.Go(func() {
		for clock.Sleep(a.ctx, pause) {
			err := a.write(a.ctx, send)
			a.mu.Lock()
			way.note(err)
			a.mu.Unlock()
		}
	})
}

func (w *wayIn) note(err error) {
	if r, isRefusal := errors.AsType[refusal](err); isRefusal {
		w.statuses[r.status]++
		w.isRude = w.isRude || r.status == http.StatusServiceUnavailable && r.retryAfter == ""
	}
	if err != nil {
		w.failure = err
		return
	}
	w.longest, w.last = max(w.longest, time.Since(w.last)), time.Now()
}

func (a *authors) write(ctx context.Context, send sender) error {
	a.mu.Lock()
	a.sent++
	record := fmt.Sprint(a.prefix, a.sent)
	a.mu.Unlock()
	version, err := send(ctx, record)
	if err != nil {
		return err
	}
	a.acknowledge(record, strings.TrimSpace(version))
	return nil
}

func (a *authors) acknowledge(record, version string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.receipts[record] = version
}

func (a *authors) acknowledged() map[string]string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return maps.Clone(a.receipts)
}

// forget drops what a version has acknowledged.
func (a *authors) forget(version string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	maps.DeleteFunc(a.receipts, func(_, by string) bool { return by == version })
}

// haveWrittenSince fails unless each client has had an acknowledgement after a time.
func (a *authors) haveWrittenSince(then time.Time) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	for name, way := range a.ways {
		if way.last.Before(then) {
			return fmt.Errorf("the client %q does not get in: %v", name, way.failure)
		}
	}
	return nil
}

// review returns what each client has seen, and begins anew.
func (a *authors) review() map[string]wayIn {
	a.mu.Lock()
	defer a.mu.Unlock()
	all := map[string]wayIn{}
	for name, way := range a.ways {
		all[name] = *way
		*way = wayIn{last: way.last, statuses: map[int]int{}}
	}
	return all
}

// posting sends each record as a request.
func posting(client *http.Client, url string) sender {
	return func(ctx context.Context, record string) (string, error) {
		return call(ctx, client, http.MethodPost, url+"/"+record)
	}
}

func call(ctx context.Context, client *http.Client, method, url string) (string, error) {
	request, err := http.NewRequestWithContext(ctx, method, url, nil)
	if err != nil {
		return "", err
	}
	response, err := client.Do(request)
	if err != nil {
		return "", err
	}
	defer func() { _ = response.Body.Close() }() // it was only read
	body, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return "", refusal{response.StatusCode, response.Header.Get("Retry-After")}
	}
	return string(body), err
}

// streaming sends the records through one connection for as long as that works, as through a WebSocket.
func streaming(transport *http.Transport, url string) sender {
	var conn io.ReadWriteCloser
	return func(ctx context.Context, record string) (version string, err error) {
		ctx, cancel := context.WithTimeout(ctx, clientPatience)
		defer cancel()
		if conn == nil {
			conn, err = openStream(ctx, transport, url)
		}
		if err != nil {
			return "", err
		}
		open := conn
		defer context.AfterFunc(ctx, func() { _ = open.Close() })() // the read reports it
		_, _ = fmt.Fprintln(conn, record)                           // likewise
		version, err = bufio.NewReader(conn).ReadString('\n')
		if err != nil {
			_ = conn.Close() // it has failed
			conn = nil
		}
		return version, err
	}
}

func openStream(ctx context.Context, transport *http.Transport, url string) (io.ReadWriteCloser, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	request.Header = http.Header{"Connection": {"Upgrade"}, "Upgrade": {"lines"}}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	conn, isUpgraded := response.Body.(io.ReadWriteCloser)
	if !isUpgraded {
		_ = response.Body.Close() // it was not read
		return nil, refusal{response.StatusCode, response.Header.Get("Retry-After")}
	}
	return conn, nil
}

// A mailbox is a server outside the application. GET returns its one message, until POST /MESSAGE/VERSION acknowledges that.
type mailbox struct {
	mu      sync.Mutex
	message string
	receipt chan string // takes the version that has acknowledged the message
}

// send is a sender. It waits until a worker has fetched the record.
func (m *mailbox) send(ctx context.Context, record string) (string, error) {
	receipt := make(chan string, 1)
	m.mu.Lock()
	m.message, m.receipt = record, receipt
	m.mu.Unlock()
	select {
	case version := <-receipt:
		return version, nil
	case <-ctx.Done():
		return "", ctx.Err()
	}
}

func (m *mailbox) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if r.Method == http.MethodGet {
		_, _ = io.WriteString(w, m.message) // the worker asks again
		return
	}
	message, version, _ := strings.Cut(r.URL.Path[1:], "/")
	if message != "" && message == m.message {
		m.receipt <- version
		m.message = ""
	}
}
