package stream

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"net/http"
	"strconv"
	"time"
)

// Options say which streams of a process a client wants. With a terminal there is no Stderr.
type Options struct{ Stdin, Stdout, Stderr, Terminal bool }

// A Size is that of a client's terminal, in characters.
type Size struct{ Width, Height uint16 }

// A Client is somebody who sees what a process prints, and types for it.
type Client struct {
	Stdin          io.Reader // nil for nothing
	Stdout, Stderr io.Writer // never nil
	Sizes          <-chan Size
}

// Versions of the protocol. From version 4 on its last word is a Status; before that it was a text.
const (
	version5 = "v5.channel.k8s.io" // the client can end the standard input of a WebSocket
	version4 = "v4.channel.k8s.io"
	version3 = "v3.channel.k8s.io" // terminals have a size
	version2 = "v2.channel.k8s.io"
	version1 = "channel.k8s.io"
)

// Process serves a client who wants to be connected with a process. run connects them and
// returns the process's exit code when it has ended.
func Process(w http.ResponseWriter, r *http.Request, o Options, run func(context.Context, *Client) (exitCode int, err error)) error {
	if o.Terminal {
		o.Stderr = false
	}
	if wantsWebsocket(r) {
		return overWebsocket(w, r, o, run)
	}
	s, err := upgrade(w, r, version4, version3, version2, version1)
	if err != nil {
		return err
	}
	defer s.CloseWait()
	c := &Client{Stdout: io.Discard, Stderr: io.Discard}
	wanted := map[string]bool{"error": true, "stdin": o.Stdin, "stdout": o.Stdout, "stderr": o.Stderr, "resize": o.Terminal && s.version >= version3}
	maps.DeleteFunc(wanted, func(_ string, isWanted bool) bool { return !isWanted })
	late := time.After(patience)
	var last io.WriteCloser
	var open []io.Closer
	for len(wanted) > 0 {
		select {
		case stream := <-s.opened:
			kind := stream.Headers().Get("streamType")
			if !wanted[kind] {
				return errors.New("the client has opened a stream of the kind " + strconv.Quote(kind))
			}
			delete(wanted, kind)
			switch kind {
			case "error":
				last = stream
				continue
			case "stdin":
				c.Stdin = stream
			case "stdout":
				c.Stdout = stream
			case "stderr":
				c.Stderr = stream
			case "resize":
				c.Sizes = sizes(stream)
			}
			open = append(open, stream)
		case <-late:
			return errors.New("the client did not open all streams in time")
		case <-s.CloseChan():
			return errors.New("the client disconnected")
		}
	}
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	go func() {
		select {
		case <-s.CloseChan():
			cancel()
		case <-ctx.Done():
		}
	}()
	code, err := run(ctx, c)
	for _, stream := range open {
		stream.Close()
	}
	if text := verdict(s.version, code, err); len(text) > 0 {
		last.Write(text)
	}
	last.Close() // fails when the client has read the end, and gone, before the write returns
	return nil
}

// sizes reads what a client says of its terminal until it has gone.
func sizes(from io.Reader) <-chan Size {
	all := make(chan Size)
	go func() {
		defer close(all)
		for decoder := json.NewDecoder(from); ; {
			var next Size
			if decoder.Decode(&next) != nil {
				return
			}
			all <- next
		}
	}()
	return all
}

// verdict is the last word to a client: how the process ended, or why there was none.
func verdict(version string, code int, err error) []byte {
	if version < version4 || version == version1 {
		switch {
		case err != nil:
			return []byte(err.Error())
		case code != 0:
			return []byte("command terminated with exit code " + strconv.Itoa(code))
		}
		return nil
	}
	type cause struct {
		Reason  string `json:"reason"`
		Message string `json:"message"`
	}
	type details struct {
		Causes []cause `json:"causes"`
	}
	status := struct { // of k8s.io/apimachinery/pkg/apis/meta/v1
		Metadata struct{} `json:"metadata"`
		Status   string   `json:"status"`
		Message  string   `json:"message,omitempty"`
		Reason   string   `json:"reason,omitempty"`
		Details  *details `json:"details,omitempty"`
		Code     int      `json:"code,omitempty"`
	}{Status: "Success"}
	switch {
	case err != nil:
		status.Status, status.Reason, status.Message, status.Code = "Failure", "InternalError", err.Error(), http.StatusInternalServerError
	case code != 0:
		status.Status, status.Reason = "Failure", "NonZeroExitCode"
		status.Message = "command terminated with non-zero exit code: " + strconv.Itoa(code)
		status.Details = &details{[]cause{{"ExitCode", strconv.Itoa(code)}}}
	}
	text, _ := json.Marshal(status) // cannot fail
	return text
}
