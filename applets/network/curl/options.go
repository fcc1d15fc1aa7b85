package curl

import (
	"slices"
	"strings"

	"github.com/pborman/getopt/v2"

	"github.com/corebox-os/corebox/pkg/base/cli"
)

// options are what the command line said.
type options struct {
	method, output, userAgent, referer, user, bearer, byteRange, writeFormat     string
	cookies, cookieJar, dumpHeader, upload, unixSocket, proxy, noProxy           string
	cacert, cert, key, protocols                                                 string
	headers, resolve, forms, urls, outputs                                       texts
	data                                                                         []datum
	asQuery, head, include, location, trusted, insecure, failEarly, failWithBody bool
	silent, showError, verbose, remoteName, compressed, createDirs               bool
	http1, http2, ipv4, ipv6, tls12, tls13, retryAll, retryRefused               bool
	resumeAt, redirectProtocols, outputDir                                       string
	retryMaxTime                                                                 float64
	showsVersion                                                                 bool
	maxRedirs, retry                                                             int
	connectTimeout, maxTime, retryDelay                                          float64
}

// texts is an option that may be given many times and keeps its commas.
type texts []string

func (t *texts) Set(value string, _ getopt.Option) error { *t = append(*t, value); return nil }
func (t *texts) String() string                          { return strings.Join(*t, " ") }

// A datum is one part of the body, in the order of the command line.
type datum struct{ kind, text string }

type dataOption struct {
	to   *[]datum
	kind string
}

func (d dataOption) Set(value string, _ getopt.Option) error {
	*d.to = append(*d.to, datum{d.kind, value})
	return nil
}
func (d dataOption) String() string { return "" }

