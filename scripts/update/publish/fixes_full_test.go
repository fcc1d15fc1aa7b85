//go:build full

package main

import (
	"archive/zip"
	"bytes"
	"cmp"
	"debug/buildinfo"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/update/bootdisk/disktest"
	"github.com/corebox-os/corebox/scripts/internal/publisher"
)

// TestMain lets the test's binary be the job, with a boot test that only runs the built program.
func TestMain(m *testing.M) {
	if filepath.Base(os.Args[0]) != "publish" {
		m.Run()
		return
	}
	boot := func(r *run) error { return r.command("build/node") }
	r := run{bootTests: func(p platformJob) error { return boot(p.run) }, bootImage: boot}
	r.main()
}

// The checkout is a program of a few lines, whose modules come from a directory. go itself, govulncheck,
// git and updatectl are the real ones. A patch release of Go is only a name that the program prints.
const (
	standInGo = `#!/bin/sh -e
[ "$1" != -C ] || { cd "$2"; shift 2; }
toolchain=${GOTOOLCHAIN#local}
export GOTOOLCHAIN=local
case $* in
'env GOVERSION') [ -z "$toolchain" ] || exec echo "$toolchain" ;;
'list -m'*' go@'*) [ -d "$WORLD/proxy/golang.org" ] || exec cat "$WORLD/patch" ;;
'run ./scripts/update/outdated'*) shift 2; exec "$WORLD/outdated" "$@" ;;
'run ./scripts/initorder'*) exec test -s "$3" ;;
'run ./scripts/image lock') exec cp "$WORLD/debian" rootfs/packages.lock ;;
'run ./scripts/image'*) exec "$WORLD/image" -test.run '^TestStandInImage$' -- "$@" ;;
esac
exec "$REAL_GO" "$@"
`
	standInMakefile = `needs-demo needs-release:
.PHONY: build
build:
	go build -ldflags "-s -buildid= -X main.toolchain=$$(go env GOVERSION)" -o build/node .
	ln -sf "$$COREBOX" build/corebox
upgrade:
	"$$WORLD/publish" upgrade -prefix "$$WORLD/prefix" -chosen-go '$(GOTOOLCHAIN:local=)' -arch $(or $(ARCH),x86-64) -- $(OPTIONS)
`
	standInFiles = `#!/bin/sh -e
cp rootfs/packages*.lock "$1/node.spdx.json" "$2"
`
	nodeSource = `package main

import (
	"example.com/lib"
	"example.com/other"
)

var toolchain string

func main() { println(lib.Version(), other.Version(), toolchain) }
`
)

// TestStandInImage is scripts/image for TestGoFixesShip.
func TestStandInImage(t *testing.T) {
	if filepath.Base(os.Args[0]) != "image" {
		t.Skip("TestGoFixesShip runs this")
	}
	options := map[string]string{}
	for i, arg := range os.Args[1:] {
		options[os.Args[i]] = arg
	}
	tree, image, out := t.TempDir(), t.TempDir()+"/root", options["-out"]
	writeAll(t, tree, map[string]string{"usr/bin/corebox": contentOf(t, "build/node"), "usr/share/corebox/manifest": contentOf(t, "rootfs/packages.lock")})
	writeAll(t, tree, map[string]string{sourceDateFile: os.Getenv(sourceDateVariable)})
	if settings, err := os.ReadFile(publisher.File); err == nil {
		writeAll(t, tree, map[string]string{"usr/lib/corebox/publisher.json": string(settings)})
	}
	require.NoError(t, exec.Command("mkfs.erofs", "-T0", "-U", "00000000-0000-0000-0000-000000000001", "--all-root", image, tree).Run())
	require.NoError(t, os.RemoveAll(out+"/slot"))
	require.NoError(t, disktest.MakeSlotWithRoot(out+"/slot", options["-version"], []byte(contentOf(t, image))))

	info, err := buildinfo.ReadFile("build/node")
	require.NoError(t, err)
	var packages []map[string]string
	for _, module := range info.Deps {
		packages = append(packages, map[string]string{"name": module.Path, "versionInfo": module.Version})
	}
	sbom, err := json.Marshal(map[string][]map[string]string{"packages": packages})
	require.NoError(t, err)
	writeAll(t, out, map[string]string{"node.spdx.json": string(sbom)})
}

func writeAll(t *testing.T, dir string, files map[string]string) {
	for name, text := range files {
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o755))
	}
}

// An upstream has the modules, the vulnerability database and Debian's packages.
type upstream struct {
	t        *testing.T
	dir      string
	database vulnerabilityDB
}

