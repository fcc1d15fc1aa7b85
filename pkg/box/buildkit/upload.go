package buildkit

import (
	"errors"
	"io"
	"net/http"
	"os"
	"strings"
	"sync"

	"github.com/moby/buildkit/identity"

	"github.com/corebox-os/corebox/pkg/box/image/room"
)

// uploadDomain is reserved (RFC 2606), so no real host has a name in it.
const uploadDomain = ".build-context.invalid"

// uploads is the HTTP transport of BuildKit's worker. It serves the build contexts that came in
// the body of a request under made-up URLs, because the frontend takes an archive only from one.
type uploads struct {
	dir   string   // where downloads are stored
	files sync.Map // by host
}

// add returns the URL of a file, which is valid until remove is called.
func (u *uploads) add(file *os.File, size int64) (url string, remove func()) {
	host := identity.NewID() + uploadDomain
	u.files.Store(host, io.NewSectionReader(file, 0, size))
	return "http://" + host, func() { u.files.Delete(host) }
}

func (u *uploads) RoundTrip(r *http.Request) (*http.Response, error) {
	if !strings.HasSuffix(r.URL.Host, uploadDomain) {
		return u.download(r)
	}
	stored, _ := u.files.Load(r.URL.Host)
	file, ok := stored.(*io.SectionReader)
	if !ok {
		return nil, errors.New("the build context is no longer available")
	}
	return &http.Response{
		Request: r, StatusCode: http.StatusOK, Status: "200 OK", Header: http.Header{},
		ContentLength: file.Size(), Body: io.NopCloser(io.NewSectionReader(file, 0, file.Size())),
	}, nil
}

// download fetches any other URL, and stops before the disk is full.
func (u *uploads) download(r *http.Request) (*http.Response, error) {
	response, err := http.DefaultTransport.RoundTrip(r)
	if err == nil {
		response.Body = struct {
			io.Reader
			io.Closer
		}{room.Guard(u.dir, response.Body), response.Body}
	}
	return response, err
}