func (t *tool) parse(c *cli.Call) ([]string, error) {
	t.maxRedirs = 50
	var ignored bool
	o := c.Options("URL...", `curl -fsSL https://example.org/file -o file
curl -X PUT -d value=1 http://127.0.0.1:2379/v2/keys/a
curl --unix-socket /run/boxd.sock http://box/version
curl -s -o /dev/null -w '%{http_code}\n' https://example.org/`)
	o.Value(&t.method, 'X', "request", "METHOD", "request method")
	o.Value(dataOption{&t.data, "data"}, 'd', "data", "DATA", "POST DATA, or @FILE, as form data")
	o.Value(dataOption{&t.data, "data"}, 0, "data-ascii", "DATA", "like --data")
	o.Value(dataOption{&t.data, "raw"}, 0, "data-raw", "DATA", "like --data, but @ is not special")
	o.Value(dataOption{&t.data, "binary"}, 0, "data-binary", "DATA", "like --data, but keep the newlines of @FILE")
	o.Value(dataOption{&t.data, "urlencode"}, 0, "data-urlencode", "DATA", "POST URL-encoded data: DATA, NAME=DATA, @FILE or NAME@FILE")
	o.Value(dataOption{&t.data, "json"}, 0, "json", "DATA", "send and accept JSON")
	o.Flag(&t.asQuery, 'G', "get", "send the data as the query string of a GET")
	o.Value(&t.forms, 'F', "form", "NAME=DATA", "send multipart/form-data; @FILE attaches a file, <FILE its text")
	o.Value(&t.upload, 'T', "upload-file", "FILE", "PUT a file; - is standard input")
	o.Value(&t.headers, 'H', "header", "LINE", "add a header; 'Name:' removes one, @FILE reads lines")
	o.Value(&t.userAgent, 'A', "user-agent", "NAME", "User-Agent header")
	o.Value(&t.referer, 'e', "referer", "URL", "Referer header")
	o.Value(&t.user, 'u', "user", "USER:PASSWORD", "basic authentication")
	o.Value(&t.bearer, 0, "oauth2-bearer", "TOKEN", "bearer token")
	o.Value(&t.cookies, 'b', "cookie", "DATA", "send cookies: NAME=VALUE, or a file of them")
	o.Value(&t.cookieJar, 'c', "cookie-jar", "FILE", "save the cookies")
	o.Value(&t.byteRange, 'r', "range", "RANGE", "request a byte range, such as 0-99")
	o.Value(&t.resumeAt, 'C', "continue-at", "OFFSET", "resume a download; - takes the size of the output file")
	o.Flag(&t.head, 'I', "head", "send a HEAD request and print the headers")
	o.Flag(&t.include, 'i', "include", "print the headers too")
	o.Value(&t.dumpHeader, 'D', "dump-header", "FILE", "write the headers to a file")
	o.Value(&t.outputs, 'o', "output", "FILE", "write to a file; once for each URL")
	o.Flag(&t.remoteName, 'O', "remote-name", "write to a file named after the URL")
	o.Value(&t.outputDir, 0, "output-dir", "DIR", "directory for -o and -O")
	o.Flag(&t.createDirs, 0, "create-dirs", "create the directories for -o")
	o.Flag(&ignored, 'N', "no-buffer", "disable output buffering (always the case)")
	o.Flag(&t.location, 'L', "location", "follow redirects")
	o.Flag(&t.trusted, 0, "location-trusted", "like -L, and send credentials to other hosts too")
	o.Value(&t.maxRedirs, 0, "max-redirs", "N", "follow at most N redirects (50)")
	o.Flag(&t.failEarly, 'f', "fail", "exit with 22 on an HTTP error, print no body")
	o.Flag(&t.failWithBody, 0, "fail-with-body", "exit with 22 on an HTTP error, print the body")
	o.Flag(&t.silent, 's', "silent", "suppress errors")
	o.Flag(&t.showError, 'S', "show-error", "with -s: still print errors")
	o.Flag(&ignored, '#', "progress-bar", "accepted for compatibility; progress is never shown")
	o.Flag(&ignored, 0, "no-progress-meter", "accepted for compatibility")
	o.Flag(&t.verbose, 'v', "verbose", "print request and response details")
	o.Value(&t.writeFormat, 'w', "write-out", "FORMAT", "print variables at the end, as in '%{http_code}\\n'")
	o.Flag(&t.compressed, 0, "compressed", "request a compressed response and decompress it")
	o.Value(&t.connectTimeout, 0, "connect-timeout", "SECONDS", "connection timeout")
	o.Value(&t.maxTime, 'm', "max-time", "SECONDS", "timeout for the whole transfer")
	o.Value(&t.retry, 0, "retry", "N", "retry N times on transient errors")
	o.Value(&t.retryDelay, 0, "retry-delay", "SECONDS", "delay between retries")
	o.Value(&t.retryMaxTime, 0, "retry-max-time", "SECONDS", "start no retry after this time")
	o.Flag(&t.retryAll, 0, "retry-all-errors", "retry on any error")
	o.Flag(&t.retryRefused, 0, "retry-connrefused", "retry when the connection is refused")
	o.Flag(&t.insecure, 'k', "insecure", "skip server certificate verification")
	o.Value(&t.cacert, 0, "cacert", "FILE", "CA bundle for verifying the server")
	o.Value(&t.cert, 'E', "cert", "FILE", "client certificate")
	o.Value(&t.key, 0, "key", "FILE", "private key, if not in the certificate file")
	o.Flag(&ignored, '1', "tlsv1", "TLS 1.0 or newer; 1.2 is the oldest that is used")
	o.Flag(&t.tls12, 0, "tlsv1.2", "TLS 1.2 or newer")
	o.Flag(&t.tls13, 0, "tlsv1.3", "TLS 1.3 or newer")
	o.Value(&t.protocols, 0, "proto", "=LIST", "allow only these schemes, as in '=https'")
	o.Value(&t.redirectProtocols, 0, "proto-redir", "=LIST", "the same, for redirects only")
	o.Value(&t.unixSocket, 0, "unix-socket", "PATH", "connect to a unix socket")
	o.Value(&t.resolve, 0, "resolve", "HOST:PORT:ADDR", "use this address for a host")
	o.Value(&t.proxy, 'x', "proxy", "URL", "use this proxy")
	o.Value(&t.noProxy, 0, "noproxy", "LIST", "hosts that bypass the proxy")
	o.Flag(&t.http1, 0, "http1.1", "use HTTP/1.1")
	o.Flag(&t.http2, 0, "http2", "use HTTP/2 if the server supports it (default)")
	o.Flag(&t.ipv4, '4', "ipv4", "only IPv4")
	o.Flag(&t.ipv6, '6', "ipv6", "only IPv6")
	o.Value(&t.urls, 0, "url", "URL", "URL to fetch")
	o.Flag(&ignored, 'g', "globoff", "take [] and {} in URLs literally (always the case)")
	o.Flag(&ignored, 'q', "disable", "read no .curlrc (always the case)")
	o.Flag(&t.showsVersion, 'V', "", "print the version and the protocols")
	o.ShortHelp()
	operands, err := o.Parse()
	if t.showsVersion && err == nil {
		err = c.PrintVersion()
	}
	if t.showsVersion || slices.Equal(c.Args, []string{"--version"}) {
		c.Out.WriteString("Protocols: http https\nFeatures: HTTP2 IPv6 SSL UnixSockets libz zstd\n")
	}
	t.location = t.location || t.trusted
	return append(operands, t.urls...), err
}
