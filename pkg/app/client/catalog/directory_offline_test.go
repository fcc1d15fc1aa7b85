package catalog

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestADirectoryIsCheckedWithoutACluster(t *testing.T) {
	dir := t.TempDir()
	check := func(name string, text []byte) string {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), text, 0o600))
		return CheckDirectory(t.Context(), dir, nil).Report.String()
	}
	require.Contains(t, check("README.md", nil), dir+": "+dir+" has no config")
	require.Contains(t, check("web.bu", file("/etc/corebox/firewall.d/web.conf", "allow tcp 80")), "close SSH")
	require.Empty(t, check("base.bu", file("/etc/corebox/firewall.d/base.conf", "allow tcp 22")))
	require.Contains(t, check("x.bu", file("/etc/corebox/firewall.d/web.conf", "allow tcp 81")), "x.bu: it conflicts with group web")
	require.Contains(t, check("x.bu", file("relative", "")), "x.bu:3:")
	require.Contains(t, check("x.bu", append(file("/etc/x", ""), "# x-corebox: {paralel: 1}\n"...)), "x.bu:4:1: invalid x-corebox comment")
	require.Contains(t, check("x.bu", append(file("/etc/x", ""), "# x-corebox: {soak: 1h}\n"...)), "needs --canary")
}

func TestWhichEditsOfAComposeFileAreOnlyOptions(t *testing.T) {
	const services = "services:\n  web: {image: nginx}\n"
	for text, want := range map[string]bool{
		"x-corebox: {parallel: 2}\n" + services:                  true,
		"x-corebox:\n  canary: 1\n  soak: 1h\n" + services:       true,
		"x-corebox: {parallel: 2, confined: false}\n" + services: false,
		services + "# a comment\n":                               false,
		"services:\n  web: {image: caddy}\n":                     false,
	} {
		require.Equal(t, want, differOnlyInOptions([]byte(services), []byte(text)), text)
	}
}

func TestAFileThatLooksLikeAConfigIsNotIgnoredSilently(t *testing.T) {
	for name, isNear := range map[string]bool{
		"web.BU": true, "w2.bu.txt": true, "web.bu ": true, "data.volume": true, "e/Compose.yaml": true, "e/compose.yaml.txt": true,
		"e/compose.prod.yml": true, "f/web.bu": true, "f/Config.bu": true, "g/web.Container": true,
		"README.md": false, "docs/values.yaml": false, ".github/compose.yaml": false, ".web.bu.swp": false,
	} {
		dir := t.TempDir()
		path := filepath.Join(dir, name)
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
		require.NoError(t, os.WriteFile(path, file("/etc/other", ""), 0o600))
		require.NoError(t, os.WriteFile(filepath.Join(dir, "base.butane"), file("/etc/base", ""), 0o600))
		v := CheckDirectory(t.Context(), dir, nil)
		groups, report := v.Groups, v.Report
		assert.Equal(t, []string{"base"}, groups, name)
		assert.False(t, report.Failed(), name)
		if isNear {
			assert.Contains(t, report.String(), path+": warning: it is ignored")
		} else {
			assert.Empty(t, report.String(), name)
		}
	}
}
