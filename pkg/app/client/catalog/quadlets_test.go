package catalog

import (
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/model/labels"
	"github.com/corebox-os/corebox/pkg/node/change"
)

const container = "[Install]\nWantedBy=multi-user.target\n[Container]\nImage=docker.io/library/web\n"

func dirWith(t *testing.T, files map[string]string) string {
	dir := t.TempDir()
	for name, text := range files {
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
		require.NoError(t, os.Chmod(filepath.Join(dir, name), 0o644))
	}
	return dir
}

// entriesOf returns what a draft gives a node, by the path from the generator's directory, which is ".".
func entriesOf(c *Catalog, d Draft) map[string]change.Entry {
	entries := map[string]change.Entry{}
	for _, one := range c.changes(d.Group, nil, d.Text) {
		if one.Path == quadletDir {
			entries["."] = one.New
		} else if one.New.Kind != change.Directory && !strings.HasPrefix(one.Path, "/var/lib/corebox/") {
			entries[strings.TrimPrefix(one.Path, quadletDir+"/")] = one.New
		}
	}
	return entries
}

func readDir(t *testing.T, c *Catalog, group, dir string) Draft {
	d, err := c.Read(t.Context(), group, plan.Source{Files: []string{dir}, Log: io.Discard})
	require.NoError(t, err)
	return d
}

func TestADirectoryShipsWhatItsUnitsUse(t *testing.T) {
	others := map[string]string{"NOTES.md": "", "icon.png": "", "web.env": "", "data/a b": "", "conf.d/x.conf": "", "run": "#!/bin/sh\n. ./lib", "lib": ""}
	for lines, want := range map[string]string{
		"# see /etc/containers/systemd/NOTES.md\nExec=serve . icon.png\nVolume=data:/data\nVolume=/etc:/host\nEnvironment=A=* B=%H": "",
		"EnvironmentFile=web.env":                                       "web.env",
		"EnvironmentFile=./%N.env":                                      "web.env",
		"[Service]\nEnvironmentFile=-%E/containers/systemd/web.env":     "web.env",
		"Volume=./data/:/data:ro":                                       "data/a b",
		"Volume=./data/a b:/data":                                       "data/a b",
		"Mount=type=bind,source=./conf.d,target=/c":                     "conf.d/x.conf",
		"PodmanArgs=--init \\\n -v /etc/containers/systemd/icon.png:/i": "icon.png",
		"[Service]\nExecStartPre=/bin/sh /etc/containers/systemd/run":   "lib, run",
		"Volume=.:/all": "NOTES.md, conf.d/x.conf, data/a b, icon.png, lib, run, web.env",
	} {
		files := maps.Clone(others)
		files["web.container"], files["web.container.d/more.conf"] = container, "[Container]\n"+lines+"\n"
		c := New(records.New(), nil)
		d := readDir(t, c, "web", dirWith(t, files))
		shipped := slices.DeleteFunc(slices.Sorted(maps.Keys(entriesOf(c, d))), func(name string) bool { return name == "." || isQuadletOrDropIn(name) })
		require.Equal(t, want, strings.Join(shipped, ", "), lines)
		require.Contains(t, entriesOf(c, d), "web.container.d/more.conf")
		require.Len(t, d.unused, len(others)-len(shipped), lines)
	}
	c := New(records.New(), nil)
	build := map[string]string{"web.build": "[Build]\nImageTag=localhost/web\nSetWorkingDirectory=unit\n", "Containerfile": "FROM scratch", "src/a": ""}
	require.Empty(t, readDir(t, c, "web", dirWith(t, build)).unused)
}

func TestOnlyThoseWhoNeedThemReadVariablesAndKeys(t *testing.T) {
	for lines, want := range map[string]string{ // the modes of the directory and of the file
		"EnvironmentFile=file":                   "755 600",
		"AuthFile=file":                          "755 600",
		"Volume=./file:/f":                       "755 644",
		"Volume=./file:/f\nVolume=./key:/k":      "700 644",
		"Volume=./file:/f\nVolume=./own:/o":      "700 644",
		"Volume=./file:/f\nEnvironmentFile=file": "700 644",
		"Volume=./:/all":                         "755 644",
	} {
		c := New(records.New(), nil)
		dir := dirWith(t, map[string]string{"web.container": container + lines + "\n", "file": "A=1", "key": "-----BEGIN PRIVATE KEY-----", "own": ""})
		require.NoError(t, os.Chmod(dir+"/own", 0o600))
		entries := entriesOf(c, readDir(t, c, "web", dir))
		require.Equal(t, want, fmt.Sprintf("%o %o", entries["."].Mode, entries["file"].Mode), lines)
	}
}