func (u upstream) release(name, version, body string) {
	module := "example.com/" + name
	files := map[string]string{
		"go.mod": "module " + module + "\n\ngo 1.21\n",
		"lib.go": fmt.Sprintf("package %s\n\nfunc Version() string { %s }\n\nfunc Unused() {}\n", name, cmp.Or(body, fmt.Sprintf("return %q", version))),
	}
	var packed bytes.Buffer
	archive := zip.NewWriter(&packed)
	for file, text := range files {
		w, err := archive.Create(module + "@" + version + "/" + file)
		require.NoError(u.t, err)
		_, err = w.Write([]byte(text))
		require.NoError(u.t, err)
	}
	require.NoError(u.t, archive.Close())
	writeAll(u.t, u.dir+"/proxy/"+module+"/@v", map[string]string{
		version + ".zip": packed.String(), version + ".mod": files["go.mod"], version + ".info": `{"Version": "` + version + `"}`,
	})
}

func (u upstream) report(id, name, function, introduced, fixed string) {
	u.database.report(id, "example.com/"+name, function, introduced, fixed)
}

// A vulnerabilityDB is a directory in the format of Go's vulnerability database.
type vulnerabilityDB struct {
	t       *testing.T
	dir     string
	reports map[string][]string // entries of the index, by module
}

func (db vulnerabilityDB) report(id, module, function, introduced, fixed string) {
	const modified = `"modified": "2000-01-01T00:00:00Z"`
	db.reports[module] = append(db.reports[module], fmt.Sprintf(`{"id": %q, %s, "fixed": %q}`, id, modified, fixed))
	var index []string
	for module, reports := range db.reports {
		index = append(index, fmt.Sprintf(`{"path": %q, "vulns": [%s]}`, module, strings.Join(reports, ",")))
	}
	writeAll(db.t, db.dir, map[string]string{
		"index/db.json": "{" + modified + "}", "index/modules.json": "[" + strings.Join(index, ",") + "]",
		"ID/" + id + ".json": fmt.Sprintf(`{"id": %q, %s, "details": "Made up for a test.", "affected": [{"package": {"name": %q, "ecosystem": "Go"},
			"ranges": [{"type": "SEMVER", "events": [{"introduced": %q}, {"fixed": %q}]}],
			"ecosystem_specific": {"imports": [{"path": %[3]q, "symbols": [%[6]q]}]}}]}`, id, modified, module, introduced, fixed, function),
	})
}

func shell(t *testing.T, script string) (string, error) {
	output, err := exec.Command("sh", "-ec", script).CombinedOutput()
	t.Logf("%s\n%s", script, output)
	return strings.TrimSpace(string(output)), err
}

func succeeds(t *testing.T, script string) string {
	output, err := shell(t, script)
	require.NoError(t, err)
	return output
}

// newUpstream enters a checkout with a channel, which has no release yet.
func newUpstream(t *testing.T) upstream {
	dir := t.TempDir()
	u := upstream{t, dir, vulnerabilityDB{t, dir + "/db", map[string][]string{}}}
	self, err := os.Executable()
	require.NoError(t, err)
	corebox, err := filepath.Abs("../../../build/corebox")
	require.NoError(t, err)
	sourceDate := contentOf(t, "../../source-date")
	u.report("GO-2000-0001", "other", "Unused", "0", "1.0.1")
	t.Setenv("WORLD", u.dir)
	t.Setenv("VULNDB", u.dir+"/db")
	// Its first run installs govulncheck, for which it needs the real proxy.
	succeeds(t, `go build -o "$WORLD/outdated" ../outdated; cd "$WORLD"; mkdir empty; cd empty; go mod init empty; echo 'package main; func main() {}' >empty.go; ../outdated -json -db "$VULNDB" >/dev/null`)
	series := succeeds(t, "go env GOVERSION")[2:6]

	inCheckout(t)
	site := t.TempDir()
	setChannel(t, serve(t, site), site, u.dir+"/keys")
	for name, value := range map[string]string{
		"REAL_GO": succeeds(t, "command -v go"), "COREBOX": corebox, "PATH": u.dir + "/bin:" + os.Getenv("PATH"), "ZSTD_CLEVEL": "1", "MAKEFLAGS": "",
		"GOPROXY": "file://" + u.dir + "/proxy", "GOSUMDB": "off", "GOMODCACHE": u.dir + "/modules", "GOFLAGS": "-trimpath -buildvcs=false -modcacherw", "GOTOOLCHAIN": "local",
	} {
		t.Setenv(name, value)
	}
	for _, version := range []string{"v1.0.0", "v1.0.1", "v1.0.2", "v1.5.0"} {
		u.release("lib", version, "")
		u.release("other", version, "")
	}
	writeAll(t, u.dir, map[string]string{"bin/go": standInGo, "patch": series + ".0", "debian": "libssl 1 0\n"})
	writeAll(t, ".", map[string]string{
		"go.mod": "module example.com/node\n\ngo 1.21\n\nrequire (\n\texample.com/lib v1.0.0\n\texample.com/other v1.0.0\n)\n", "main.go": nodeSource,
		"Makefile": standInMakefile, "scripts/release/files": standInFiles, "VERSION": "1.0.0\n", ".gitignore": "build\n",
		"rootfs/packages.lock": "", "rootfs/packages-arm64.lock": "", "scripts/source-date": sourceDate,
	})
	succeeds(t, `cp '`+self+`' "$WORLD/publish"; ln "$WORLD/publish" "$WORLD/image"; "$WORLD/publish" setup; go mod tidy
		sed -i 's/"3d"/"0s"/; s/"10%.*"/""/' rootfs/publisher.json
		chmod 644 go.mod; git init -q; git add -A; git -c user.name=Owner -c user.email=owner@example.org commit -qm 'Set up the channel'`)
	return u
}

