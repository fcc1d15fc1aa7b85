package api

import (
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/box/shim"
)

// logWriter returns a function that shows lines of a log as the process's output.
func logWriter(w io.Writer, v view, timestamps bool) func(engine.Line) error {
	return func(line engine.Line) error {
		kind := byte(shim.Stdout)
		if line.Stream == "stderr" {
			kind = shim.Stderr
		}
		if kind == shim.Stdout && !v.stdout || kind == shim.Stderr && !v.stderr {
			return nil
		}
		text := line.Log
		if timestamps {
			text = line.Time.Format("2006-01-02T15:04:05.000000000Z07:00") + " " + text
		}
		var frame []byte
		if !v.tty {
			frame = shim.AppendFrame(nil, kind, len(text))
		}
		_, err := w.Write(append(frame, text...))
		return err
	}
}

func (a *API) logs(w http.ResponseWriter, r *http.Request, c *engine.Container) error {
	v := view{stdout: flag(r, "stdout"), stderr: flag(r, "stderr"), tty: c.Record().Config.Tty}
	if !v.stdout && !v.stderr {
		return invalid("Bad parameters: you must choose at least one stream")
	}
	q := engine.LogQuery{Tail: -1, Follow: flag(r, "follow")}
	if n, err := strconv.Atoi(r.FormValue("tail")); err == nil {
		q.Tail = n
	}
	err := a.Engine.HasLog(c)
	if err != nil {
		return err
	}
	if q.Since, err = parseTime(r.FormValue("since")); err != nil {
		return err
	}
	if q.Until, err = parseTime(r.FormValue("until")); err != nil {
		return err
	}
	kind := multiplexedStream
	if v.tty || older(r, 42) {
		kind = rawStream
	}
	w.Header().Set("Content-Type", kind)
	out := flushed(w)
	if err := out.control.Flush(); err != nil {
		return nil
	}
	write, before := logWriter(out, v, flag(r, "timestamps")), ""
	if flag(r, "details") {
		before = details(c.Record()) + " "
	}
	err = a.Engine.Logs(r.Context(), c, q, func(line engine.Line) error {
		line.Log = before + line.Log
		return write(line)
	})
	if err != nil && r.Context().Err() == nil {
		a.Log.WithError(err).Warn("log streaming was interrupted")
	}
	return nil
}

// details returns the labels and variables that a container's log options name, as "a=1,b=2".
func details(r engine.Record) string {
	found := url.Values{}
	for key, value := range r.LogAttributes() {
		found.Set(key, value)
	}
	return strings.ReplaceAll(found.Encode(), "&", ",")
}
