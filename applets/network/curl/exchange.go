package curl

import (
	"bufio"
	"cmp"
	"compress/flate"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/klauspost/compress/zstd"
)

// An exchange is one URL: a request, those that redirects ask for, and the answer.
type exchange struct {
	tool      *tool
	index     int
	conn      net.Conn
	response  *http.Response
	url       *url.URL
	firstPath string // names the file of -O, which a redirect must not choose
	method    string
	redirects int
	redirect  string // where a redirect that was not followed leads

	start                                 time.Time
	lookedUp, connected, sent, firstBytes time.Time
	received, uploaded, headBytes         int64
	offset                                int64 // of -C
	fileName                              string
	out                                   io.WriteCloser
}

func (x *exchange) status() int {
	if x.response == nil {
		return 0
	}
	return x.response.StatusCode
}

func (x *exchange) run(target string) error {
	q, err := x.tool.newQuestion(target)
	if err != nil {
		return err
	}
	x.firstPath = q.url.Path
	if err := x.askToResume(q); err != nil {
		return err
	}
	ctx, cancel := x.tool.deadline()
	defer cancel()
	defer func() {
		if x.out != nil {
			x.out.Close()
		}
	}()
	firstHost := q.url.Host
	for {
		x.url, x.method = q.url, q.method
		if err := x.ask(ctx, q); err != nil {
			return x.late(err)
		}
		next := x.next()
		if next == nil || !x.tool.location {
			if next != nil {
				x.redirect = next.String()
			}
			return x.late(x.receive())
		}
		if x.redirects == x.tool.maxRedirs {
			x.response.Body.Close()
			return failf(47, "Maximum (%d) redirects followed", x.tool.maxRedirs)
		}
		if err := x.writeHead(); err != nil {
			return err
		}
		_, _ = io.Copy(io.Discard, io.LimitReader(x.response.Body, 1<<20)) // so that the connection can be used again
		x.response.Body.Close()
		for _, allowed := range []string{x.tool.protocols, x.tool.redirectProtocols} {
			if _, err := parseURL(next.String(), allowed); err != nil {
				return err
			}
		}
		x.redirects++
		x.follow(q, next)
		if next.Host != firstHost && !x.tool.trusted {
			q.header.Del("Authorization")
			q.header.Del("Cookie")
		}
	}
}

// next is where the answer redirects to, or nil.
func (x *exchange) next() *url.URL {
	location := x.response.Header.Get("Location")
	if location == "" || x.status()/100 != 3 {
		return nil
	}
	next, err := x.url.Parse(location)
	if err != nil {
		return nil
	}
	return next
}

// follow changes the question as RFC 9110 and browsers do: after 301, 302 and 303 a POST
// becomes a GET, unless -X insists.
func (x *exchange) follow(q *question, next *url.URL) {
	q.url, q.host = next, ""
	next.Path = cmp.Or(next.Path, "/")
	code := x.status()
	if (code == 301 || code == 302) && q.method == "POST" || code == 303 && q.method != "HEAD" {
		if x.tool.method == "" {
			q.method = "GET"
		}
		q.body = nil
		q.header.Del("Content-Type")
	}
}

// ask sends one request and waits for the head of the answer.
func (x *exchange) ask(ctx context.Context, q *question) error {
	if q.url.Scheme != "http" && q.url.Scheme != "https" {
		return failf(1, "Protocol %q not supported", q.url.Scheme)
	}
	request, err := q.request(httptrace.WithClientTrace(ctx, x.trace()))
	if err != nil {
		return err
	}
	if cookies := x.tool.jar.header(q.url); cookies != "" {
		request.Header.Set("Cookie", cookies)
	}
	if request.Body != nil && request.Body != http.NoBody {
		request.Body = &counter{request.Body, &x.uploaded}
	}
	x.response, err = x.tool.net.RoundTrip(request)
	if x.tool.verbose {
		x.explain()
	}
	if err != nil {
		if r, ok := x.conn.(*recorder); ok && r.isNotHTTP() {
			return failf(1, "Received HTTP/0.9 when not allowed")
		}
		if isBadHeader(err) {
			return failf(8, "Weird server reply: %s", plain(err))
		}
		return err
	}
	x.tool.jar.update(q.url, x.response)
	return nil
}

func (x *exchange) trace() *httptrace.ClientTrace {
	return &httptrace.ClientTrace{
		DNSDone:     func(httptrace.DNSDoneInfo) { x.lookedUp = time.Now() },
		ConnectDone: func(_, _ string, err error) { x.connected = time.Now() },
		GotConn: func(info httptrace.GotConnInfo) {
			x.conn = info.Conn
			if r, ok := info.Conn.(*recorder); ok {
				r.reset()
			}
		},
		WroteRequest:         func(httptrace.WroteRequestInfo) { x.sent = time.Now() },
		GotFirstResponseByte: func() { x.firstBytes = time.Now() },
	}
}

// head is the head of the answer as text.
func (x *exchange) head() string {
	if r, ok := x.conn.(*recorder); ok {
		if _, received := r.heads(); received != "" {
			return received
		}
	}
	return printHead(x.response)
}