func TestAnErrorCitesTheOwnersFile(t *testing.T) {
	using := container + "EnvironmentFile=app.env\n"
	files := map[string]string{"blog/blog.container": using, "blog/app.env": "A=1", "blog/NOTES.md": "1", "wiki/wiki.container": using, "wiki/app.env": "A=2", "wiki/NOTES.md": "2"}
	files["shop/shop.container"], files["mail.container"] = container+"Imgae=typo\n", container+"Imgae=typo\n"
	dir := dirWith(t, files)
	report := CheckDirectory(t.Context(), dir, nil).Report.String()
	require.Contains(t, report, " wiki/app.env: conflict: group blog sets")
	require.Contains(t, report, dir+"/shop/shop.container: ")
	require.Contains(t, report, dir+"/mail.container: ")
	require.NotRegexp(t, `NOTES|storage\.files`, report)

	_, err := New(records.New(), nil).Read(t.Context(), "shop", plan.Source{Files: []string{dir + "/shop"}, Log: io.Discard})
	all := Directory{request: DirectoryRequest{Dir: dir}, Files: map[string]string{"shop": "shop"}}
	require.ErrorContains(t, all.Refusal("shop", err), "shop/shop.container: ")
}

func ofSOPS(t *testing.T, name string) string {
	text, err := os.ReadFile("../../../model/sops/testdata/" + name)
	require.NoError(t, err)
	return string(text)
}

func butaneWith(rest string) string {
	return "variant: fcos\nversion: 1.5.0\nsystemd: {units: [{name: web@.service, contents: \"[Service]\\nExecStart=/usr/bin/cat /etc/web/key\"}]}\n" + rest
}

func TestAUnitGetsACiphertextAsASecret(t *testing.T) {
	for _, c := range []struct{ file, text, link, unit, owner string }{
		{"web.container", container + "EnvironmentFile=key\n", "key", "web", "0:0"},
		{"web.container", container + "Volume=./key:/key\nUser=999\n", "key", "web", "999"},
		{"config.bu", butaneWith("storage: {files: [{path: /etc/web/key, user: {id: 7}, contents: {local: key}}]}"), "/etc/web/key", "web@", "7:0"},
	} {
		groups := New(records.New(), nil)
		groups.SOPSKeys = []byte(ofSOPS(t, "keys"))
		dir := dirWith(t, map[string]string{"web/" + c.file: c.text, "web/key": ofSOPS(t, "app.env")})
		_, config, err := configAt(dir + "/web")
		require.NoError(t, err)
		d, _, err := groups.read(t.Context(), "web", source{Source: plan.Source{Files: []string{config}, Log: io.Discard}, selector: new(mustSelect(t, "role=db"))})
		require.NoError(t, err, c.text)
		require.Len(t, d.secrets, 1)
		s, entries := d.secrets[0], entriesOf(groups, d)
		require.Contains(t, string(s.Value), "PASSWORD=tulip-4471\n")
		require.Equal(t, c.owner+" role=db", fmt.Sprint(s.Owner, " ", s.Selector))
		require.Equal(t, change.NewSymlink("/run/corebox/secrets/"+s.Name), entries[c.link])
		require.Contains(t, string(entries["/etc/systemd/system/"+c.unit+".service.d/"+s.Name+".conf"].Data), "Requires=corebox-secret@"+s.Name+".service")
		for name, e := range entries {
			require.NotRegexp(t, `tulip|ENC\[`, string(e.Data), name)
		}

		v := CheckDirectory(t.Context(), dir, nil)
		require.False(t, v.Report.Failed(), v.Report)
		require.Equal(t, []string{"web: key is encrypted with SOPS, so the cluster needs its key in --sops-key"}, v.Unknown)
	}
}

func mustSelect(t *testing.T, text string) labels.Selector {
	selector, err := labels.ParseSelector(text)
	require.NoError(t, err)
	return selector
}

func TestWhatCannotBeASecretIsRefused(t *testing.T) {
	for text, want := range map[string]string{
		container + "Volume=./conf:/conf\n": "mounts its directory",
		butaneWith("storage: {files: [{path: /etc/a, user: {name: core}, contents: {local: conf/key}}]}"): "by their IDs",
		butaneWith("storage: {files: [{path: /etc/a, mode: 0755, contents: {local: conf/key}}]}"):         "cannot be a program",
		butaneWith("storage: {files: [{path: /etc/a, append: [{local: conf/key}]}]}"):                     "the content of one file",
	} {
		name := "web/web.container"
		if strings.HasPrefix(text, "variant") {
			name = "web/config.bu"
		}
		v := CheckDirectory(t.Context(), dirWith(t, map[string]string{name: text, "web/conf/key": ofSOPS(t, "key.bin")}), nil)
		require.Contains(t, v.Report.String(), want)
	}
}
