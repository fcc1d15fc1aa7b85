package syslog

import (
	"net"
	"path/filepath"
	"testing"
	"time"
)

func TestParsePriority(t *testing.T) {
	for text, want := range map[string]Priority{"user.notice": 13, "err": 11, "kern.emerg": 0, "local7.debug": 191, "daemon.warning": 28} {
		got, err := ParsePriority(text)
		if err != nil || got != want || got.Facility()*8+got.Level() != int(want) {
			t.Errorf("ParsePriority(%s) = %d, %v; want %d", text, got, err, want)
		}
	}
	for _, text := range []string{"", "loud", "user.", ".err", "x.err"} {
		if got, err := ParsePriority(text); err == nil {
			t.Errorf("ParsePriority(%q) = %d, want an error", text, got)
		}
	}
}

func TestSend(t *testing.T) {
	path := filepath.Join(t.TempDir(), "log")
	listener, err := net.ListenPacket("unixgram", path)
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	s := Sender{Priority: 13, Tag: "backup", PID: 42}
	if err := s.Connect(path); err != nil {
		t.Fatal(err)
	}
	if err := s.Send("all done", time.Date(2026, 3, 2, 4, 5, 6, 0, time.UTC)); err != nil {
		t.Fatal(err)
	}
	b := make([]byte, 100)
	n, _, err := listener.ReadFrom(b)
	if want := "<13>Mar  2 04:05:06 backup[42]: all done"; err != nil || string(b[:n]) != want {
		t.Errorf("got %q, %v; want %q", b[:n], err, want)
	}
	if err := (&Sender{}).Connect(path + "x"); err == nil {
		t.Error("a socket that is not there has no error")
	}
}
