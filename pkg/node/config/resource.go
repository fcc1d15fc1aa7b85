package config

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/coreos/ignition/v2/config/merge"
	"github.com/coreos/ignition/v2/config/v3_5/types"
	"github.com/vincent-petithory/dataurl"
)

// A Request asks for remote content.
type Request struct {
	URL    string
	Header http.Header
	Limit  int // bytes
	Object Object
	Transport
}

// Transport holds a config's settings for downloads.
type Transport struct {
	CAs      []byte // PEM, trusted besides the system's
	Proxy    types.Proxy
	Timeouts types.Timeouts
}

func (l *loader) configureTransport(c *Config) {
	merged, _ := merge.MergeStructTranscribe(types.Ignition{Proxy: l.transport.Proxy, Timeouts: l.transport.Timeouts}, c.Ignition)
	settings := merged.(types.Ignition)
	l.transport.Proxy, l.transport.Timeouts = settings.Proxy, settings.Timeouts
	for i, r := range c.Ignition.Security.TLS.CertificateAuthorities {
		path := fmt.Sprintf("ignition.security.tls.certificateAuthorities.%d", i)
		pem, ok := l.resource(c, r, path)
		if ok && !x509.NewCertPool().AppendCertsFromPEM(pem) {
			l.Errorf(c.At("%s", path), "no certificate in PEM format")
		}
		l.transport.CAs = append(append(l.transport.CAs, pem...), '\n')
	}
}

// resource returns the content that r refers to, and whether it could be had.
func (l *loader) resource(c *Config, r types.Resource, path string) ([]byte, bool) {
	at := c.At("%s.source", path)
	if r.Source == nil || l.FailedAt(at) {
		return nil, false
	}
	var data []byte
	var err error
	var object Object
	limit := MaxContent - l.content
	source := *r.Source
	scheme, _, _ := strings.Cut(source, ":")
	switch strings.ToLower(scheme) {
	case "":
	case "data":
		var url *dataurl.DataURL
		url, err = dataurl.DecodeString(source)
		if err == nil {
			data = url.Data
		}
	case "s3", "gs", "arn":
		source, object, err = objectURL(source)
		if err != nil {
			break
		}
		fallthrough
	case "http", "https":
		if l.Fetch == nil {
			l.Warnf(at, "remote content is not checked offline")
		}
		if l.Fetch == nil || l.Failed() { // a refused config is not worth waiting for
			return nil, false
		}
		request := Request{URL: source, Limit: limit, Object: object, Transport: l.transport}
		request.Header, err = r.HTTPHeaders.Parse()
		if err == nil {
			data, err = l.Fetch(request)
		}
	default:
		err = fmt.Errorf("not supported: %s URLs; use https, http or data", scheme)
	}
	if err == nil && r.Compression != nil && *r.Compression == "gzip" {
		data, err = gunzip(data, limit)
	}
	l.content += len(data)
	if l.content > MaxContent {
		err = fmt.Errorf("the config's content exceeds %d MiB in all", MaxContent>>20)
	}
	if err != nil {
		l.Errorf(at, "%v", err)
		return nil, false
	}
	if want := r.Verification.Hash; want != nil {
		if got := digest(data, *want); !strings.EqualFold(got, *want) {
			l.Errorf(c.At("%s.verification.hash", path), "does not match: the uncompressed content has %s", got)
			return nil, false
		}
	}
	return data, true
}

// digest hashes data with the function that like names.
func digest(data []byte, like string) string {
	if strings.HasPrefix(like, "sha256-") {
		return fmt.Sprintf("sha256-%x", sha256.Sum256(data))
	}
	return fmt.Sprintf("sha512-%x", sha512.Sum512(data))
}

func dataURL(text string) string {
	return "data:;base64," + base64.StdEncoding.EncodeToString([]byte(text))
}

func gunzip(data []byte, limit int) ([]byte, error) {
	r, err := gzip.NewReader(bytes.NewReader(data))
	if err != nil {
		return nil, fmt.Errorf("not gzip data: %w", err)
	}
	return ReadAll(r, limit)
}

// ReadAll is io.ReadAll that fails after limit bytes.
func ReadAll(r io.Reader, limit int) ([]byte, error) {
	data, err := io.ReadAll(io.LimitReader(r, int64(limit)+1))
	if len(data) > limit {
		err = fmt.Errorf("larger than the limit of %d MiB", limit>>20)
	}
	return data, err
}
