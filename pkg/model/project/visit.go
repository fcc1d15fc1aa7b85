package project

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"
)

// A Status is the status code of an HTTP response.
type Status int

// NoResponse is the Status of a request that got none.
const NoResponse Status = 0

// IsAnswer reports whether a site works. A redirect, 401, 403 and 404 say that it does.
func (s Status) IsAnswer() bool { return s != NoResponse && s < http.StatusInternalServerError }

// String completes the sentence "the site ...".
func (s Status) String() string {
	if s == NoResponse {
		return "does not respond"
	}
	return fmt.Sprint("responds with ", int(s))
}

// A Visit is what one proxy knows of the responses of a site.
type Visit struct {
	// IsChecked says that Status comes from the last request. It is false for a site that is stopped, unchecked or new.
	IsChecked bool   `json:"checked,omitempty"`
	Status    Status `json:"status,omitempty"`
	// IsLasting says that the site has given no answer for some time.
	IsLasting bool `json:"lasting,omitempty"`
	// HasAnswered says that the site has ever given an answer, on any proxy.
	HasAnswered bool `json:"hasAnswered,omitempty"`
}

// Fails reports whether the last request got no answer.
func (v Visit) Fails() bool { return v.IsChecked && !v.Status.IsAnswer() }

// A FreshVisit is a Visit that a command has asked a proxy for.
type FreshVisit struct {
	Host string `json:"host"` // see Route.Name
	Visit
	// IsOverdue says that the response did not come while the command waited. The Visit then tells of an earlier request.
	IsOverdue bool `json:"overdue,omitempty"`
}

// CheckPath accepts the path of a Route, with or without a query.
func CheckPath(path string) error {
	const longest = 200
	_, err := url.ParseRequestURI(path)
	isOdd := strings.ContainsFunc(path, func(r rune) bool { return r <= ' ' || r > '~' || r == '#' })
	if err != nil || isOdd || !strings.HasPrefix(path, "/") || len(path) > longest {
		return fmt.Errorf("%.80q is no path such as /healthz: begin with a slash, and use up to %d characters of ASCII, without spaces and #", path, longest)
	}
	return nil
}
