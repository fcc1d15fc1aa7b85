package download

import (
	"bufio"
	"bytes"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/corebox-os/corebox/pkg/disk/live"
)

type memory []byte

func (m memory) WriteAt(b []byte, at int64) (int, error) { return copy(m[at:], b), nil }

func content() []byte {
	data := make([]byte, 5*chunkSize+7)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)
	return data
}

func serve(w http.ResponseWriter, r *http.Request) {
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(content()))
}

// fetch downloads content from a server that calls one handler after another, and then repeats the last.
func fetch(t *testing.T, c Client, host string, handlers ...http.HandlerFunc) error {
	t.Helper()
	var calls atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		handlers[min(int(calls.Add(1)), len(handlers))-1](w, r)
	}))
	defer server.Close()
	got := make(memory, len(content()))
	c.Retrying = func(error) {}
	directory := live.URL{Host: host, Port: server.Listener.Addr().(*net.TCPAddr).Port, Path: "/dir/"}
	err := c.Fetch(directory, []*File{{Name: "file", Size: int64(len(got)), To: got}})
	if err == nil && !bytes.Equal(got, content()) {
		t.Error("the download has succeeded with other bytes")
	}
	return err
}

// cut sends so many bytes of what was asked for.
func cut(length int) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		whole := httptest.NewRecorder()
		serve(whole, r)
		w.Header().Set("Content-Range", whole.Header().Get("Content-Range"))
		w.WriteHeader(whole.Code)
		w.(http.Flusher).Flush() // without a length
		_, _ = w.Write(whole.Body.Next(length))
	}
}

func TestFetch(t *testing.T) {
	status := func(code int) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(code) }
	}
	noRanges := func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(content()) }
	fromStart := func(w http.ResponseWriter, r *http.Request) {
		r.Header.Set("Range", "bytes=0-")
		serve(w, r)
	}
	onlyAt := func(path string) http.HandlerFunc { return http.StripPrefix(path, http.HandlerFunc(serve)).ServeHTTP }
	redirect := func(to string) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Location", strings.Replace(to, "HOST", r.Host, 1))
			w.WriteHeader(http.StatusFound)
		}
	}
	for name, c := range map[string]struct {
		handlers []http.HandlerFunc
		problem  string
	}{
		"plain":             {[]http.HandlerFunc{onlyAt("/dir/file")}, ""},
		"always cut":        {[]http.HandlerFunc{cut(chunkSize + 9)}, ""},
		"no ranges":         {[]http.HandlerFunc{cut(2 * chunkSize), noRanges}, ""},
		"busy":              {[]http.HandlerFunc{status(503), status(503), cut(chunkSize), status(500), serve}, ""},
		"redirects":         {[]http.HandlerFunc{redirect("http://HOST/a/b"), redirect("c"), onlyAt("/a/c")}, ""},
		"no scheme":         {[]http.HandlerFunc{redirect("//HOST/a/b"), onlyAt("/a/b")}, ""},
		"missing":           {[]http.HandlerFunc{status(404)}, "HTTP status 404"},
		"trickle":           {[]http.HandlerFunc{cut(100)}, "closed the connection after 100 of"},
		"wrong range":       {[]http.HandlerFunc{cut(chunkSize), fromStart}, "another range"},
		"another size":      {[]http.HandlerFunc{status(200)}, "it has 0 bytes instead of"},
		"redirect loop":     {[]http.HandlerFunc{redirect("/")}, "too many redirects"},
		"redirect to HTTPS": {[]http.HandlerFunc{redirect("https://HOST/")}, "starts with http://"},
	} {
		err := fetch(t, Client{Stall: time.Minute}, "127.0.0.1", c.handlers...)
		if (err == nil) != (c.problem == "") || !strings.Contains(fmt.Sprint(err), c.problem) {
			t.Errorf("%s: got %v, want %q", name, err, c.problem)
		}
	}
}

func TestStall(t *testing.T) {
	for _, length := range []int{-1, 10} {
		err := fetch(t, Client{Stall: 20 * time.Millisecond}, "127.0.0.1", func(w http.ResponseWriter, r *http.Request) {
			if length >= 0 {
				cut(length)(w, r)
				w.(http.Flusher).Flush()
			}
			<-r.Context().Done()
		})
		if !strings.Contains(fmt.Sprint(err), "stalled") {
			t.Errorf("after %d bytes: got %v", length, err)
		}
	}
}

// answer returns a real server's response: an alias, and the address if the name is known.
func answer(query []byte) []byte {
	var q, r dns.Msg
	_ = q.Unpack(query) // the test fails if it cannot be read
	r.SetReply(&q)
	r.Compress = true
	if len(q.Question) == 1 && q.Question[0].Name == "boot.test." {
		alias, _ := dns.NewRR("boot.test. CNAME web.test.")
		address, _ := dns.NewRR("web.test. A 127.0.0.1")
		r.Answer = []dns.RR{alias, address}
	}
	packed, _ := r.Pack()
	return packed
}

func TestHostNames(t *testing.T) {
	conn, err := net.ListenPacket("udp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	go func() {
		for query := make([]byte, 512); ; {
			n, from, err := conn.ReadFrom(query)
			if err != nil {
				return
			}
			_, _ = conn.WriteTo(answer(query[:n]), from)
		}
	}()
	c := Client{Stall: time.Minute, DNS: []Server{{[4]byte{127, 0, 0, 1}, conn.LocalAddr().(*net.UDPAddr).Port}}}
	if err := fetch(t, c, "boot.test", serve); err != nil {
		t.Error(err)
	}
	for _, host := range []string{"other.test", "127.0.0.1.test", "127.0.0.256"} {
		if err := fetch(t, c, host, serve); !strings.Contains(fmt.Sprint(err), "cannot resolve "+host) {
			t.Errorf("%s: got %v", host, err)
		}
	}
}

func FuzzReplies(f *testing.F) {
	query, _ := encodeQuery(1, "boot.test")
	f.Add(answer(query))
	f.Add([]byte("HTTP/1.1 206 Partial\r\nContent-Range: bytes 5-9/10\r\n\r\n"))
	f.Fuzz(func(t *testing.T, data []byte) {
		_, _ = decodeReply(query, data)
		r, err := readResponse(bufio.NewReader(bytes.NewReader(data)))
		if err != nil {
			return
		}
		if start, err := r.start(&File{Size: 10, Done: 5}); err == nil && start != 0 && start != 5 {
			t.Errorf("the body is taken to start at %d", start)
		}
	})
}
