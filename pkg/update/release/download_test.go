package release

import (
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/update/manifest"
)

func TestRefusedDownloadLeavesNothing(t *testing.T) {
	r, dir := clone(t, template), t.TempDir()
	damage(t, r, add(t, r, "1", AddOptions{}).Payloads[0])
	add(t, r, "2", AddOptions{Schedule: on("stable")})
	require.NoError(t, r.Withdraw("2", "bad"))
	for want, o := range map[string]DownloadOptions{
		"signed hash":          {Version: "1"},
		"withdrawn (bad)":      {Version: "2"},
		"name a version":       {},
		"for x86-64/metal":     {Version: "1", Platform: metal},
		"use the trusted root": {Version: "1", Root: []byte("{}")},
		"unread":               {Version: "1", Read: func(manifest.Manifest) error { return errors.New("unread") }},
		"declined":             {Version: "1", Review: func(manifest.Release, manifest.Manifest) error { return errors.New("declined") }},
	} {
		fails(t, second(Download(t.Context(), r.Dir, dir, o)), want)
		if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
			t.Fatalf("%s: left %v, %v", want, left, err)
		}
	}
}

func TestOnlyStableIsChosenUnasked(t *testing.T) {
	if got := newestStable(history(t, "1 stable; 2 beta"), time.Now()).Image.Version; got != "1" {
		t.Errorf("chose %q", got)
	}
}

func TestCopiesSkipNoRequiredRelease(t *testing.T) {
	for _, c := range []struct{ published, source, refusal string }{
		{"1", "1; 2 required; 3", "must install 2 first"},
		{"1; 2", "1; 2 required; 3", ""},
		{"1", "1; 2; 3", ""},
		{"1", "1; 2 required withdrawn; 3", ""},
		{"1", "1; 3 required; 4 required", ""},
		{"2.5", "1; 2 required; 3", ""},
		{"", "1; 2 required; 3", ""},
	} {
		var published manifest.Manifest
		if c.published != "" {
			published = history(t, c.published)
		}
		err := CheckRepublishes(published, history(t, c.source), "3")
		if (err == nil) != (c.refusal == "") || err != nil && !strings.Contains(err.Error(), c.refusal) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
