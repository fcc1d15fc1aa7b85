package daemonconfig

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// TestEveryKey fails for a key that is accepted without effect, and for one that is in the
// tables but not in testdata/keys.
func TestEveryKey(t *testing.T) {
	data, err := os.ReadFile("testdata/keys")
	if err != nil {
		t.Fatal(err)
	}
	listed := map[string]bool{"": true}
	for line := range strings.Lines(string(data)) {
		if line[0] == '#' {
			continue
		}
		fields := strings.SplitN(line, " ", 3)
		want, key, c := fields[0], fields[1], New()
		listed[key] = true
		err := c.Parse("f", fmt.Appendf(nil, "{%q: %s}", key, fields[2]))
		got, message := "same", ""
		switch {
		case err != nil:
			got, message = "refused", err.Error()
		case len(c.Engine.Warnings) > 0:
			got, message = "warned", c.Engine.Warnings[0]
		case !reflect.DeepEqual(c, New()):
			got = "applied"
		}
		if got != want || message != "" && (!strings.Contains(message, `"`+key+`"`) || strings.Contains(message, "unknown")) {
			t.Errorf("%s is %s, want %s: %s", key, got, want, message)
		}
	}
	var known []string
	for _, s := range New().settings() {
		known = append(known, s.key)
	}
	for _, a := range absentSettings() {
		known = append(known, strings.Fields(a.keys)...)
	}
	if missing := slices.DeleteFunc(known, func(key string) bool { return listed[key] }); len(missing) > 0 {
		t.Errorf("testdata/keys lacks %q", missing)
	}
}

func load(t *testing.T, c *Config, content string) error {
	t.Helper()
	t.Chdir(t.TempDir())
	if err := os.WriteFile("f", []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return c.Load("f")
}

func TestBadFiles(t *testing.T) {
	for content, want := range map[string]string{
		"{\n \"dsn\": []\n}":              `f:2:2: "dsn": unknown setting`,
		"{\n \"mtu\": 1400,\n}":           "f:3:1: invalid character '}'",
		`{"mtu": 1400`:                    "unexpected end",
		`{} {}`:                           "f:1:4: invalid character",
		`[]`:                              "must be a JSON object",
		"{\"group\": \"caf\xe9\"}":        "not UTF-8",
		`{"mtu": 1400, "mtu": 1300}`:      `f:1:15: "mtu" is set twice`,
		`{"mtu": "1400"}`:                 `"mtu": the value must be a whole number`,
		`{"mtu": 5}`:                      "68 to 65535",
		`{"dns": "192.0.2.1"}`:            "a list of strings",
		`{"dns": ["resolver"]}`:           `invalid value "resolver"`,
		`{"dns-search": ["a\nb"]}`:        "one word",
		`{"bip": "fd00::1/64"}`:           "bip: fd00::1/64 is not",
		`{"log-driver": "gelf"}`:          `f:1:2: "log-driver": invalid value "gelf": it must be fluentd or`,
		`{"log-level": "loud"}`:           `invalid log-level "loud"`,
		`{"log-opts": {"max-file": 3}}`:   "string values",
		`{"log-opts": {"maxsize": "1m"}}`: "unknown log opt 'maxsize'",
		`{"fixed-cidr-v6": "fd00::/64"}`:  "ipv6 enabled",
		`{"seccomp-profile": "f2"}`:       "no such file",
		`{"proxies": {"ftp-proxy": "x"}}`: "http-proxy or",

		`{"default-address-pools": [{"base": "10.0.0.0/16", "size": 8}]}`:  "cannot divide",
		`{"default-address-pools": [{"base": "10.0.0.0/16", "bits": 24}]}`: `unknown field "bits"`,
		`{"default-address-pools": [{"base": "10.0.0.0/16"}]}`:             "and a size",
		`{"default-address-pools": [{"size": "24"}]}`:                      `"size" cannot be a string`,
		`{"default-address-pools": [{"size": 24}]}`:                        "needs a base",
		`{"default-network-opts": {"bridge": {"speed": "1"}}}`:             "option speed is not supported",
		"{}" + strings.Repeat(" ", MaxFile):                                "larger than",
	} {
		if err := load(t, New(), content); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.60s: %v, want %q", content, err, want)
		}
	}
	if err := New().Load("missing"); err == nil {
		t.Error("a file that was named may be missing")
	}
}

func TestHarmlessFiles(t *testing.T) {
	for _, content := range []string{"", " \n", "\ufeff{}\r\n", "\xff\xfe{\x00}\x00", `{"dns": null, "bip": "", "mtu": 0, "icc": true, "live-restore": true, "runtimes": {}, "storage-driver": "overlay2"}`} {
		if c := New(); load(t, c, content) != nil || !reflect.DeepEqual(c, New()) {
			t.Errorf("%q gives %+v", content, c)
		}
	}
}

func TestFlagsTakePrecedence(t *testing.T) {
	c := New()
	for _, f := range c.Flags() {
		if value, ok := map[string]string{"host": "fd://", "exec-root": "/run/flag"}[f.Name]; ok {
			if err := f.Set(value); err != nil {
				t.Fatal(err)
			}
		}
	}
	if err := load(t, c, `{"exec-root": "/run/file", "hosts": ["fd://", "unix:///run/other.sock"]}`); err != nil {
		t.Fatal(err)
	}
	got := fmt.Sprint(c.Engine.Run, c.Hosts, c.Engine.Warnings)
	if want := `/run/flag[fd:// unix:///run/other.sock] [f: "exec-root" is ignored: the flag --exec-root overrides it]`; got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestDockerdsDataRootIsRefused(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "engine-id"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := load(t, New(), fmt.Sprintf(`{"data-root": %q}`, dir)); err == nil || !strings.Contains(err.Error(), "belongs to dockerd") {
		t.Error(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "box.db"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if !isDockerds(dir) {
		t.Error("a data root that both have used is accepted")
	}
	if err := os.Remove(filepath.Join(dir, "engine-id")); err != nil {
		t.Fatal(err)
	}
	for _, bound := range []string{"engine-id", "image/overlay2/repositories.json", "overlay2"} {
		if err := os.MkdirAll(filepath.Join(dir, bound), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	if err := load(t, New(), fmt.Sprintf(`{"data-root": %q}`, dir)); err != nil {
		t.Errorf("its own data root: %v", err)
	}
}

func FuzzParse(f *testing.F) {
	f.Add(`{"default-address-pools": [{"base": "10.0.0.0/8", "size": 24}], "log-opts": {"a": "b"}, "\u0041": 1}`)
	f.Fuzz(func(t *testing.T, content string) {
		if strings.Contains(content, "seccomp") { // it would open a file
			return
		}
		if err := New().Parse("f", []byte(content)); err != nil && !strings.HasPrefix(err.Error(), "f:") {
			t.Errorf("no position in %v", err)
		}
	})
}
