package remote

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/model/gitsource"
)

// A refusal is a failure that may ask the client to wait.
type refusal struct {
	text   string
	status int // of HTTP
	wait   time.Duration
}

func (r refusal) Error() string { return r.text }

// RetryAfter returns how long the server wants no further request after an error of this package. That is 0 to 24 hours.
func RetryAfter(err error) time.Duration {
	refused, _ := errors.AsType[refusal](err)
	return refused.wait
}

func refusalOf(response *http.Response, now time.Time) refusal {
	r := refusal{status: response.StatusCode, wait: waitOf(response.Header, now)}
	isSignIn := r.status == http.StatusNonAuthoritativeInfo // Azure DevOps' response to a wrong token
	isDenied := r.status == http.StatusUnauthorized || r.status == http.StatusForbidden || isSignIn
	switch {
	case isDenied && r.wait == 0: // GitHub limits the rate with status 403
		r.text = fmt.Sprintf("the server denies access (status %d); check the token that --secret names", r.status)
	case r.status == http.StatusNotFound:
		r.text = "the server has no such repository, or hides it without a token (status 404)"
	default:
		r.text = fmt.Sprintf("the server responds with status %d", r.status)
	}
	if reason := reasonOf(response); reason != "" {
		r.text += "; it says: " + reason
	}
	return r
}

// reasonOf returns the server's own words. A web page has too many others.
func reasonOf(response *http.Response) string {
	_, reason, _ := strings.Cut(response.Status, " ")
	if !strings.Contains(response.Header.Get("Content-Type"), "html") {
		body, _ := io.ReadAll(io.LimitReader(response.Body, 16<<10)) // as much as there is
		if words := strings.Fields(string(body)); len(words) > 0 {
			reason = strings.Join(words, " ")
		}
	}
	if strings.EqualFold(reason, http.StatusText(response.StatusCode)) {
		return ""
	}
	return reason
}

// waitOf reads Retry-After, which has seconds or a date by the server's clock (RFC 9110, section 10.2.3).
func waitOf(header http.Header, now time.Time) time.Duration {
	value := header.Get("Retry-After")
	if seconds, err := strconv.ParseUint(value, 10, 32); err == nil {
		return min(time.Duration(seconds)*time.Second, gitsource.MaxInterval)
	}
	until, err := http.ParseTime(value)
	if err != nil {
		return 0
	}
	if sent, err := http.ParseTime(header.Get("Date")); err == nil {
		now = sent
	}
	return min(max(until.Sub(now), 0), gitsource.MaxInterval)
}
