package curl

import (
	"bytes"
	"fmt"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
)

// A recorder keeps the head of the last request and of its answer as they went over the
// connection, because the library sorts headers and changes their letters.
type recorder struct {
	net.Conn
	mu             sync.Mutex
	sent, received []byte
	sentAll        bool
	receivedAll    bool
}

const maxHead = 1 << 20

func (r *recorder) reset() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.sent, r.received, r.sentAll, r.receivedAll = nil, nil, false, false
}

func (r *recorder) Write(b []byte) (int, error) {
	r.mu.Lock()
	if !r.sentAll {
		r.sent = append(r.sent, b...)
		if end := bytes.Index(r.sent, []byte("\r\n\r\n")); end >= 0 {
			r.sent, r.sentAll = r.sent[:end+4], true
		}
	}
	r.mu.Unlock()
	return r.Conn.Write(b)
}

func (r *recorder) Read(b []byte) (int, error) {
	n, err := r.Conn.Read(b)
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.receivedAll && len(r.received) < maxHead {
		r.received = append(r.received, b[:n]...)
		if end := headEnd(r.received); end > 0 {
			r.received, r.receivedAll = r.received[:end], true
		}
	}
	return n, err
}

// headEnd finds the end of the last head: "100 Continue" is followed by another.
func headEnd(text []byte) int {
	for at := 0; ; {
		end := bytes.Index(text[at:], []byte("\r\n\r\n"))
		if end < 0 {
			return 0
		}
		_, status, _ := bytes.Cut(text[at:], []byte(" "))
		at += end + 4
		if !bytes.HasPrefix(status, []byte("1")) || bytes.HasPrefix(status, []byte("101")) {
			return at
		}
	}
}

func (r *recorder) heads() (sent, received string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.receivedAll {
		return string(r.sent), ""
	}
	return string(r.sent), string(r.received)
}

// printHead writes the head of an answer that was not recorded.
func printHead(response *http.Response) string {
	var out strings.Builder
	name := func(s string) string { return s }
	if response.ProtoMajor == 2 {
		name = strings.ToLower
		fmt.Fprintf(&out, "HTTP/2 %d \r\n", response.StatusCode)
	} else {
		fmt.Fprintf(&out, "%s %s\r\n", response.Proto, response.Status)
	}
	for _, key := range slices.Sorted(maps.Keys(response.Header)) {
		for _, value := range response.Header[key] {
			fmt.Fprintf(&out, "%s: %s\r\n", name(key), value)
		}
	}
	out.WriteString("\r\n")
	return out.String()
}
