package report

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

func TestRedactsSecrets(t *testing.T) {
	for _, text := range []string{
		"-----BEGIN EC PRIVATE KEY-----\nhunter2\n-----END EC PRIVATE KEY-----",
		"-----BEGIN OPENSSH PRIVATE KEY-----\nhunter2",
		"PROXY=http://ops:hunter2@proxy:3128",
		"https://ops:p@hunter2@example.com/x",
		"ignition.config.url=https://example.com/c?sig=hunter2 quiet",
		"source data:;base64,hunter2",
		"systemd.set_credential=key:hunter2",
		"KVD_DISCOVERY_PASSWORD=hunter2",
		"KVCTL_USER=root:hunter2",
		`{"password":"two hunter2 words"}`,
		`{"msg":"{\"token\":\"two hunter2\"}"}`,
		"Secret: 'two hunter2'",
		"kvctl --password hunter2 get",
		"kvctl --user root:hunter2 get",
		"Authorization: Basic hunter2",
		"sent Bearer hunter2",
		"core:$y$j9T$hunter2$abc:19000",
		"eyJhbGci.hunter2.c2ln",
		"join cbx1.hunter2",
		"nodectl join AQIDBAUGBwgJCgsMDQ4PEBESExQVFhcYGRobhunter2",
	} {
		if got := Redact(text); strings.Contains(got, "hunter2") || !strings.Contains(got, redacted) {
			t.Errorf("%q became %q", text, got)
		}
	}
}

func TestKeepsDiagnostics(t *testing.T) {
	for _, text := range []string{
		"roothash=" + strings.Repeat("0f", 32),
		"cannot reach https://10.0.0.1:2380/version: connection refused",
		"the token has expired",
		"systemd-networkd-wait-online-with-a-long-name-2.service failed",
	} {
		if got := Redact(text); got != text {
			t.Errorf("%q became %q", text, got)
		}
	}
}

func TestBrokenSourcesAreRecorded(t *testing.T) {
	need.Long(t)
	entries, failed := bundle(t, time.Minute,
		Source{Name: "good", Command: []string{"echo", "password=hunter2"}},
		Source{Name: "failing", Command: []string{"sh", "-c", "echo why >&2; exit 3"}},
		Source{Name: "endless", Command: []string{"yes", "line"}},
		Source{Name: "zeros", File: "/dev/zero"},
		Source{Name: "missing", File: "/no/such/file"},
	)
	if failed != 4 || entries["good"] != "password=[redacted]\n" || entries["failing"] != "why\n" {
		t.Errorf("%d failed; good is %q, failing is %q", failed, entries["good"], entries["failing"])
	}
	if text := entries["endless"]; len(text) != Limit/5*5 {
		t.Errorf("endless output has %d bytes, want the whole lines in %d", len(text), Limit)
	}
	for _, want := range []string{"exit status 3", "yes line\tcut off", "/dev/zero\tcut off", "no such file"} {
		if !strings.Contains(entries[Manifest], want) {
			t.Errorf("the manifest lacks %q:\n%s", want, entries[Manifest])
		}
	}
	if strings.Contains(entries[Manifest], "hunter2") {
		t.Errorf("the manifest is not redacted:\n%s", entries[Manifest])
	}
}

func TestHangingCommand(t *testing.T) {
	entries, failed := bundle(t, 10*time.Millisecond, Source{Name: "hangs", Command: []string{"sleep", "1000"}})
	if failed != 1 || !strings.Contains(entries[Manifest], "timed out") {
		t.Errorf("%d failed:\n%s", failed, entries[Manifest])
	}
}

func bundle(t *testing.T, timeout time.Duration, sources ...Source) (entries map[string]string, failed int) {
	t.Helper()
	var out bytes.Buffer
	failed, err := Collector{Root: "/", Timeout: timeout}.Write(t.Context(), &out, sources)
	if err != nil {
		t.Fatal(err)
	}
	plain, err := gzip.NewReader(&out)
	if err != nil {
		t.Fatal(err)
	}
	entries = map[string]string{}
	for archive := tar.NewReader(plain); ; {
		h, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return entries, failed
		}
		text, readErr := io.ReadAll(archive)
		if err := errors.Join(err, readErr); err != nil {
			t.Fatal(err)
		}
		entries[strings.TrimPrefix(h.Name, directory)] = string(text)
	}
}

func TestLongIDsAndNamesAreNoSecrets(t *testing.T) {
	for _, text := range []string{strings.Repeat("0123abcd", 8), strings.Repeat("LongName", 8)} {
		require.Equal(t, text, Redact(text))
	}
}
