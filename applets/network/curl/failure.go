package curl

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"net/textproto"
	"os"
	"regexp"
	"strings"
	"syscall"
	"time"
)

// late names the time that ran out, which only the exchange knows.
func (x *exchange) late(err error) error {
	if err == nil {
		return nil
	}
	passed := time.Since(x.start).Milliseconds()
	var dial *net.OpError
	isDial := errors.As(err, &dial) && dial.Op == "dial"
	switch {
	case errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded) || isDial && dial.Timeout():
		if x.connected.IsZero() {
			return failf(28, "Connection timed out after %d milliseconds", passed)
		}
		return failf(28, "Operation timed out after %d milliseconds with %d bytes received", passed, x.received)
	case isDial && !errors.As(err, new(*net.DNSError)):
		if x.tool.unixSocket != "" {
			return failf(7, "Failed to connect to %s: %s", x.tool.unixSocket, plain(dial.Err))
		}
		port := cmp.Or(x.url.Port(), map[string]string{"http": "80", "https": "443"}[x.url.Scheme])
		return failf(7, "Failed to connect to %s port %s after %d ms: Couldn't connect to server", x.url.Hostname(), port, passed)
	}
	return err
}

// isNotHTTP reports whether the server has sent something that no status line begins with.
func (r *recorder) isNotHTTP() bool {
	const example = "HTTP/1.1 200 " // completes a line that was cut short
	r.mu.Lock()
	defer r.mu.Unlock()
	line := string(r.received) + example[min(len(r.received), len(example)):]
	return !regexp.MustCompile(`^HTTP/\d\.\d +\d{3}\s`).MatchString(line)
}

// isBadHeader reports whether a response has a header that cannot be parsed. net/http has no type for a bad length.
func isBadHeader(err error) bool {
	return errors.As(err, new(textproto.ProtocolError)) || strings.Contains(err.Error(), "bad Content-Length")
}

// classify finds curl's number for an error.
func classify(err error) *failure {
	var known *failure
	var name *net.DNSError
	var certificate *tls.CertificateVerificationError
	var operation *net.OpError
	switch {
	case errors.As(err, &known):
		return known
	case errors.As(err, &name):
		return &failure{6, "Could not resolve host: " + name.Name}
	case errors.As(err, &certificate):
		return &failure{60, certificateProblem(certificate)}
	case errors.Is(err, syscall.ECONNRESET):
		return &failure{56, "Recv failure: Connection reset by peer"}
	case errors.As(err, &operation) && operation.Op == "proxyconnect":
		return &failure{56, "CONNECT tunnel failed: " + plain(err)}
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return &failure{52, "Empty reply from server"}
	}
	return &failure{56, err.Error()}
}

func certificateProblem(err error) string {
	var unknown x509.UnknownAuthorityError
	var invalid x509.CertificateInvalidError
	var host x509.HostnameError
	switch {
	case errors.As(err, &host):
		return "SSL: no alternative certificate subject name matches target host name '" + host.Host + "'"
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired:
		return "SSL certificate problem: certificate has expired"
	case errors.As(err, &unknown) && unknown.Cert != nil && unknown.Cert.Issuer.String() == unknown.Cert.Subject.String():
		return "SSL certificate problem: self-signed certificate"
	case errors.As(err, &unknown):
		return "SSL certificate problem: unable to get local issuer certificate"
	}
	return "SSL certificate problem: " + plain(err)
}
