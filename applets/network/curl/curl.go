// Package curl is the applet curl: HTTP from the command line. Options, exit codes,
// messages and the variables of -w are those of curl, because scripts depend on them.
package curl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/cli"
)

// A tool is one call of curl.
type tool struct {
	options
	call *cli.Call
	jar  *jar
	net  *network
}

// Main fetches each URL in turn. The exit code is that of the last one.
func Main(c *cli.Call) error {
	t := &tool{call: c}
	urls, err := t.parse(c)
	if err != nil {
		return err
	}
	if len(urls) == 0 {
		return t.fail(&failure{2, "no URL specified; 'curl --help' shows an example"})
	}
	if t.jar, err = openJar(t.cookies); err != nil {
		return t.fail(err)
	}
	if t.net, err = t.newNetwork(); err != nil {
		return t.fail(err)
	}
	var last error
	for i, url := range urls {
		last = t.fetch(url, i)
		if last != nil {
			last = t.fail(last)
		}
		if last != nil && i < len(urls)-1 && (!t.silent || t.showError) {
			c.Out.Flush()
			fmt.Fprintf(c.Err, "%s: %v\n", c.Name, last)
		}
	}
	if t.cookieJar != "" {
		if err := t.jar.save(t.cookieJar, c.Out); err != nil {
			c.Warn(cli.Cannot("save the cookies in", t.cookieJar, err))
		}
	}
	return last
}

// A failure is an error with curl's number, which is also the exit code.
type failure struct {
	code int
	text string
}

func (f *failure) Error() string { return fmt.Sprintf("(%d) %s", f.code, f.text) }

func failf(code int, format string, args ...any) error {
	return &failure{code, fmt.Sprintf(format, args...)}
}

// fail turns an error into what curl says and ends with.
func (t *tool) fail(err error) error {
	f := classify(err)
	if t.silent && !t.showError {
		return cli.Exit(f.code)
	}
	return cli.ExitWith(f.code, f)
}

// fetch gets one URL, again and again when --retry says so.
func (t *tool) fetch(url string, index int) error {
	wait, start := time.Second, time.Now()
	for attempt := 0; ; attempt++ {
		x := &exchange{tool: t, index: index, start: time.Now()}
		err := x.run(url)
		inTime := t.retryMaxTime <= 0 || time.Since(start) < seconds(t.retryMaxTime)
		if attempt < t.retry && inTime && t.transient(x, err) {
			if t.retryDelay > 0 {
				wait = seconds(t.retryDelay)
			}
			if !t.silent {
				fmt.Fprintf(t.call.Err, "Warning: Transient problem: %v. Will retry in %v. %d retries left.\n", reason(x, err), wait, t.retry-attempt)
			}
			time.Sleep(wait)
			wait = min(2*wait, 10*time.Minute)
			continue
		}
		return cmp.Or(err, x.writeOut(err))
	}
}

func reason(x *exchange, err error) string {
	if err != nil {
		return classify(err).text
	}
	return fmt.Sprintf("HTTP error %d", x.status())
}

// transient says whether it makes sense to ask again.
func (t *tool) transient(x *exchange, err error) bool {
	switch x.status() {
	case 408, 429, 500, 502, 503, 504:
		return true
	}
	if err == nil {
		return false
	}
	code := classify(err).code
	return t.retryAll || code == 28 || code == 6 || code == 7 && t.retryRefused
}

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }

// deadline is the context for -m.
func (t *tool) deadline() (context.Context, context.CancelFunc) {
	if t.maxTime > 0 {
		return context.WithTimeout(context.Background(), seconds(t.maxTime))
	}
	return context.WithCancel(context.Background())
}

// open gives the file behind "@name"; "@-" is standard input.
func (t *tool) open(name string) (io.ReadCloser, error) {
	if name == "-" {
		return io.NopCloser(t.call.In), nil
	}
	file, err := os.Open(name)
	if err != nil {
		return nil, failf(26, "Failed to open %s: %s", name, plain(err))
	}
	return file, nil
}

func (t *tool) readFile(name string) (string, error) {
	file, err := t.open(name)
	if err != nil {
		return "", err
	}
	defer file.Close()
	text, err := io.ReadAll(file)
	return string(text), err
}

// plain is the last part of an error's text, in the words of the C library.
func plain(err error) string {
	for next := errors.Unwrap(err); next != nil; next = errors.Unwrap(err) {
		err = next
	}
	text := err.Error()
	return strings.ToUpper(text[:1]) + text[1:]
}