// TestGoFixesShip follows a channel and its node through some days on which nobody commits or types anything.
func TestGoFixesShip(t *testing.T) {
	u := newUpstream(t)
	const job = `COREBOX_PUBLISH_KEYS=$(cat "$WORLD/keys/publish.secret") "$WORLD/publish" job -arch x86-64`
	const rebuild = `"$WORLD/publish" rebuild -arch x86-64 -version `
	var n *node
	day := func(failure, version, runs string, vulnerabilities ...string) {
		t.Helper()
		output, err := shell(t, job)
		require.Equal(t, failure != "", err != nil)
		require.Contains(t, output, failure)
		if n == nil {
			n = installNode(t)
		}
		n.awaitVersion(version)
		require.Regexp(t, runs, n.run())
		n.awaitVulnerabilities(vulnerabilities)
		succeeds(t, "git diff --exit-code go.mod go.sum")
	}
	day("", "1.0.0", `^v1.0.0 v1.0.0 `)

	t.Log("a patch release of Go, and a vulnerability whose fix has another")
	succeeds(t, `sed -i 's/0$/999/' "$WORLD/patch"`)
	u.report("GO-2000-0002", "lib", "Version", "0", "1.0.1")
	u.report("GO-2000-0003", "lib", "Version", "1.0.1", "1.0.2")
	day("", "1.0.1", `^v1.0.2 v1.0.0 go1.\d+.999 libssl 1`)
	require.Contains(t, succeeds(t, rebuild+"1.0.1"), "is what its source builds")
	require.Contains(t, succeeds(t, `. "$WORLD/keys/env"; build/corebox updatectl release list`), "1.0.0 is vulnerable to GO-2000-0002\n")

	t.Log("a commit of another day that changes nothing in the image")
	succeeds(t, `GIT_COMMITTER_DATE=2001-02-03T12:00:00Z git -c user.name=Owner -c user.email=owner@example.org commit --allow-empty -qm 'Change nothing'`)
	require.Contains(t, succeeds(t, job), "1.0.1 is up to date")

	t.Log("a killed run has left go.mod changed, a fix does not pass, and Debian has one too")
	writeAll(t, ".", map[string]string{"go.mod": contentOf(t, "go.mod") + borrowedMark})
	u.release("lib", "v1.0.3", `panic("broken")`)
	u.report("GO-2000-0004", "lib", "Version", "1.0.2", "1.0.3")
	writeAll(t, u.dir, map[string]string{"debian": "libssl 2 0\n"})
	day("cannot ship the fix of GO-2000-0004", "1.0.2", `^v1.0.2 v1.0.0 go1.\d+.999 libssl 2`, "GO-2000-0004")
	date, err := readFromSlot(newDir+"/slot", sourceDateFile)
	require.NoError(t, err)
	require.Equal(t, "2001-02-03", date, "Debian's fix does not make the source new")

	t.Log("that is fixed, and the fix of another module does not build")
	u.report("GO-2000-0004", "lib", "Version", "1.0.2", "1.5.0")
	u.release("other", "v1.0.3", "return 3")
	u.report("GO-2000-0005", "other", "Version", "0", "1.0.3")
	day("cannot ship the fix of GO-2000-0005", "1.0.3", `^v1.5.0 v1.0.0 `, "GO-2000-0005")

	t.Log("a later fix of a module does not build, which must not undo the earlier ones")
	u.release("lib", "v1.5.1", "return 3")
	u.report("GO-2000-0006", "lib", "Version", "0", "1.5.1")
	day("cannot ship the fix of GO-2000-0006", "1.0.3", `^v1.5.0 v1.0.0 `, "GO-2000-0005", "GO-2000-0006")

	t.Log("the database and the list of Go's releases are gone")
	succeeds(t, `rm -r "$VULNDB" "$WORLD/patch"; echo 'libssl 3 0' >"$WORLD/debian"`)
	day("cannot look for vulnerabilities", "1.0.4", `^v1.5.0 v1.0.0 go1.\d+.999 libssl 3`, "GO-2000-0005", "GO-2000-0006")

	t.Log("the series of Go has lost its support")
	t.Setenv("GOTOOLCHAIN", "go1.21.0") // only a name to standInGo
	writeAll(t, u.dir, map[string]string{"debian": "libssl 4 0\n"})
	day("Go 1.21 gets no security fixes", "1.0.5", `^v1.5.0 v1.0.0 go1.21.0 `, "GO-2000-0005", "GO-2000-0006")
}
