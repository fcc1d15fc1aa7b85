package curl

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"net/http"
	"net/url"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/version"
)

// A question is a request that can be sent again, after a redirect or a failure.
type question struct {
	method string
	url    *url.URL
	header http.Header
	host   string
	body   func() (io.ReadCloser, int64, error) // nil: none
}

// newQuestion builds the first request from the command line.
func (t *tool) newQuestion(text string) (*question, error) {
	target, err := parseURL(text, t.protocols)
	if err != nil {
		return nil, err
	}
	q := &question{method: "GET", url: target, header: http.Header{}}
	q.header.Set("Accept", "*/*")
	q.header.Set("User-Agent", cmp.Or(t.userAgent, "curl/"+version.Version+" (corebox)"))
	if t.head {
		q.method = "HEAD"
	}
	if err := t.setBody(q); err != nil {
		return nil, err
	}
	if t.compressed {
		q.header.Set("Accept-Encoding", "deflate, gzip, zstd")
	}
	if t.byteRange != "" {
		q.header.Set("Range", "bytes="+t.byteRange)
	}
	if t.referer != "" {
		q.header.Set("Referer", t.referer)
	}
	user := t.user
	if user == "" && target.User != nil {
		password, _ := target.User.Password()
		user = target.User.Username() + ":" + password
	}
	if user != "" {
		name, password, _ := strings.Cut(user, ":")
		request := &http.Request{Header: q.header}
		request.SetBasicAuth(name, password)
	}
	target.User = nil
	if t.bearer != "" {
		q.header.Set("Authorization", "Bearer "+t.bearer)
	}
	if err := t.setHeaders(q); err != nil {
		return nil, err
	}
	q.method = cmp.Or(t.method, q.method)
	return q, nil
}

func parseURL(text, protocols string) (*url.URL, error) {
	if !strings.Contains(text, "://") {
		text = "http://" + text
	}
	target, err := url.Parse(text)
	if err != nil || target.Host == "" && target.Scheme != "file" {
		return nil, failf(3, "URL using bad/illegal format or missing URL")
	}
	target.Scheme = strings.ToLower(target.Scheme)
	allowed := []string{"http", "https"}
	if list, ok := strings.CutPrefix(protocols, "="); ok {
		allowed = strings.Split(list, ",")
	}
	if (target.Scheme != "http" && target.Scheme != "https") || !slices.Contains(allowed, target.Scheme) {
		return nil, failf(1, "Protocol %q not supported or disabled", target.Scheme)
	}
	target.Path = cmp.Or(target.Path, "/")
	target.Fragment = ""
	return target, nil
}

func (t *tool) setHeaders(q *question) error {
	var lines []string
	for _, line := range t.headers {
		name, isFile := strings.CutPrefix(line, "@")
		if !isFile {
			lines = append(lines, line)
			continue
		}
		text, err := t.readFile(name)
		if err != nil {
			return err
		}
		lines = append(lines, strings.Split(strings.TrimSpace(text), "\n")...)
	}
	given := map[string]bool{}
	for _, line := range lines {
		line = strings.TrimRight(line, "\r\n")
		name, value, ok := strings.Cut(line, ":")
		value = strings.TrimSpace(value)
		if !ok { // "Name;" is a header without a value
			if name, ok = strings.CutSuffix(line, ";"); !ok {
				continue
			}
		} else if value == "" {
			q.header.Del(name)
			if http.CanonicalHeaderKey(name) == "User-Agent" {
				q.header["User-Agent"] = nil // or the library sends its own
			}
			continue
		}
		if strings.EqualFold(name, "Host") {
			q.host = value
			continue
		}
		canonical := http.CanonicalHeaderKey(name)
		if !given[canonical] {
			q.header.Del(name)
		}
		given[canonical] = true
		q.header.Add(name, value)
	}
	return nil
}

// setBody reads what is to be sent.
func (t *tool) setBody(q *question) error {
	switch {
	case t.upload != "":
		q.method = "PUT"
		if strings.HasSuffix(q.url.Path, "/") && t.upload != "-" {
			q.url.Path += path.Base(t.upload)
		}
		q.body = func() (io.ReadCloser, int64, error) {
			file, err := t.open(t.upload)
			if err != nil {
				return nil, 0, err
			}
			if f, ok := file.(*os.File); ok {
				if info, err := f.Stat(); err == nil && info.Mode().IsRegular() {
					return file, info.Size(), nil
				}
			}
			return file, -1, nil
		}
		return nil
	case len(t.forms) > 0:
		body, contentType, err := t.multipart()
		if err != nil {
			return err
		}
		q.method = "POST"
		q.header.Set("Content-Type", contentType)
		q.body = func() (io.ReadCloser, int64, error) { return body.Open(), body.Size, nil }
		return nil
	case len(t.data) == 0:
		return nil
	}
	body, err := t.joinData()
	if err != nil {
		return err
	}
	if t.asQuery {
		if q.url.RawQuery != "" {
			body = "&" + body
		}
		q.url.RawQuery += body
		return nil
	}
	q.method = "POST"
	q.header.Set("Content-Type", "application/x-www-form-urlencoded")
	if t.data[0].kind == "json" {
		q.header.Set("Content-Type", "application/json")
		q.header.Set("Accept", "application/json")
	}
	q.setBytes([]byte(body))
	return nil
}

func (q *question) setBytes(body []byte) {
	q.body = func() (io.ReadCloser, int64, error) {
		return io.NopCloser(bytes.NewReader(body)), int64(len(body)), nil
	}
}

// joinData puts all -d and their relatives together, with & in between.
func (t *tool) joinData() (string, error) {
	var body strings.Builder
	for i, d := range t.data {
		text := d.text
		if d.kind == "urlencode" {
			var err error
			if text, err = t.encode(text); err != nil {
				return "", err
			}
		} else if name, isFile := strings.CutPrefix(text, "@"); isFile && d.kind != "raw" {
			var err error
			if text, err = t.readFile(name); err != nil {
				return "", err
			}
			if d.kind == "data" {
				text = strings.NewReplacer("\r", "", "\n", "", "\x00", "").Replace(text)
			}
		}
		if i > 0 && d.kind != "json" {
			body.WriteByte('&')
		}
		body.WriteString(text)
	}
	return body.String(), nil
}

func (t *tool) encode(text string) (string, error) {
	name, at := "", strings.IndexAny(text, "=@")
	if at >= 0 {
		name = text[:at]
		isFile := text[at] == '@'
		text = text[at+1:]
		if isFile {
			var err error
			if text, err = t.readFile(text); err != nil {
				return "", err
			}
		}
	}
	if name != "" {
		name += "="
	}
	return name + url.QueryEscape(text), nil
}

// request makes the request to send now.
func (q *question) request(ctx context.Context) (*http.Request, error) {
	request := (&http.Request{Method: q.method, URL: q.url, Header: q.header.Clone(), Host: q.host}).WithContext(ctx)
	if q.body != nil {
		body, length, err := q.body()
		if err != nil {
			return nil, err
		}
		request.Body, request.ContentLength = body, length
		if length == 0 {
			body.Close()
			request.Body = http.NoBody
		}
	}
	return request, nil
}
