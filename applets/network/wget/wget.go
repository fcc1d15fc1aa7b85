// Package wget is the applet wget: HTTP downloads with the options and exit codes of GNU
// Wget that scripts use. It does not mirror sites or speak FTP.
package wget

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/applets/internal/stream"
	"github.com/corebox-os/corebox/pkg/base/cli"
)

// Exit codes of GNU Wget. Of several, the lowest wins, except for 1.
const (
	exitFile    = 3
	exitNetwork = 4
	exitTLS     = 5
	exitAuth    = 6
	exitServer  = 8
)

// A failure is an error with its exit code.
type failure struct {
	error
	code int
}

type tool struct {
	call   *cli.Call
	client *http.Client

	document, prefix, agent, user, password, ca, method, network string
	header                                                       http.Header
	body                                                         stream.Body
	quiet, resume, noClobber, spider, showResponse               bool
	insecure, needsTLS13, retryRefused, noProxy                  bool
	tries, redirects                                             int
	timeout, waitRetry                                           float64 // seconds

	out *os.File // for -O, which collects all URLs
}

func (t *tool) parse() ([]string, error) {
	o := t.call.Options("URL...", "wget https://example.com/tool.tar.gz\nwget -qO- http://localhost:2379/health")
	on := func(set func()) func(string) error { return func(string) error { set(); return nil } }
	o.Value(&t.document, 'O', "output-document", "FILE", "write to FILE; - is standard output")
	o.Value(&t.prefix, 'P', "directory-prefix", "DIR", "save files in DIR")
	o.Flag(&t.resume, 'c', "continue", "resume a partial download")
	o.Flag(&t.noClobber, 0, "no-clobber", "skip a file that exists")
	o.Flag(&t.spider, 0, "spider", "only check that the URL exists")
	o.Flag(&t.quiet, 'q', "quiet", "print no messages")
	o.Flag(new(bool), 0, "no-verbose", "print one line for each file, which is the default")
	o.Flag(new(bool), 0, "show-progress", "the same; there is no progress bar")
	o.Value(new(string), 0, "progress", "STYLE", "the same")
	o.Func(func(letter string) error {
		if t.noClobber = t.noClobber || letter == "c"; letter != "c" && letter != "v" {
			return errors.New("only -nc and -nv are supported")
		}
		return nil
	}, 'n', "", "c|v", "-nc is --no-clobber, -nv is --no-verbose")
	o.Flag(&t.showResponse, 'S', "server-response", "print the response headers")
	o.Value(&t.tries, 't', "tries", "N", "attempts after network errors; 0 is unlimited")
	o.Value(&t.waitRetry, 0, "waitretry", "SECONDS", "longest pause between attempts")
	o.Flag(&t.retryRefused, 0, "retry-connrefused", "also retry a refused connection")
	o.Value(&t.timeout, 'T', "timeout", "SECONDS", "for connecting and for each read; 0 is none")
	o.Value(&t.redirects, 0, "max-redirect", "N", "redirects to follow")
	o.Func(func(line string) error {
		name, value, ok := strings.Cut(line, ":")
		if t.header.Add(name, strings.TrimSpace(value)); !ok {
			return errors.New("a header is NAME: VALUE")
		}
		return nil
	}, 0, "header", "HEADER", "send a header")
	o.Value(&t.agent, 'U', "user-agent", "TEXT", "User-Agent header")
	o.Value(&t.user, 0, "user", "NAME", "user for basic authentication")
	o.Value(&t.password, 0, "password", "TEXT", "password for basic authentication")
	o.Func(func(data string) error { return t.post(strings.NewReader(data)) }, 0, "post-data", "TEXT", "POST the text")
	o.Func(func(name string) error {
		file, err := os.Open(name) // it stays open for each attempt
		if err != nil {
			return err
		}
		return t.post(file)
	}, 0, "post-file", "FILE", "POST the file")
	o.Value(&t.ca, 0, "ca-certificate", "FILE", "also trust these CA certificates")
	o.Flag(&t.insecure, 0, "no-check-certificate", "do not verify the server's certificate")
	o.Flag(&t.noProxy, 0, "no-proxy", "ignore http_proxy and https_proxy")
	o.Flag(new(bool), 0, "https-only", "as in GNU Wget, no effect without recursion")
	o.Func(on(func() { t.network = "tcp4" }), '4', "inet4-only", "", "use only IPv4")
	o.Func(on(func() { t.network = "tcp6" }), '6', "inet6-only", "", "use only IPv6")
	o.Value(&t.method, 0, "method", "METHOD", "request method")
	o.Func(func(name string) error {
		t.needsTLS13 = strings.EqualFold(name, "TLSv1_3")
		if !slices.Contains([]string{"auto", "tlsv1", "tlsv1_1", "tlsv1_2", "tlsv1_3"}, strings.ToLower(name)) {
			return errors.New("expected auto, TLSv1_2 or TLSv1_3")
		}
		return nil
	}, 0, "secure-protocol", "VERSION", "the oldest TLS to use: TLSv1_2 (default) or TLSv1_3")
	var showsVersion bool
	o.Flag(&showsVersion, 'V', "", "print the version")
	o.ShortHelp()
	urls, err := o.Parse()
	if showsVersion && err == nil {
		return nil, t.call.PrintVersion()
	}
	if err == nil && len(urls) == 0 {
		err = errors.New("cannot download without a URL; see 'wget --help'")
	} else if err == nil && (t.tries < 0 || t.timeout < 0 || t.waitRetry < 0 || t.redirects < 0) {
		err = cli.Usagef("cannot use a negative count or time")
	}
	return urls, err
}

// Main downloads each URL in turn.
func Main(c *cli.Call) error {
	t := &tool{call: c, header: http.Header{}, agent: "Wget (corebox)", method: http.MethodGet, network: "tcp", tries: 20, redirects: 20, timeout: 900, waitRetry: 10}
	urls, err := t.parse()
	if err != nil {
		return err
	}
	if err := t.newClient(); err != nil {
		return err
	}
	if t.document == "-" {
		t.out = os.Stdout
	} else if t.document != "" && !t.spider {
		if _, err := os.Lstat(t.document); err == nil && t.noClobber {
			t.say("%s exists; not downloading", t.document)
			return cli.Exit(cli.ExitFailure)
		}
		flags := os.O_TRUNC
		if t.resume {
			flags = os.O_APPEND
		}
		if t.out, err = os.OpenFile(t.document, os.O_WRONLY|os.O_CREATE|flags, 0o666); err != nil {
			return cli.Cannot("create", t.document, err)
		}
	}
	code := 0
	for _, url := range urls {
		if f := t.download(url); f != nil {
			t.say("cannot download %s: %v", redact(url), f.error)
			if code <= cli.ExitFailure || f.code > cli.ExitFailure && f.code < code {
				code = f.code
			}
		}
	}
	if t.out != nil && t.out != os.Stdout {
		if err := t.out.Close(); err != nil {
			return cli.ExitWith(exitFile, cli.Cannot("write", t.document, err))
		}
	}
	return cli.Exit(code)
}

func (t *tool) say(format string, args ...any) {
	if !t.quiet {
		_, _ = io.WriteString(t.call.Err, t.call.Name+": "+fmt.Sprintf(format, args...)+"\n")
	}
}

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }

func (t *tool) post(content io.Reader) error {
	t.method, t.body = http.MethodPost, stream.Body{}
	return t.body.Add(content)
}
