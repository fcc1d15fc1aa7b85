package contexts

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
)

// The files of a context, beside those of its credentials.
const (
	addressesFile = "addresses" // one a line
	lastFile      = "last"      // the address that worked last
)

// A Store is a directory with contexts/NAME and the file current-context.
type Store string

// UserStore returns the user's, which need not exist.
func UserStore() (Store, error) {
	if dir := os.Getenv("NODECTL_CONFIG"); dir != "" {
		return Store(dir), nil
	}
	dir, err := os.UserConfigDir()
	if err != nil {
		return "", fmt.Errorf("cannot find the directory of contexts: %w; set NODECTL_CONFIG", err)
	}
	return Store(filepath.Join(dir, "corebox")), nil
}

func (s Store) dir(name string) string { return filepath.Join(string(s), "contexts", name) }

func (s Store) currentFile() string { return filepath.Join(string(s), "current-context") }

func (s Store) isReadable() bool {
	_, err := os.ReadDir(string(s))
	return err == nil
}

// Get returns a damaged context with its error, and the zero value if there is no such context.
func (s Store) Get(name string) (Context, error) {
	if err := CheckName(name); err != nil {
		return Context{}, err
	}
	c := Context{Name: name, Dir: s.dir(name)}
	if _, err := os.Stat(c.Dir); errors.Is(err, fs.ErrNotExist) {
		return Context{}, fmt.Errorf("there is no context %s; 'nodectl context list' shows the contexts", name)
	}
	text, err := os.ReadFile(filepath.Join(c.Dir, addressesFile))
	if err != nil {
		return c, fmt.Errorf("cannot read the context %s: %w", name, err)
	}
	c.Addresses = strings.Fields(string(text))
	return c, nil
}

// List returns the contexts by name. It includes damaged ones, and also reports those in the error.
func (s Store) List() ([]Context, error) {
	entries, err := os.ReadDir(s.dir(""))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("cannot list the contexts: %w", err)
	}
	var all []Context
	var failures []error
	for _, entry := range entries {
		if CheckName(entry.Name()) != nil {
			continue
		}
		c, err := s.Get(entry.Name())
		all = append(all, c)
		failures = append(failures, err)
	}
	return all, errors.Join(failures...)
}

// Trusting returns the names of the contexts that trust one of some CAs, which are PEM. They lead to one cluster.
func (s Store) Trusting(cas string) (names []string) {
	all, _ := s.List() // damaged ones count too
	for _, c := range all {
		for _, ca := range pki.Certificates(c.CAs()) {
			if slices.ContainsFunc(pki.Certificates(cas), ca.Equal) {
				names = append(names, c.Name)
				break
			}
		}
	}
	return names
}

// CAs returns the CAs that the context trusts, as PEM.
func (c Context) CAs() string {
	text, _ := os.ReadFile(filepath.Join(c.Dir, "ca.pem")) // Connect reports it
	return string(text)
}

// Current returns the name that Use has selected, or "".
func (s Store) Current() (string, error) {
	text, err := os.ReadFile(s.currentFile())
	isAbsent := errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR)
	if err != nil && !isAbsent {
		return "", fmt.Errorf("cannot read the current context: %w", err)
	}
	return strings.TrimSpace(string(text)), nil
}

// Use selects a context, or with Default none.
func (s Store) Use(name string) error {
	if name == Default {
		return os.RemoveAll(s.currentFile())
	}
	if _, err := s.Get(name); err != nil {
		return err
	}
	return atomicfile.Write(s.currentFile(), []byte(name+"\n"), 0o600)
}

// Remove deletes a context, even a damaged one. If it was the current one, none is afterwards.
func (s Store) Remove(name string) error {
	c, err := s.Get(name)
	if c.Dir == "" {
		return err
	}
	current, err := s.Current()
	if err != nil {
		return err
	}
	if current == name {
		if err := s.Use(Default); err != nil {
			return err
		}
	}
	return os.RemoveAll(c.Dir)
}

// SetAddresses replaces the addresses of a context. It does not try them.
func (s Store) SetAddresses(name string, addresses []string) error {
	c, err := s.Get(name)
	if c.Dir == "" {
		return err
	}
	if _, err := parseAddresses(addresses); err != nil {
		return err
	}
	return c.write(addressesFile, strings.Join(addresses, "\n")+"\n")
}

func (c Context) write(file, text string) error {
	return atomicfile.Write(filepath.Join(c.Dir, file), []byte(text), 0o600)
}
