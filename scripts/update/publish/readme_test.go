package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/scripts/internal/publisher"
)

// The package slotdir runs these lines against a channel.
func TestTheReadmeNamesAPageThatExists(t *testing.T) {
	r, g := inCheckout(t), newFakeGitHub(t)
	readme := func(url, github string) string {
		s := setup{run: r, settings: publisher.Settings{URL: url, GitHub: github, Platforms: publisher.Platforms()[2:]}}
		return s.readme(s.downloadPage())
	}
	require.Regexp(t, "(?s)\ncurl -fsSL https://own.example/install.sh .*images for arm64/default, arm64/metal[.]", readme("https://own.example", "Owner/fork"))
	require.Contains(t, readme("oci://registry.example/os", "Owner/fork"), "\ncurl -fsSL https://owner.example/fork/install.sh ")
	require.Equal(t, noDownloadPage, readme("oci://registry.example/os", ""))
	g.write("_pages.json", `{"build_type": "legacy", "html_url": "https://owner.example/fork/"}`)
	require.Equal(t, noDownloadPage, readme("oci://registry.example/os", "Owner/fork"))
}
