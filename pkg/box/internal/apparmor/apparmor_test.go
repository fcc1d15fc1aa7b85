package apparmor

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/container"
)

func newHost(t *testing.T, files map[string]string) Host {
	h := Host(t.TempDir())
	for name, text := range files {
		if err := os.MkdirAll(filepath.Dir(h.path(name)), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(h.path(name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return h
}

func TestChoose(t *testing.T) {
	node := newHost(t, map[string]string{enabledFile: "Y\n", profilesFile: "", compiledFile: "policy"})
	debian := newHost(t, map[string]string{enabledFile: "Y\n", profilesFile: ""})
	off := newHost(t, map[string]string{enabledFile: "N\n", profilesFile: "", compiledFile: "policy"})
	for i, c := range []struct {
		host               Host
		options            string
		privileged, exempt bool
		want               string
	}{
		{node, "no-new-privileges", false, false, Default},
		{node, "apparmor=unconfined", false, false, Unconfined},
		{node, "apparmor:unconfined", false, false, Unconfined},
		{node, "", true, false, Unconfined},
		{node, "", false, true, Unconfined},
		{node, "apparmor=own", true, true, "own"},
		{debian, "", false, false, ""},
		{debian, "apparmor=own", false, false, "own"},
		{off, "", false, false, ""},
		{off, "apparmor=own", false, false, ""},
	} {
		if got := c.host.Choose(&container.HostConfig{SecurityOpt: strings.Fields(c.options), Privileged: c.privileged}, c.exempt); got != c.want {
			t.Errorf("case %d: got %q, want %q", i, got, c.want)
		}
	}
}

func TestEnsure(t *testing.T) {
	h := newHost(t, map[string]string{enabledFile: "Y\n", profilesFile: "my-docker-default (enforce)\nown (complain)\n", compiledFile: "policy"})
	if err := h.Ensure("my"); err == nil || !strings.Contains(err.Error(), "not loaded") {
		t.Errorf("a profile that is not loaded: %v", err)
	}
	for _, profile := range []string{"", Unconfined, "own", Default} {
		err := h.Ensure(profile)
		written, _ := os.ReadFile(h.path(replaceFile))
		if err != nil || (string(written) == "policy") != (profile == Default) {
			t.Errorf("%q: loaded %q, %v", profile, written, err)
		}
	}
}
