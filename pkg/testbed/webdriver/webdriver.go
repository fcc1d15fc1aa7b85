// Package webdriver drives headless Chromium by the W3C WebDriver protocol. Only tests import it.
package webdriver

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// A Browser can reach only 127.0.0.1. Its methods fail the test.
type Browser struct {
	t   *testing.T
	url string
}

// patience bounds each wait. It is long, because only a failing test uses it up, and a loaded host can take a minute to start Chromium.
const patience = 5 * time.Minute

// An Object holds the parameters of a command.
type Object = map[string]any

// New starts a browser, which ends with the test.
func New(t *testing.T, width, height int) *Browser {
	args := strings.Fields("--headless --disable-gpu --disable-quic --no-first-run --disable-background-networking --disable-component-update " +
		"--disable-sync --disable-dev-shm-usage --no-proxy-server")
	args = append(args, fmt.Sprintf("--window-size=%d,%d", width, height), "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1")
	if os.Geteuid() == 0 {
		args = append(args, "--no-sandbox") // Chromium does not start as root otherwise
	}
	b := &Browser{t: t}
	for range 5 { // the driver picks a free port of IPv6, and exits if another program has that port of IPv4
		if b.url == "" {
			b.startDriver()
		}
	}
	if b.url == "" {
		t.Fatal("chromedriver does not start")
	}
	options := Object{"args": args, "browserStartupTimeout": patience.Milliseconds()}
	capabilities := Object{"goog:chromeOptions": options, "timeouts": Object{"script": patience.Milliseconds()}}
	var session struct{ SessionID string }
	b.must(b.Send("POST", "", Object{"capabilities": Object{"alwaysMatch": capabilities}}, &session))
	b.url += "/" + session.SessionID
	return b
}

// startDriver sets the URL, unless the driver exits.
func (b *Browser) startDriver() {
	driver := exec.Command("chromedriver", "--port=0")
	driver.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	output, err := driver.StdoutPipe()
	b.must(cmp.Or(err, driver.Start()))
	b.t.Cleanup(func() {
		_ = b.Send("DELETE", "", Object{}, nil)
		_ = syscall.Kill(-driver.Process.Pid, syscall.SIGKILL)
		_ = driver.Wait()
	})
	for lines := bufio.NewScanner(output); b.url == "" && lines.Scan(); {
		if _, port, ok := strings.Cut(lines.Text(), "successfully on port "); ok {
			b.url = "http://127.0.0.1:" + strings.TrimSuffix(port, ".") + "/session"
		}
	}
}

func (b *Browser) must(err error) {
	b.t.Helper()
	if err != nil {
		b.t.Fatal(err)
	}
}

// Send runs any command of the protocol, and decodes its value into result.
func (b *Browser) Send(method, path string, parameters Object, result any) error {
	body, _ := json.Marshal(parameters)
	if method != "POST" {
		body = nil
	}
	request, err := http.NewRequest(method, b.url+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	var reply struct{ Value json.RawMessage }
	if err := cmp.Or(json.NewDecoder(response.Body).Decode(&reply), response.Body.Close()); err != nil || response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %.300s, %v", path, reply.Value, err)
	}
	return json.Unmarshal(reply.Value, &result)
}

// on retries an action on an element, which the page may not have drawn yet.
func (b *Browser) on(selector string, act func(path string) error) {
	b.t.Helper()
	for tick, deadline := time.Tick(100*time.Millisecond), time.Now().Add(patience); ; <-tick {
		var found map[string]string
		err := b.Send("POST", "/element", Object{"using": "css selector", "value": selector}, &found)
		for _, id := range found {
			err = act("/element/" + id)
		}
		if err == nil {
			return
		} else if time.Now().After(deadline) {
			b.t.Fatalf("%s: %v", selector, err)
		}
	}
}

// Open loads a page.
func (b *Browser) Open(url string) {
	b.t.Helper()
	b.must(b.Send("POST", "/url", Object{"url": url}, nil))
}

// Click clicks an element.
func (b *Browser) Click(selector string) {
	b.t.Helper()
	b.on(selector, func(path string) error { return b.Send("POST", path+"/click", Object{}, nil) })
}

// Fill types text into a field, in place of what it had.
func (b *Browser) Fill(selector, text string) {
	b.t.Helper()
	b.on(selector, func(path string) error {
		return cmp.Or(b.Send("POST", path+"/clear", Object{}, nil), b.Send("POST", path+"/value", Object{"text": text}, nil))
	})
}

// Sees waits until an element shows a text.
func (b *Browser) Sees(selector, want string) {
	b.t.Helper()
	b.on(selector, func(path string) error {
		var text string
		if err := b.Send("GET", path+"/text", nil, &text); err != nil || !strings.Contains(text, want) {
			return fmt.Errorf("got %.500q, %v; want %q", text, err, want)
		}
		return nil
	})
}

// Screenshot is kept by `go test -artifacts`.
func (b *Browser) Screenshot(name string) {
	var image []byte
	b.must(b.Send("GET", "/screenshot", nil, &image))
	b.must(os.WriteFile(filepath.Join(b.t.ArtifactDir(), name+".png"), image, 0o644))
}
