package catalog

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/model/clusterfile"
	"github.com/corebox-os/corebox/pkg/model/labels"
)

// withClusterFile returns a directory with a corebox.yaml, and a config at each of some paths.
func withClusterFile(t *testing.T, text, paths string) string {
	dir := filepath.Join(t.TempDir(), "top")
	require.NoError(t, os.Mkdir(dir, 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(dir, clusterfile.Name), []byte(text), 0o600))
	for i, path := range strings.Fields(paths) {
		path = filepath.Join(dir, path)
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
		require.NoError(t, os.WriteFile(path, file(fmt.Sprint("/etc/file", i), ""), 0o600))
	}
	return dir
}

func TestTheClusterFileIsReadAsPeopleSaveIt(t *testing.T) {
	const text = "nodes:\n  node1: {labels: {rack: 010, ssd: yes}}\n  node2:\nos: {version: 0.10, batch: 10%}\ngroups:\n  - path: a/*\n"
	want := clusterfile.File{
		Nodes:  map[string]labels.Labels{"node1": {"rack": "010", "ssd": "yes"}, "node2": {}},
		OS:     &clusterfile.OS{Version: "0.10", Options: map[string]string{"batch": "10%"}},
		Groups: []clusterfile.Group{{Path: "a/*", Line: 6}},
	}
	for _, saved := range []string{text, "\ufeff" + strings.ReplaceAll(text, "\n", "\r\n"), strings.TrimSpace(text)} {
		got, _, err := readClusterFile(withClusterFile(t, saved, ""))
		require.NoError(t, err)
		assert.Equal(t, want, got)
	}
}

func TestEachFaultOfTheClusterFileHasItsLine(t *testing.T) {
	for text, want := range map[string]string{
		"os: {canary: 1}\ngroup: []":                      ":2:1: group: unknown key",
		"os:\n  canry: 1":                                 ":2:3: os.canry: ",
		"os:\n  canary: 1\n  version: v1":                 ":3:3: os.version: cannot use the version",
		"os:\n  batch: 1\n  soak: 1h":                     ":3:3: os.soak: ",
		"os:\n  parallel: 2":                              ":2:3: os.parallel: unknown key",
		"os:\n  version:":                                 ":2:3: os.version: it has no value",
		"nodes:\n  n1: {role: db}":                        ":2:8: nodes.n1.role: unknown key",
		"nodes:\n  N1: {}":                                ":2:3: nodes.N1: invalid name",
		"nodes:\n  n1: {labels: {a: 'b,c=d'}}":            "invalid label",
		"nodes:\n  n1: {labels: {corebox.io/name: n2}}":   "cannot set the label",
		"nodes:\n  n1: {}\n  n1: {}":                      ":3:",
		"os: {version: ''}":                               "it has no value",
		"nodes: [n1]":                                     "expected a mapping",
		"groups:":                                         "it has no entry",
		"groups:\n  - {name: a}":                          "it needs a path",
		"groups:\n  - {path: ./}":                         "needs a name",
		"groups:\n  - {path: /srv}":                       "from the directory of this file",
		"groups:\n  - {path: a/**}":                       "** is not supported",
		"groups:\n  - {path: 'a['}":                       "syntax error in pattern",
		"groups:\n  - {path: web.bu, selector: 'a=1,!a'}": "no node can match",
		"groups:\n  - path: web.bu\n    selector: !db":    ":3:",
		"groups:\n  - path: web.bu\n  - path: wbe/*":      ":3:1: wbe/*: no config is there",
		"services: {web: {image: nginx}}":                 "rename a config to corebox.yml",
	} {
		report := CheckDirectory(t.Context(), withClusterFile(t, text, "web.bu"), nil).Report
		assert.True(t, report.Failed(), text)
		assert.Contains(t, report.String(), want, text)
	}
}

func TestWhichConfigsTheEntriesName(t *testing.T) {
	for _, test := range []struct{ groups, paths, want string }{
		{"{path: h/*/*}", "h/a/My_App/config.bu h/b/x.bu h/b/README.md h/b/.y.bu h/.c/z.bu top.bu", "my-app=h/a/My_App/config.bu x=h/b/x.bu"},
		{"{path: h/*/}", "h/a/compose.yaml h/Taskfile.yaml", "a=h/a"},
		{"{path: '*'}", "web.bu", "web=web.bu"},
		{"{path: ., name: shop}", "compose.yaml", "shop=."},
		{"{path: '*/compose*'}", "a/compose.yaml b/compose.prod.yaml", "a=a b=b/compose.prod.yaml"},
		{"{path: a/*, name: a-*}, {path: b/*}", "a/web.bu b/web.bu", "a-web=a/web.bu web=b/web.bu"},
		{"{path: '*/*'}, {path: b/web.bu, name: two}", "a/web.bu b/web.bu", "two=b/web.bu web=a/web.bu"},
		{"{path: web.bu, name: a}, {path: web.bu, name: b}", "web.bu", "a=web.bu b=web.bu"},
		{"{path: '*/*'}", "a/web.bu b/web.bu", "web=refused"},
		{"{path: ../apps/*}", "../apps/web.bu", "web=../apps/web.bu"},
		{"{path: ../../*/apps/*}", "../apps/web.bu", ""}, // which leaves the checkout
	} {
		dir := withClusterFile(t, "groups: ["+test.groups+"]", test.paths)
		l, err := listConfigs(dir, filepath.Dir(dir))
		require.NoError(t, err, test.groups)
		var got []string
		for _, name := range slices.Sorted(maps.Keys(l.configs)) {
			config := DirectoryRequest{Dir: dir}.fileOf(l.configs[name])
			if l.faults[name] != nil {
				config = "refused"
			}
			got = append(got, name+"="+config)
		}
		assert.Equal(t, test.want, strings.Join(got, " "), test.groups)
	}
}
