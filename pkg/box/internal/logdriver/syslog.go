package logdriver

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/corebox-os/corebox/pkg/base/syslog"
)

type syslogOptions struct {
	address
	facility      int
	format        string
	ca, cert, key string // files
	skipVerify    bool
}

func parseSyslog(options map[string]string) (syslogOptions, error) {
	r := &reader{options: options}
	o := syslogOptions{format: options["syslog-format"], ca: options["syslog-tls-ca-cert"], cert: options["syslog-tls-cert"], key: options["syslog-tls-key"]}
	local := address{network: "unixgram", at: "/dev/log"}
	o.address = option(r, "syslog-address", local, "udp://, tcp:// or tcp+tls://HOST[:PORT], or unix:// or unixgram:///PATH", func(text string) (address, error) {
		return parseAddress(text, "514", map[string]address{
			"udp": {network: "udp"}, "tcp": {network: "tcp"}, "tcp+tls": {network: "tcp", tls: true}, "unix": {network: "unix"}, "unixgram": {network: "unixgram"},
		})
	})
	const daemon = 3
	o.facility = option(r, "syslog-facility", daemon, "a name such as daemon or local0, or 0 to 23", parseFacility)
	o.skipVerify = r.boolean("syslog-tls-skip-verify")
	if !slices.Contains([]string{"", "rfc3164", "rfc5424", "rfc5424micro"}, o.format) {
		r.refuse("syslog-format", "rfc3164, rfc5424 or rfc5424micro")
	}
	if (o.cert == "") != (o.key == "") {
		return o, errors.New("syslog-tls-cert and syslog-tls-key need each other")
	}
	hasTLSOptions := o.ca != "" || o.cert != "" || o.skipVerify
	if hasTLSOptions && !o.tls {
		r.refuse("syslog-address", "tcp+tls:// with the syslog-tls options")
	}
	return o, r.err
}

func parseFacility(text string) (int, error) {
	names := syslog.Facilities()
	if at := slices.Index(names, text); at >= 0 {
		return at, nil
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 0 || n >= len(names) {
		return 0, errors.New("unknown facility")
	}
	return n, nil
}

func (o *syslogOptions) tlsConfig() (*tls.Config, error) {
	config := &tls.Config{InsecureSkipVerify: o.skipVerify}
	if o.ca != "" {
		data, err := os.ReadFile(o.ca)
		if err != nil {
			return nil, err
		}
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM(data) {
			return nil, fmt.Errorf("%s contains no certificate", o.ca)
		}
	}
	if o.cert != "" {
		pair, err := tls.LoadX509KeyPair(o.cert, o.key)
		if err != nil {
			return nil, err
		}
		config.Certificates = []tls.Certificate{pair}
	}
	return config, nil
}

func openSyslog(c Config) (*Sender, error) {
	o, err := parseSyslog(c.Options)
	if err != nil {
		return nil, err
	}
	config, err := o.tlsConfig()
	if err != nil {
		return nil, err
	}
	host, err := os.Hostname()
	if err != nil {
		return nil, err
	}
	l := newLink(o.address, config)
	if err := l.connect(); err != nil {
		return nil, err
	}
	from := origin{host, headerField(c.Tag), os.Getpid()}
	return &Sender{link: l, deliver: func(e Entry) {
		message := o.message(from, e)
		if message != nil && l.write(message) != nil {
			_ = l.write(message) // as in dockerd, the line is lost if a new connection does not help
		}
	}}, nil
}

// headerField makes one field of a tag. A space would end the field, and a line break the message.
func headerField(tag string) string {
	return strings.Map(func(r rune) rune {
		if r == ' ' || unicode.IsControl(r) {
			return '_'
		}
		return r
	}, cmp.Or(tag, "-"))
}

type origin struct {
	host, tag string
	pid       int
}

// message returns an entry as Docker formats it, or nil for an empty line.
func (o *syslogOptions) message(from origin, e Entry) []byte {
	text := bytes.TrimSuffix(e.Line, []byte("\n"))
	if len(text) == 0 {
		return nil
	}
	const levelError, levelInfo = 3, 6
	priority := o.facility<<3 | levelInfo
	if e.Stream == "stderr" {
		priority = o.facility<<3 | levelError
	}
	layout := time.RFC3339
	switch o.format {
	case "":
		return fmt.Appendf(nil, "<%d>%s %s[%d]: %s\n", priority, e.Time.Format(time.Stamp), from.tag, from.pid, text)
	case "rfc3164":
		return fmt.Appendf(nil, "<%d>%s %s %s[%d]: %s\n", priority, e.Time.Format(time.Stamp), from.host, from.tag, from.pid, text)
	case "rfc5424micro":
		layout = "2006-01-02T15:04:05.000000Z07:00"
	}
	message := fmt.Appendf(nil, "<%d>1 %s %s %s %d %s - %s\n", priority, e.Time.Format(layout), from.host, from.tag, from.pid, from.tag, text)
	if o.tls { // RFC 5425, section 4.3
		return fmt.Appendf(nil, "%d %s", len(message), message)
	}
	return message
}
