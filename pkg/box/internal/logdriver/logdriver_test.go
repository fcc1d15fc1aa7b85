package logdriver

import (
	"bufio"
	"crypto/tls"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/tinylib/msgp/msgp"
)

func need[T any](value T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return value
	}
}

func listen(t *testing.T) net.Listener {
	l := need(net.Listen("tcp", "127.0.0.1:0"))(t)
	t.Cleanup(func() { _ = l.Close() })
	return l
}

func accept(t *testing.T, l net.Listener) net.Conn {
	conn := need(l.Accept())(t)
	_ = conn.SetDeadline(time.Now().Add(time.Minute))
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

func open(t *testing.T, driver string, options map[string]string) *Sender {
	s := need(Open(Config{Driver: driver, Options: options, Tag: "web", Fields: map[string]string{"container_name": "/web"}}))(t)
	t.Cleanup(func() {
		s.Hurry()
		s.Close()
	})
	return s
}

func entry(stream, line string) Entry {
	return Entry{Stream: stream, Line: []byte(line), Time: time.Date(2026, 3, 4, 5, 6, 7, 8000, time.UTC)}
}

func TestCheck(t *testing.T) {
	for option, valid := range map[string]bool{
		"syslog-address=udp://[::1]": true, "syslog-address=tcp+tls://logs:6514": true, "syslog-address=unix:///dev/log": true, "syslog-facility=local7": true,
		"syslog-address=logs:514": false, "syslog-address=tcp://logs:99999": false, "syslog-address=unix://log": false, "syslog-facility=24": false,
		"syslog-format=json": false, "syslog-tls-cert=/a": false, "syslog-tls-ca-cert=/a": false,
		"fluentd-address=logs": true, "fluentd-address=:24224": true, "fluentd-address=udp://logs": false, "fluentd-address=tcp://logs/path": false,
		"fluentd-async=perhaps": false, "fluentd-max-retries=-1": false, "fluentd-retry-wait=0s": false, "fluentd-async-reconnect-interval=1m": false,
	} {
		driver, _, _ := strings.Cut(option, "-")
		name, value, _ := strings.Cut(option, "=")
		if err := Check(driver, map[string]string{name: value}); (err == nil) != valid {
			t.Errorf("%s: %v", option, err)
		}
	}
}

func TestSyslogFormats(t *testing.T) {
	for format, want := range map[string]string{
		"":             "<131>Mar  4 05:06:07 web[7]: oops\n",
		"rfc3164":      "<131>Mar  4 05:06:07 node web[7]: oops\n",
		"rfc5424":      "<131>1 2026-03-04T05:06:07Z node web 7 web - oops\n",
		"rfc5424micro": "<131>1 2026-03-04T05:06:07.000008Z node web 7 web - oops\n",
	} {
		o := need(parseSyslog(map[string]string{"syslog-format": format, "syslog-facility": "local0"}))(t)
		if got := string(o.message(origin{"node", "web", 7}, entry("stderr", "oops\n"))); got != want {
			t.Errorf("%q: %q, want %q", format, got, want)
		}
	}
}

func TestSyslogServerRestarts(t *testing.T) {
	l := listen(t)
	s := open(t, "syslog", map[string]string{"syslog-address": "tcp://" + l.Addr().String()})
	_ = accept(t, l).Close()
	for deadline := time.Now().Add(time.Minute); !s.link.hungUp(); time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("the connection stays open")
		}
	}
	s.Send(entry("stdout", "kept\n"))
	if got := need(bufio.NewReader(accept(t, l)).ReadString('\n'))(t); !strings.HasSuffix(got, ": kept\n") {
		t.Errorf("the server got %q", got)
	}
}

func TestSyslogOverTLS(t *testing.T) {
	issuer := httptest.NewTLSServer(nil) // has a certificate for 127.0.0.1
	issuer.Close()
	ca := filepath.Join(t.TempDir(), "ca.crt")
	need(0, os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: issuer.Certificate().Raw}), 0o600))(t)
	l := tls.NewListener(listen(t), issuer.TLS)
	received := make(chan string, 2)
	go func() {
		for range 2 {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			text, _ := io.ReadAll(conn)
			_ = conn.Close()
			received <- string(text)
		}
	}()
	options := map[string]string{"syslog-address": "tcp+tls://" + l.Addr().String(), "syslog-format": "rfc5424"}
	if _, err := Open(Config{Driver: "syslog", Options: options}); err == nil {
		t.Fatal("an unknown CA is trusted")
	}
	<-received
	options["syslog-tls-ca-cert"] = ca
	s := open(t, "syslog", options)
	s.Send(entry("stdout", "secret\n"))
	s.Close()
	length, message, _ := strings.Cut(<-received, " ")
	if length != fmt.Sprint(len(message)) || !strings.HasSuffix(message, " - secret\n") {
		t.Errorf("the server got %s %q", length, message)
	}
}

