package notify

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"
	"unicode"

	"github.com/corebox-os/corebox/pkg/base/redact"
	"github.com/corebox-os/corebox/pkg/cluster/notifyconf"
	"github.com/corebox-os/corebox/pkg/model/advice"
	"github.com/corebox-os/corebox/pkg/model/finding"
)

const (
	// maxMessage, in bytes, is below Discord's limit of 2,000 characters. Twice that is below ntfy's 4 KiB.
	maxMessage     = 1700
	maxLine        = 400
	maxResponse    = 1 << 10
	requestTimeout = 10 * time.Second
)

// message returns a text with as much of the news as fits, and that part. Warnings, ends and updates come last.
func (n news) message() (text string, part news) {
	var lines strings.Builder
	left := 0
	fits := func(entry string) bool {
		if left > 0 || lines.Len()+len(entry) > maxMessage {
			left++
			return false
		}
		lines.WriteString(entry + "\n")
		return true
	}
	for _, severity := range []finding.Severity{finding.Problem, finding.Warning} {
		for _, f := range n.begun {
			next, where := f.Next()
			if f.Severity == severity && fits("PROBLEM "+plain(f.Line())+"\nNext, on "+plain(where+": "+next.Line(advice.Words{}))) {
				part.begun = append(part.begun, f)
			}
		}
	}
	for _, e := range n.ended {
		if fits(e.String()) {
			part.ended = append(part.ended, e)
		}
	}
	for _, u := range n.updates {
		if fits(u.String()) {
			part.updates = append(part.updates, u)
		}
	}
	if left > 0 {
		return fmt.Sprintf("%s%d more will follow; see 'nodectl problems'", &lines, left), part
	}
	return strings.TrimSuffix(lines.String(), "\n"), part
}

func (e end) String() string {
	if e.nodeIsGone {
		return "CLOSED " + plain(e.subject) + ": the node is no longer in the cluster"
	}
	return "RESOLVED " + plain(e.subject)
}

// plain keeps what a node reports from adding lines, from disguising a link, and from calling everybody in a chat.
func plain(text string) string {
	text = strings.Join(strings.FieldsFunc(redact.URLs(text), func(r rune) bool { return !unicode.IsPrint(r) }), " ")
	text = strings.NewReplacer("<", "< ", "](", "] (", "@everyone", "@ everyone", "@here", "@ here").Replace(text)
	return strings.ToValidUTF8(text[:min(len(text), maxLine)], "")
}

// post sends a message to the webhook. In a template that is JSON, the placeholder is within a string.
func post(ctx context.Context, s notifyconf.Settings, message string) error {
	template, contentType := cmp.Or(s.Template, notifyconf.DefaultTemplate), "text/plain; charset=utf-8"
	if json.Valid([]byte(template)) {
		quoted, _ := json.Marshal(message) // every string encodes
		message, contentType = string(quoted[1:len(quoted)-1]), "application/json"
	}
	request, err := http.NewRequest(http.MethodPost, s.Webhook, strings.NewReader(strings.ReplaceAll(template, notifyconf.Placeholder, message)))
	if err != nil {
		return notifyconf.ErrURL
	}
	request.Header.Set("Content-Type", contentType)
	return send(ctx, request)
}

func beat(ctx context.Context, s notifyconf.Settings) error {
	request, err := http.NewRequest(http.MethodGet, s.Heartbeat, nil)
	if err != nil {
		return notifyconf.ErrURL
	}
	return send(ctx, request)
}

// send follows no redirect, which would drop the message or pass the URL on. Its error is public,
// so it has only the host, and nothing of the response's body.
func send(ctx context.Context, request *http.Request) error {
	client := http.Client{
		Timeout:       requestTimeout,
		Transport:     &http.Transport{Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true, MaxResponseHeaderBytes: 64 << 10},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	request.Header.Set("User-Agent", "corebox")
	response, err := client.Do(request.WithContext(ctx))
	if withURL, found := errors.AsType[*url.Error](err); found {
		err = withURL.Err
	}
	if withPorts, found := errors.AsType[*net.OpError](err); found {
		err = withPorts.Err
	}
	if err != nil {
		return fmt.Errorf("cannot reach %s: %w", request.URL.Host, err)
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode/100 != 2 {
		return fmt.Errorf("%s responds with %d %s", request.URL.Host, response.StatusCode, http.StatusText(response.StatusCode))
	}
	body, _ := io.ReadAll(io.LimitReader(response.Body, maxResponse)) // without it, the status counts
	if refusal := refusalIn(body); refusal != "" {
		return fmt.Errorf("%s %s", request.URL.Host, refusal)
	}
	if request.Method == http.MethodGet && isWebPage(body) { // any dashboard or login page answers a GET
		return fmt.Errorf("%s responds with a web page, so this is not the URL that a monitor gives for pings", request.URL.Host)
	}
	return nil
}

func isWebPage(body []byte) bool {
	text := strings.ToLower(string(body))
	return strings.Contains(text, "<!doctype html") || strings.Contains(text, "<html")
}

// refusalIn returns what a receiver means by a body that refuses the request despite the status 200, or "".
// The two texts are part of the pinging API of Healthchecks. Uptime Kuma and Slack have the field "ok", DingTalk and WeCom "errcode".
func refusalIn(body []byte) string {
	switch strings.TrimSpace(string(body)) {
	case "OK (not found)":
		return "has no check with this URL"
	case "OK (rate limited)":
		return "has ignored the request, because it gets too many"
	}
	result := struct {
		OK      bool
		Errcode int
	}{OK: true}
	if json.Unmarshal(body, &result) == nil && (!result.OK || result.Errcode != 0) {
		return "has refused the request"
	}
	return ""
}