// explain prints for -v what went over the connection.
func (x *exchange) explain() {
	x.tool.call.Out.Flush()
	w := x.tool.call.Err
	if x.conn == nil {
		return
	}
	fmt.Fprintf(w, "* Connected to %s (%s)\n", x.url.Hostname(), x.conn.RemoteAddr())
	lines := func(sign, text string) {
		for line := range strings.Lines(text) {
			fmt.Fprintf(w, "%s %s\n", sign, strings.TrimRight(line, "\r\n"))
		}
	}
	if r, ok := x.conn.(*recorder); ok {
		sent, _ := r.heads()
		lines(">", sent)
	} else {
		lines(">", fmt.Sprintf("%s %s HTTP/2\nHost: %s\n\n", x.method, x.url.RequestURI(), x.url.Host))
	}
	if x.response != nil {
		lines("<", x.head())
	}
}

func (x *exchange) writeHead() error {
	head := x.head()
	x.headBytes += int64(len(head))
	t := x.tool
	if t.dumpHeader == "-" {
		t.call.Out.WriteString(head)
	} else if t.dumpHeader != "" {
		file, err := os.OpenFile(t.dumpHeader, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
		if err != nil {
			return failf(23, "Failed to open %s: %s", t.dumpHeader, plain(err))
		}
		defer file.Close()
		if _, err := file.WriteString(head); err != nil {
			return failf(23, "Failed writing header")
		}
	}
	if t.include || t.head {
		out, err := x.output()
		if err != nil {
			return err
		}
		_, err = io.WriteString(out, head)
		return err
	}
	return nil
}

// receive writes the answer where it belongs.
func (x *exchange) receive() error {
	t := x.tool
	defer x.response.Body.Close()
	if err := x.writeHead(); err != nil {
		return err
	}
	if isComplete, err := x.checkResumed(); isComplete || err != nil {
		return err
	}
	failed := x.status() >= 400 && (t.failEarly || t.failWithBody)
	if (!failed || t.failWithBody) && !t.head {
		body, err := x.body()
		if err != nil {
			return err
		}
		if err := x.copy(body); err != nil {
			return err
		}
	}
	if failed {
		return failf(22, "The requested URL returned error: %d", x.status())
	}
	return nil
}

// copy hands on what arrives at once: a watch may say something once an hour.
func (x *exchange) copy(body io.Reader) error {
	out, err := x.output()
	if err != nil {
		return err
	}
	buffer := make([]byte, 64<<10)
	for {
		n, err := body.Read(buffer)
		if n > 0 {
			x.received += int64(n)
			_, werr := out.Write(buffer[:n])
			if b, ok := out.(*bufio.Writer); ok && werr == nil {
				werr = b.Flush()
			}
			if werr != nil {
				return failf(23, "Failure writing output to destination: %s", plain(werr))
			}
		}
		switch {
		case err == io.EOF:
			return nil
		case errors.Is(err, io.ErrUnexpectedEOF) && x.response.ContentLength > 0:
			return failf(18, "transfer closed with %d bytes remaining to read", x.response.ContentLength-x.received)
		case errors.Is(err, io.ErrUnexpectedEOF):
			return failf(18, "transfer closed with outstanding read data remaining")
		case err != nil:
			return err
		}
	}
}

func (x *exchange) body() (io.Reader, error) {
	body := x.response.Body
	if !x.tool.compressed {
		return body, nil
	}
	var unpacked io.Reader
	var err error
	switch strings.ToLower(x.response.Header.Get("Content-Encoding")) {
	case "gzip", "x-gzip":
		unpacked, err = gzip.NewReader(body)
	case "deflate":
		unpacked = inflate(body)
	case "zstd":
		unpacked, err = zstd.NewReader(body)
	default:
		return body, nil
	}
	if err == io.EOF { // no body
		return strings.NewReader(""), nil
	}
	if err != nil {
		return nil, failf(61, "Error while processing content unencoding: %v", err)
	}
	return unpacked, nil
}

// inflate reads deflate as RFC 9110 says, with the zlib header, and without it, which
// some servers send.
func inflate(r io.Reader) io.Reader {
	b := bufio.NewReader(r)
	if head, err := b.Peek(2); err == nil && head[0]&0x0f == 8 && (uint(head[0])<<8|uint(head[1]))%31 == 0 {
		_, _ = b.Discard(2)
	}
	return flate.NewReader(b)
}

// output opens the file for the answer, when the first byte for it is there.
func (x *exchange) output() (io.Writer, error) {
	t := x.tool
	if x.out != nil {
		return x.out, nil
	}
	name, err := x.outputName()
	if err != nil || name == "" {
		return t.call.Out, err
	}
	if t.createDirs {
		if err := os.MkdirAll(filepath.Dir(name), 0o750); err != nil {
			return nil, failf(23, "Failed to create the directory of %s: %s", name, plain(err))
		}
	}
	keeps := os.O_TRUNC
	if x.offset > 0 {
		keeps = os.O_APPEND
	}
	file, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|keeps, 0o666)
	if err != nil {
		return nil, failf(23, "Failed to open the file %s: %s", name, plain(err))
	}
	x.fileName, x.out = name, file
	return file, nil
}

// counter counts what is sent.
type counter struct {
	io.ReadCloser
	n *int64
}

func (c *counter) Read(b []byte) (int, error) {
	n, err := c.ReadCloser.Read(b)
	*c.n += int64(n)
	return n, err
}
