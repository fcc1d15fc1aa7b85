package main

import (
	"fmt"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/update/manifest"
)

// readmeLines are Markdown. They tell users how to get from a download page to a node.
const readmeLines = "You need one download, and no compiler. On Linux or macOS:\n\n" +
	"```sh\n" +
	"curl -fsSL %[1]s/install.sh | sh\n" +
	"export PATH=~/.local/bin:$PATH\n" +
	"nodectl install root@HOST   # asks, and then ERASES that server\n" +
	"```\n\n" +
	"On Windows, unpack the ZIP file from %[1]s/index.html, and run `.\\nodectl install root@HOST` in its directory.\n" +
	"The tools are untested on macOS and Windows. This channel has images for %[2]s. Its nodes update themselves."

const noDownloadPage = "Users have no download page, because a registry serves none. For one, and for the lines that your README needs, " +
	"publish to a web server with URL= and TO=, or use GITHUB= with Pages."

// readme returns what the owner is to tell users. page is the address of the download page, or "" if there is none.
func (s *setup) readme(page string) string {
	if page == "" {
		return noDownloadPage
	}
	platforms := lists.Map(s.settings.Platforms, func(p manifest.Platform) string { return string(p) })
	lines := fmt.Sprintf(readmeLines, strings.TrimRight(page, "/"), strings.Join(platforms, ", "))
	return "Put these lines into your README. They work once 'make publish' has run.\n\n" + lines
}

// downloadPage prefers the channel's own site to GitHub Pages. It returns "" if there is neither.
func (s *setup) downloadPage() string {
	if s.settings.HasSite() {
		return s.settings.URL
	}
	if s.settings.GitHub == "" {
		return ""
	}
	site, err := getOne[githubPages](s.github(), "/pages")
	if err != nil || site.BuildType != "workflow" { // setUpGitHub has said why Pages is not set up
		return ""
	}
	return site.URL
}
