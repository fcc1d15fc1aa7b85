// Package debiantest serves a small Debian archive on loopback, for the tests of the scripts
// that read one with apt.
package debiantest

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/corebox-os/corebox/pkg/testbed/need"
)

// The suites of a Mirror.
const (
	Main     = "trixie"
	Updates  = "trixie-updates"
	Security = "trixie-security"
)

// A Mirror is Debian's main and security archives, without signatures.
type Mirror struct {
	SecurityDown atomic.Bool // its server drops every connection

	t        *testing.T
	dir      string
	packages map[string]string // the index, by suite
	sources  map[string]string
}

// New starts a mirror that has only systemd, and points the test's environment at it.
func New(t *testing.T) *Mirror {
	m := &Mirror{t: t, dir: t.TempDir(), packages: map[string]string{}, sources: map[string]string{}}
	files := http.FileServer(http.Dir(m.dir))
	main := httptest.NewServer(files)
	t.Cleanup(main.Close)
	security := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if m.SecurityDown.Load() {
			panic(http.ErrAbortHandler)
		}
		files.ServeHTTP(w, r)
	}))
	t.Cleanup(security.Close)
	m.write("apt.conf", `Acquire::AllowInsecureRepositories "true";
APT::Get::AllowUnauthenticated "true";
Acquire::Retries "0";
Acquire::http::Proxy::127.0.0.1 "DIRECT";
Dir::Etc::parts "`+t.TempDir()+`";
`)
	t.Setenv("APT_CONFIG", filepath.Join(m.dir, "apt.conf"))
	t.Setenv("COREBOX_DEBIAN_MIRROR", main.URL)
	t.Setenv("COREBOX_DEBIAN_SECURITY_MIRROR", security.URL)
	t.Setenv("COREBOX_DEBIAN_DOWNGRADE", "")
	t.Setenv("COREBOX_DEBIAN_EXACT", "")
	for _, suite := range []string{Main, Updates, Security} {
		m.Clear(suite)
	}
	m.Add(Main, "systemd", "1", "")
	return m
}

// Add publishes a package whose only file, /version, holds its version. depends may be "".
func (m *Mirror) Add(suite, name, version, depends string) {
	m.t.Helper()
	need.Programs(m.t, "dpkg-deb")
	control := fmt.Sprintf("Package: %s\nVersion: %s\nArchitecture: all\nMaintainer: none\nDescription: test\n", name, version)
	if depends != "" {
		control += "Depends: " + depends + "\n"
	}
	m.write("tree/DEBIAN/control", control)
	m.write("tree/version", version)
	file := name + "_" + version + "_all.deb"
	output, err := exec.Command("dpkg-deb", "-Znone", "--build", filepath.Join(m.dir, "tree"), filepath.Join(m.dir, file)).CombinedOutput()
	if err != nil {
		m.t.Fatalf("%v: %s", err, output)
	}
	data, err := os.ReadFile(filepath.Join(m.dir, file))
	m.check(err)
	m.index(suite, m.packages[suite]+fmt.Sprintf("%sFilename: %s\nSize: %d\nSHA256: %x\n\n", control, file, len(data), sha256.Sum256(data)))
}

// AddSource publishes a source package whose only file holds NAME_VERSION.
func (m *Mirror) AddSource(suite, name, version string) {
	text := name + "_" + version
	m.write(text+".tar.xz", text)
	m.sources[suite] += fmt.Sprintf("Package: %s\nBinary: %[1]s\nVersion: %s\nDirectory: .\nChecksums-Sha256:\n %x %d %s.tar.xz\n\n", name, version, sha256.Sum256([]byte(text)), len(text), text)
	m.index(suite, m.packages[suite])
}

// Clear removes every package of a suite.
func (m *Mirror) Clear(suite string) { m.index(suite, "") }

func (m *Mirror) index(suite, packages string) {
	m.packages[suite] = packages
	release := fmt.Sprintf("Codename: %s\nDate: Sat, 01 Jan 2000 00:00:00 UTC\nArchitectures: amd64 arm64\nComponents: main\nSHA256:\n", suite)
	for name, index := range map[string]string{"main/binary-amd64/Packages": packages, "main/binary-arm64/Packages": packages, "main/source/Sources": m.sources[suite]} {
		m.write("dists/"+suite+"/"+name, index)
		release += fmt.Sprintf(" %x %d %s\n", sha256.Sum256([]byte(index)), len(index), name)
	}
	m.write("dists/"+suite+"/Release", release)
}

// write dates every file at the epoch, for which net/http never answers "not modified".
func (m *Mirror) write(name, text string) {
	file := filepath.Join(m.dir, name)
	m.check(os.MkdirAll(filepath.Dir(file), 0o755))
	m.check(os.WriteFile(file, []byte(text), 0o644))
	m.check(os.Chtimes(file, time.Unix(0, 0), time.Unix(0, 0)))
}

func (m *Mirror) check(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}
