package curl

import (
	"fmt"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"
)

// outputName returns the file for the response, or "" for standard output.
func (x *exchange) outputName() (string, error) {
	t, name := x.tool, ""
	switch {
	case x.index < len(t.outputs):
		name = t.outputs[x.index]
	case t.remoteName && strings.HasSuffix(x.firstPath, "/"):
		return "", failf(23, "Remote file name has no length")
	case t.remoteName:
		name = path.Base(x.firstPath)
	}
	if name == "" || name == "-" {
		return "", nil
	}
	if t.outputDir != "" {
		name = filepath.Join(t.outputDir, name)
	}
	return name, nil
}

// askToResume adds the range of -C to a request.
func (x *exchange) askToResume(q *question) (err error) {
	switch at := x.tool.resumeAt; {
	case at == "":
	case q.body != nil:
		return failf(2, "option -C: an upload cannot be resumed")
	case at == "-":
		name, _ := x.outputName() // output reports the error
		if info, err := os.Stat(name); err == nil {
			x.offset = info.Size()
		}
	default:
		if x.offset, err = strconv.ParseInt(at, 10, 64); err != nil || x.offset < 0 {
			return failf(2, "option -C: expected a proper numerical parameter")
		}
	}
	if x.offset > 0 {
		q.header.Set("Range", fmt.Sprintf("bytes=%d-", x.offset))
	}
	return nil
}

// checkResumed keeps anything but the rest of the file from being appended to it.
func (x *exchange) checkResumed() (isComplete bool, err error) {
	fails := x.status() >= 400 && x.tool.failEarly
	switch {
	case x.offset == 0, x.tool.head:
	case x.status() == http.StatusRequestedRangeNotSatisfiable, x.status() == http.StatusOK && x.response.ContentLength == x.offset:
		return true, nil
	case !fails && !strings.HasPrefix(x.response.Header.Get("Content-Range"), fmt.Sprintf("bytes %d-", x.offset)):
		return false, failf(33, "HTTP server doesn't seem to support byte ranges. Cannot resume.")
	}
	return false, nil
}