// event reads [tag, time, record, options] with another implementation of MessagePack.
func event(t *testing.T, r *msgp.Reader) (when any, record, options map[string]any) {
	t.Helper()
	parts := need(r.ReadIntf())(t).([]any)
	if parts[0] != "web" {
		t.Errorf("the tag is %v", parts[0])
	}
	return parts[1], parts[2].(map[string]any), parts[3].(map[string]any)
}

func TestFluentdRecords(t *testing.T) {
	l := listen(t)
	s := open(t, "fluentd", map[string]string{"fluentd-address": l.Addr().String()})
	r := msgp.NewReader(accept(t, l))
	long := entry("stdout", "begin")
	long.More = true
	for _, e := range []Entry{long, entry("stderr", "whole\n"), entry("stdout", "end\n")} {
		s.Send(e)
	}
	_, first, _ := event(t, r)
	when, whole, _ := event(t, r)
	_, last, _ := event(t, r)
	if got := fmt.Sprint(when, " ", whole); got != "1772600767 map[container_name:/web log:whole source:stderr]" {
		t.Errorf("a whole line is %s", got)
	}
	if first["partial_id"] != last["partial_id"] || first["partial_last"] != "false" || last["partial_last"] != "true" || last["partial_ordinal"] != "2" {
		t.Errorf("the parts are %v and %v", first, last)
	}
}

func TestFluentdRepeatsUntilAcknowledged(t *testing.T) {
	l := listen(t)
	s := open(t, "fluentd", map[string]string{"fluentd-address": l.Addr().String(), "fluentd-async": "true", "fluentd-request-ack": "true", "fluentd-retry-wait": "1ms"})
	s.Send(entry("stdout", "one\n"))
	s.Send(entry("stdout", "two\n"))
	silent := accept(t, l)
	event(t, msgp.NewReader(silent))
	_ = silent.Close()
	conn := accept(t, l)
	r := msgp.NewReader(conn)
	for _, want := range []string{"one", "two"} {
		_, record, options := event(t, r)
		if record["log"] != want {
			t.Errorf("got %v, want %s", record, want)
		}
		need(conn.Write(msgp.AppendMapStrStr(nil, map[string]string{"ack": options["chunk"].(string)})))(t)
	}
}

func TestFullQueueDropsNewEntries(t *testing.T) {
	var got []string
	busy, release := make(chan struct{}, 9), make(chan struct{})
	q := NewQueue(4, func(e Entry) {
		busy <- struct{}{}
		<-release
		got = append(got, string(e.Line))
	})
	q.Add(entry("stdout", "longer than the limit"))
	<-busy
	for _, line := range []string{"aa", "bb", "cc"} {
		q.Add(entry("stdout", line))
	}
	close(release)
	q.Close()
	if !slices.Equal(got, []string{"longer than the limit", "aa", "bb"}) {
		t.Errorf("delivered: %q", got)
	}
}

func TestFluentdBufferLimitCountsLines(t *testing.T) {
	l := listen(t)
	s := open(t, "fluentd", map[string]string{"fluentd-address": l.Addr().String(), "fluentd-async": "true", "fluentd-request-ack": "true", "fluentd-buffer-limit": "2"})
	s.Send(entry("stdout", "unacknowledged\n"))
	conn := accept(t, l)
	event(t, msgp.NewReader(conn))
	for range 5 {
		s.Send(entry("stdout", "more than two bytes\n"))
	}
	s.queue.mu.Lock()
	waiting := len(s.queue.entries)
	s.queue.mu.Unlock()
	if waiting != 2 {
		t.Errorf("%d lines wait", waiting)
	}
	s.link.abort()
}

func TestSyslogTagIsOneField(t *testing.T) {
	server := need(net.ListenPacket("udp", "127.0.0.1:0"))(t)
	defer func() { _ = server.Close() }()
	options := map[string]string{"syslog-address": "udp://" + server.LocalAddr().String(), "syslog-format": "rfc5424"}
	for tag, want := range map[string]string{"a b\nc/d": "a_b_c/d", "": "-"} {
		s := need(openSyslog(Config{Options: options, Tag: tag}))(t)
		s.deliver(Entry{Line: []byte("text")})
		message := make([]byte, 1024)
		n, _, err := server.ReadFrom(message)
		require.NoError(t, err)
		require.Contains(t, string(message[:n]), fmt.Sprintf(" %s %d %s - text", want, os.Getpid(), want))
	}
}
