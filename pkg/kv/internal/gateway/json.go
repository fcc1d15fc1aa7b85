package gateway

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net/http"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
)

// requests reads one JSON value after another.
type requests struct {
	decoder *json.Decoder
	body    *limited
}

func newRequests(body io.Reader, most int64) *requests {
	l := &limited{body: body, most: most, left: most}
	return &requests{json.NewDecoder(l), l}
}

// next reads a message. Fields that it does not have are ignored, as etcd does. The error is
// io.EOF when there is none, and otherwise a status.
func (r *requests) next(message proto.Message) error {
	r.body.left = r.body.most
	var raw json.RawMessage
	err := r.decoder.Decode(&raw)
	switch {
	case errors.Is(err, io.EOF):
		return io.EOF
	case errors.Is(err, errTooLarge):
		return err
	case err == nil:
		err = protojson.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(raw, message)
	}
	if err != nil {
		return status.Error(codes.InvalidArgument, err.Error())
	}
	return nil
}

var errTooLarge = status.Error(codes.ResourceExhausted, "etcdserver: request is too large")

// limited reads no more than most bytes for one message.
type limited struct {
	body       io.Reader
	most, left int64
}

func (l *limited) Read(p []byte) (int, error) {
	if l.left <= 0 {
		return 0, errTooLarge
	}
	n, err := l.body.Read(p[:min(int64(len(p)), l.left)])
	l.left -= int64(n)
	return n, err
}

// encode returns a message as one line of JSON, with the names that its fields have in the
// description.
func encode(message proto.Message) ([]byte, error) {
	data, err := protojson.MarshalOptions{UseProtoNames: true}.Marshal(message)
	if err != nil {
		return nil, status.Errorf(codes.Internal, "cannot encode the response: %v", err)
	}
	// protojson varies its blanks on purpose; people grep.
	var line bytes.Buffer
	line.Grow(len(data))
	err = json.Compact(&line, data)
	return line.Bytes(), err
}

// fail answers with an error in the place of a message.
func fail(w http.ResponseWriter, err error) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(httpStatus(status.Code(err)))
	line, err := encode(status.Convert(err).Proto())
	if err == nil {
		w.Write(line)
	}
}

// httpStatus maps codes as google.api.http does.
func httpStatus(code codes.Code) int {
	switch code {
	case codes.OK:
		return http.StatusOK
	case codes.Canceled:
		return 499 // the client went away
	case codes.InvalidArgument, codes.FailedPrecondition, codes.OutOfRange:
		return http.StatusBadRequest
	case codes.DeadlineExceeded:
		return http.StatusGatewayTimeout
	case codes.NotFound:
		return http.StatusNotFound
	case codes.AlreadyExists, codes.Aborted:
		return http.StatusConflict
	case codes.PermissionDenied:
		return http.StatusForbidden
	case codes.Unauthenticated:
		return http.StatusUnauthorized
	case codes.ResourceExhausted:
		return http.StatusTooManyRequests
	case codes.Unimplemented:
		return http.StatusNotImplemented
	case codes.Unavailable:
		return http.StatusServiceUnavailable
	}
	return http.StatusInternalServerError
}
