package wget

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/plainfile"
)

// A transfer is one URL, over all attempts.
type transfer struct {
	*tool
	url      *url.URL
	name     string
	file     *os.File // nil until there is something to save
	offset   int64    // how much of the content the file holds
	modified time.Time
}

func (t *tool) download(text string) *failure {
	u, err := parseURL(text)
	if err != nil {
		return &failure{err, cli.ExitFailure}
	}
	x := &transfer{tool: t, url: u, name: cmp.Or(t.document, filepath.Join(t.prefix, fileName(u))), file: t.out}
	if info, err := os.Stat(x.name); err == nil && t.out != os.Stdout && !t.spider {
		if t.noClobber && t.out == nil {
			t.say("%s exists; not downloading", x.name)
			return nil
		} else if t.resume {
			x.offset = info.Size()
		}
	}
	f, retry := x.attempt()
	for n := 1; retry && n != t.tries; n++ {
		t.say("%v; retrying", f.error)
		time.Sleep(seconds(min(float64(n), t.waitRetry)))
		f, retry = x.attempt()
	}
	if x.file != t.out {
		if err = x.file.Close(); err == nil && f == nil {
			err = plainfile.SetTimes(x.name, time.Time{}, x.modified)
		}
		if err != nil {
			return &failure{err, exitFile}
		}
	}
	if f == nil && t.spider {
		t.say("%s exists", u.Redacted())
	} else if f == nil && t.out != os.Stdout {
		t.say("saved %s (%d bytes)", x.name, x.offset)
	}
	return f
}

// fileName comes from the URL as it was given, never from the server.
func fileName(u *url.URL) string {
	path := u.EscapedPath()
	name := path[strings.LastIndex(path, "/")+1:]
	if name == "" || name == "." || name == ".." {
		name = "index.html"
	}
	if u.RawQuery != "" {
		name += "?" + u.RawQuery
	}
	if plain, err := url.PathUnescape(name); err == nil && strings.Trim(plain, ".") != "" && !strings.ContainsFunc(plain, unicode.IsControl) {
		name = plain
	}
	return strings.ReplaceAll(name, "/", "%2F")
}

func (x *transfer) attempt() (f *failure, retry bool) {
	response, err := x.request(x.url, x.offset)
	if err != nil {
		return x.classify(err)
	}
	defer func() { _ = response.Body.Close() }()
	var start int64
	switch status := response.StatusCode; {
	case status == http.StatusRequestedRangeNotSatisfiable && x.offset > 0:
		return nil, false // the file is complete
	case status == http.StatusUnauthorized:
		return &failure{errors.New(response.Status), exitAuth}, false
	case status >= 300:
		return &failure{errors.New(response.Status), exitServer}, false
	case x.spider:
		return nil, false
	case status == http.StatusPartialContent && x.offset > 0:
		if _, err := fmt.Sscanf(response.Header.Get("Content-Range"), "bytes %d-", &start); err != nil || start < 0 || start > x.offset {
			return &failure{errors.New("the server sent another range than was requested"), exitServer}, false
		}
	}
	x.modified, _ = http.ParseTime(response.Header.Get("Last-Modified")) // a zero time changes nothing
	if err := x.open(); err != nil {
		return &failure{err, exitFile}, false
	}
	if _, err := io.CopyN(io.Discard, response.Body, x.offset-start); err != nil { // the server ignored the range
		return x.classify(err)
	}
	n, err := io.Copy(struct{ io.Writer }{x.file}, response.Body) // so that only a write fails with a PathError
	x.offset += n
	if _, isWrite := errors.AsType[*fs.PathError](err); isWrite {
		return &failure{err, exitFile}, false
	} else if err != nil {
		return x.classify(err)
	}
	var total int64
	if _, size, ok := strings.Cut(response.Header.Get("Content-Range"), "/"); ok && response.StatusCode == http.StatusPartialContent && x.header.Get("Range") == "" {
		total, _ = strconv.ParseInt(size, 10, 64) // or "*"
	}
	if x.offset < total { // a server may send less than was requested
		return x.classify(io.ErrUnexpectedEOF)
	}
	return nil, false
}

// open creates the file, as NAME.1, NAME.2 and so on if the name is taken.
func (x *transfer) open() (err error) {
	if x.file != nil {
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(x.name), 0o777); err != nil {
		return err
	}
	flags := os.O_EXCL
	if x.resume {
		flags = os.O_APPEND
	}
	for n, base := 1, x.name; ; n++ {
		if x.file, err = os.OpenFile(x.name, os.O_WRONLY|os.O_CREATE|flags, 0o666); !errors.Is(err, fs.ErrExist) {
			return err
		}
		x.name = fmt.Sprintf("%s.%d", base, n)
	}
}
