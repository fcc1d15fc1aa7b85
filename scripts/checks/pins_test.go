package checks

import (
	"archive/zip"
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// pinnedGo is the real go, except that Go 1.21 has a patch release which is never downloaded.
const pinnedGo = `#!/bin/sh
case $* in 'list -m'*' go@1.21') exec echo 1.21.7 ;; esac
GOTOOLCHAIN=local exec "$REAL_GO" "$@"
`

// A pinnedCheckout has scripts/pins, and a directory as its module proxy.
type pinnedCheckout struct {
	*testing.T
	dir string
}

func newPinnedCheckout(t *testing.T, pinned time.Time) pinnedCheckout {
	c := pinnedCheckout{t, t.TempDir()}
	c.write("bin/go", pinnedGo)
	c.write("source/scripts/pins", read(t, "scripts/pins"))
	c.write("source/rootfs/pinned", pinned.Format(time.DateOnly))
	return c
}

func (c pinnedCheckout) write(name, text string) {
	path := filepath.Join(c.dir, name)
	require.NoError(c, os.MkdirAll(filepath.Dir(path), 0o755))
	require.NoError(c, os.WriteFile(path, []byte(text), 0o755))
}

// offer publishes the versions of a module. The code of v1.0.9 does not compile.
func (c pinnedCheckout) offer(module string, versions ...string) {
	dir := "proxy/" + module + "/@v/"
	c.write(dir+"list", strings.Join(versions, "\n"))
	for _, version := range versions {
		code := "package lib\n"
		if version == "v1.0.9" {
			code += "var _ = missing\n"
		}
		var archive bytes.Buffer
		writer := zip.NewWriter(&archive)
		file, err := writer.Create(module + "@" + version + "/lib.go")
		require.NoError(c, err)
		_, err = file.Write([]byte(code))
		require.NoError(c, err)
		require.NoError(c, writer.Close())
		c.write(dir+version+".zip", archive.String())
		c.write(dir+version+".mod", "module "+module)
		c.write(dir+version+".info", `{"Version": "`+version+`"}`)
	}
}

// run returns the output of a shell command, and whether it succeeded.
func (c pinnedCheckout) run(script string) (string, bool) {
	realGo, err := exec.LookPath("go")
	require.NoError(c, err)
	command := exec.Command("sh", "-ec", script)
	command.Dir = c.dir + "/source"
	command.Env = append(command.Environ(), "PATH="+c.dir+"/bin:"+os.Getenv("PATH"), "REAL_GO="+realGo,
		"GOPROXY=file://"+c.dir+"/proxy", "GOSUMDB=off", "GOMODCACHE="+c.dir+"/modules", "GOFLAGS=-modcacherw "+os.Getenv("GOFLAGS"))
	output, err := command.CombinedOutput()
	return string(output), err == nil
}

func TestOldPinsAreAWarning(t *testing.T) {
	for days, want := range map[int]string{0: "^$", 29: "^$", 45: "pinned 45 days ago.*'make pins'"} {
		output, ok := newPinnedCheckout(t, time.Now().UTC().AddDate(0, 0, -days)).run("scripts/pins check")
		require.True(t, ok, output)
		require.Regexp(t, want, output)
	}
	for _, target := range []string{"image", "disk", "install-image", "release"} {
		require.Regexp(t, `(?m)^`+target+`:[^#\n]* check-pins\b`, read(t, "Makefile"))
	}
}

func TestPinsTakeEveryFixThatBuilds(t *testing.T) {
	c := newPinnedCheckout(t, time.Now().AddDate(-1, 0, 0))
	c.offer("example.com/broken", "v1.0.0", "v1.0.9")
	c.offer("example.com/lib", "v1.0.0", "v1.0.1", "v1.1.0")
	c.offer("golang.org/x/lib", "v0.1.0", "v0.2.0")
	c.write("source/go.mod", "module node\ngo 1.21.0\nrequire (\nexample.com/broken v1.0.0\nexample.com/lib v1.0.0\ngolang.org/x/lib v0.1.0\n)\n")
	c.write("source/main.go", `package main; import (_ "example.com/broken"; _ "example.com/lib"; _ "golang.org/x/lib"); func main() {}`)

	output, ok := c.run("go mod tidy; scripts/pins refresh")
	require.False(t, ok, output)
	require.Contains(t, output, "cannot take the fixes of example.com/broken,")
	output, _ = c.run("cat go.mod; scripts/pins check")
	require.Regexp(t, `(?s)go 1.21.7.*broken v1.0.0.*com/lib v1.0.1.*x/lib v0.2.0.*warning`, output)

	c.offer("example.com/broken", "v1.0.0", "v1.0.9", "v1.0.10")
	output, ok = c.run("scripts/pins refresh; scripts/pins check; cat go.mod")
	require.True(t, ok, output)
	require.Contains(t, output, "\texample.com/broken v1.0.10")
	require.NotContains(t, output, "warning")
}
