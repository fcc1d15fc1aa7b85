// Command outdated is `make outdated`: it compares the lock with Debian's archive, and looks for
// known vulnerabilities in the Go code of the current directory. It changes neither. It fails
// if it finds something, and also if it cannot look.
package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/arch"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/scripts/image/debian"
)

const (
	govulncheckVersion = "v1.11.0"
	vulnerableStatus   = 3 // govulncheck's
)

// A check looks at one checkout.
type check struct {
	dir      string
	tags     string // of the build
	database string // a URL or directory; "" for govulncheck's default
	json     bool   // only print what govulncheck finds, for the daily job
	out      io.Writer
}

func main() {
	c := check{dir: ".", out: os.Stdout}
	flag.StringVar(&c.tags, "tags", "", "build tags of the binary")
	flag.StringVar(&c.database, "db", "", "URL or directory of a copy of the Go vulnerability database")
	flag.BoolVar(&c.json, "json", false, "only print govulncheck's findings, as JSON; they are no failure")
	flag.Parse()
	if err := c.run(); err != nil {
		fmt.Fprintln(os.Stderr, "outdated:", strings.ReplaceAll(err.Error(), "\n", "\n  "))
		os.Exit(1)
	}
}

// run makes both checks, so that an unreachable server hides nothing of the other.
func (c check) run() error {
	if c.json {
		return c.modules()
	}
	packagesErr := c.packages()
	c.printf("\n== Go modules\n")
	modulesErr := c.modules()
	return errors.Join(packagesErr, modulesErr)
}

func (c check) packages() error {
	return errors.Join(lists.Map(arch.All(), c.packagesOf)...)
}

func (c check) packagesOf(a arch.Arch) error {
	c.printf("== Debian packages for %s\n", a)
	lock, err := debian.ReadLock(filepath.Join(c.dir, debian.LockFile(a)))
	if err != nil {
		return err
	}
	cache, err := filepath.Abs(filepath.Join(c.dir, "build"))
	if err != nil {
		return err
	}
	updates, err := debian.ArchiveIn(cache, a).Updates(lock)
	if err != nil {
		return err
	}
	behind := 0
	for _, u := range updates {
		c.printf("%s\n", u)
		if u.Downgrade {
			behind++
		}
	}
	switch {
	case behind > 0:
		return fmt.Errorf("the archive is behind the lock in %d of %d packages for %s, so the mirror may be out of date", behind, len(lock), a)
	case len(updates) > 0:
		return fmt.Errorf("the lock is behind Debian in %d of %d packages for %s: 'make refresh' releases them", len(updates), len(lock), a)
	}
	c.printf("All %d packages are current.\n", len(lock))
	return nil
}

func (c check) modules() error {
	govulncheck, err := c.installGovulncheck()
	if err != nil {
		return err
	}
	args, messages := []string{"-mode", "binary"}, c.out
	if c.json {
		args, messages = append(args, "-format", "json"), os.Stderr
	}
	if c.database != "" {
		location, err := databaseURL(c.database)
		if err != nil {
			return err
		}
		args = append(args, "-db", location)
	}
	if err := c.listSymbols(govulncheck); err != nil {
		return err
	}
	cmd := exec.Command(govulncheck, append(args, symbolsFile)...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = c.dir, c.out, messages
	err = cmd.Run()
	if cmd.ProcessState.ExitCode() == vulnerableStatus {
		return errors.New("the binary has vulnerable code: 'make upgrade' and 'make publish' take the fixes, and 'make pins' puts them into go.mod")
	}
	if err != nil {
		return fmt.Errorf("cannot check the Go modules: %w; VULNDB= names a copy of the vulnerability database", err)
	}
	return nil
}

// databaseURL refuses a directory without an index, in which govulncheck would find nothing wrong.
func databaseURL(location string) (string, error) {
	path, isFileURL := strings.CutPrefix(location, "file://")
	if !isFileURL && strings.Contains(location, "://") {
		return location, nil
	}
	dir, err := filepath.Abs(path)
	if err != nil {
		return "", err
	}
	if _, err := os.Stat(filepath.Join(dir, "index/modules.json")); err != nil {
		return "", fmt.Errorf("cannot use %s as the vulnerability database: %w", location, err)
	}
	return (&url.URL{Scheme: "file", Path: dir}).String(), nil
}

// installGovulncheck builds it with the Go of the checkout, because it understands no newer one.
func (c check) installGovulncheck() (string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	dir := filepath.Join(cache, "corebox", "govulncheck-"+govulncheckVersion+"-"+runtime.Version())
	program := filepath.Join(dir, "govulncheck")
	if _, err := os.Stat(program); err == nil {
		return program, nil
	}
	cmd := exec.Command("go", "install", "golang.org/x/vuln/cmd/govulncheck@"+govulncheckVersion)
	cmd.Env = append(cmd.Environ(), "GOBIN="+dir, "GOTOOLCHAIN="+runtime.Version())
	if output, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("cannot install govulncheck: %w\n%s", err, output)
	}
	return program, nil
}

func (c check) printf(format string, args ...any) { _, _ = fmt.Fprintf(c.out, format, args...) }
