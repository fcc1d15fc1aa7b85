package rpc

import (
	"context"
	"encoding/base64"
	"fmt"
	"log"
	"math"
	"net/http"
	"strconv"
	"strings"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

// maxHeaders is how many bytes the headers of a request may have, encoded or not.
const maxHeaders = 64 << 10

// headers is a block of them that comes in one frame or more.
type headers struct {
	decoder *hpack.Decoder
	stream  uint32 // 0 when the last block is complete
	block   []byte // of the frames before this one
	ended   bool   // the client says no more than this
}

// header takes the begin of a call. There are none at its end: so gRPC wants it.
func (c *conn) header(f frame) (on bool, err error) {
	h, block := &c.headers, f.payload
	if f.kind == http2.FrameHeaders {
		if block, err = f.unpad(); err != nil {
			return false, err
		}
		if f.flags.Has(http2.FlagHeadersPriority) {
			if len(block) < 5 {
				return false, http2.ConnectionError(http2.ErrCodeProtocol)
			}
			block = block[5:]
		}
		h.stream, h.ended = f.stream, f.flags.Has(http2.FlagHeadersEndStream)
	}
	if h.stream == 0 || h.stream%2 == 0 {
		return false, http2.ConnectionError(http2.ErrCodeProtocol)
	}
	if len(h.block)+len(block) > maxHeaders {
		return false, http2.ConnectionError(http2.ErrCodeEnhanceYourCalm)
	}
	if !f.flags.Has(http2.FlagHeadersEndHeaders) {
		h.block = append(h.block, block...)
		return true, nil
	}
	if len(h.block) > 0 {
		block = append(h.block, block...)
	}
	stream := h.stream
	h.stream, h.block = 0, nil
	r := &request{md: metadata.MD{}}
	h.decoder.SetEmitFunc(r.add)
	if _, err := h.decoder.Write(block); err != nil || h.decoder.Close() != nil {
		return false, http2.ConnectionError(http2.ErrCodeCompression)
	}
	if stream <= c.newest {
		return false, http2.ConnectionError(http2.ErrCodeStreamClosed)
	}
	c.newest = stream
	return c.begin(stream, r, h.ended)
}

// A request is what the headers of a call say.
type request struct {
	method, path, scheme string
	kind, encoding       string
	timeout              time.Duration // 0 for none
	md                   metadata.MD
	size                 int
	regular              bool // the fields that begin with a colon are over
	malformed            bool // as HTTP/2 sees it (RFC 9113, section 8.2)
	wrong                error
}

func (r *request) add(f hpack.HeaderField) {
	if http2.VerboseLogs {
		log.Printf("http2: decoded hpack field %+v", f) // as golang.org/x/net does with GODEBUG=http2debug=2
	}
	if r.size += len(f.Name) + len(f.Value) + 32; r.size > maxHeaders {
		r.md, r.wrong = metadata.MD{}, status.Error(codes.ResourceExhausted, "the headers are too large")
		return
	}
	r.malformed = r.malformed || f.IsPseudo() && r.regular
	r.regular = r.regular || !f.IsPseudo()
	set := func(field *string) {
		r.malformed = r.malformed || *field != ""
		*field = f.Value
	}
	switch f.Name {
	case ":method":
		set(&r.method)
	case ":path":
		set(&r.path)
	case ":scheme":
		set(&r.scheme)
	case "grpc-encoding":
		r.encoding = f.Value
	case "grpc-timeout":
		timeout, err := parseTimeout(f.Value)
		if err != nil {
			r.wrong = status.Errorf(codes.Internal, "malformed grpc-timeout: %v", err)
		}
		r.timeout = max(timeout, 1) // 0 has expired
	case "te", "grpc-message-type", "grpc-message", "grpc-status":
	case "content-type":
		r.kind = f.Value
		fallthrough
	default:
		if f.IsPseudo() && f.Name != ":authority" || f.Name == "connection" || strings.ToLower(f.Name) != f.Name {
			r.malformed = true
		}
		value := f.Value
		if strings.HasSuffix(f.Name, "-bin") {
			data, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(value, "="))
			if err != nil {
				r.wrong = status.Errorf(codes.Internal, "malformed binary metadata %q in header %q: %v", value, f.Name, err)
			}
			value = string(data)
		}
		r.md[f.Name] = append(r.md[f.Name], value)
	}
}

// parseTimeout reads up to eight digits and a unit.
func parseTimeout(s string) (time.Duration, error) {
	if len(s) < 2 || len(s) > 9 {
		return 0, fmt.Errorf("%q has a wrong length", s)
	}
	unit, ok := map[byte]time.Duration{
		'H': time.Hour, 'M': time.Minute, 'S': time.Second, 'm': time.Millisecond, 'u': time.Microsecond, 'n': time.Nanosecond,
	}[s[len(s)-1]]
	n, err := strconv.ParseUint(s[:len(s)-1], 10, 63)
	if !ok || err != nil {
		return 0, fmt.Errorf("%q is not a duration", s)
	}
	return time.Duration(min(n, uint64(math.MaxInt64/unit))) * unit, nil
}

// check returns why there is no call, and the status that HTTP has for it.
func (r *request) check() (httpStatus int, why error) {
	switch {
	case r.method != http.MethodPost:
		return http.StatusMethodNotAllowed, status.Errorf(codes.Internal, "Received a HEADERS frame with :method %q which should be POST", r.method)
	case r.kind != "application/grpc" && !strings.HasPrefix(r.kind, "application/grpc+") && !strings.HasPrefix(r.kind, "application/grpc;"):
		return http.StatusUnsupportedMediaType, status.Errorf(codes.InvalidArgument, "invalid gRPC request content-type %q", r.kind)
	case r.wrong != nil:
		return http.StatusBadRequest, r.wrong
	case r.encoding != "" && r.encoding != "identity" && r.encoding != "gzip":
		return http.StatusOK, status.Errorf(codes.Unimplemented, "grpc: Decompressor is not installed for grpc-encoding %q", r.encoding)
	}
	return http.StatusOK, nil
}

// find returns the method that a request is for.
func (s *Server) find(path string) (*method, error) {
	if m := s.methods[path]; m != nil {
		return m, nil
	}
	service, name, ok := strings.Cut(strings.TrimPrefix(path, "/"), "/")
	if !ok {
		return nil, status.Errorf(codes.Unimplemented, "malformed method name: %q", path)
	}
	if _, ok := s.services[service]; !ok {
		return nil, status.Errorf(codes.Unimplemented, "unknown service %v", service)
	}
	return nil, status.Errorf(codes.Unimplemented, "unknown method %v for service %v", name, service)
}

// context returns that of a call, without its end.
func (r *request) context(parent context.Context) context.Context {
	return metadata.NewIncomingContext(parent, r.md)
}

// maxStatusText bounds the message of a status, which may quote a request.
const maxStatusText = 4 << 10

// encodeText writes a status' message so that a header can hold it.
func encodeText(s string) string {
	plain := func(c byte) bool { return c >= ' ' && c <= '~' && c != '%' }
	if len(s) > maxStatusText {
		s = s[:maxStatusText] + "..."
	}
	var out strings.Builder
	for _, c := range []byte(strings.ToValidUTF8(s, "\uFFFD")) {
		if plain(c) {
			out.WriteByte(c)
		} else {
			fmt.Fprintf(&out, "%%%02X", c)
		}
	}
	return out.String()
}
