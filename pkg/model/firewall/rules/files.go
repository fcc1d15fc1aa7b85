package rules

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strings"
)

// The firewall is on if File exists, or a file *.conf in Dir. corebox-firewall.service has the
// same condition.
const (
	File = "/etc/corebox/firewall.conf"
	Dir  = "/etc/corebox/firewall.d"

	// KubernetesFile has the ports of `nodectl kubernetes`. It counts only if another file turns the firewall on.
	KubernetesFile = "/etc/kubernetes/firewall.conf"
)

// The limits keep the load at boot short.
const (
	MaxFileSize = 256 << 10
	MaxRules    = 500 // in all files together
)

// IsFile reports whether rules are read from an absolute path.
func IsFile(name string) bool {
	isDropIn := path.Dir(name) == Dir && path.Ext(name) == ".conf" && !strings.HasPrefix(path.Base(name), ".")
	return name == File || isDropIn && name != LeftoverFile
}

// A Config is the content of a node's files.
type Config struct {
	Files    []string // none if the firewall is off
	Rules    []Rule   // the valid ones
	Problems []Problem
}

// Read reads the files below root, which stands for /.
func Read(root fs.FS) Config {
	var c Config
	if _, err := fs.Lstat(root, File[1:]); !errors.Is(err, fs.ErrNotExist) {
		c.Add(root, File[1:], File)
	}
	entries, err := fs.ReadDir(root, Dir[1:])
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		c.Files = append(c.Files, Dir)
		c.Problems = append(c.Problems, unreadable(Dir, err))
	}
	for _, entry := range entries {
		if name := path.Join(Dir, entry.Name()); IsFile(name) {
			c.Add(root, name[1:], name)
		}
	}
	c.RequireRules()
	if _, err := fs.Lstat(root, KubernetesFile[1:]); err == nil && len(c.Files) > 0 {
		c.Add(root, KubernetesFile[1:], KubernetesFile)
	}
	return c
}

// RequireRules makes it a problem if the files have no rule at all. A power cut can empty a file,
// and that must not close every port.
func (c *Config) RequireRules() {
	if len(c.Files) > 0 && len(c.Rules)+len(c.Problems) == 0 {
		c.Problems = append(c.Problems, Problem{Origin{File: c.Files[0]}, "there is no rule; add one such as 'allow tcp 22', or delete the file"})
	}
}

// Add reads one more file of root, which messages call shown.
func (c *Config) Add(root fs.FS, name, shown string) {
	c.Files = append(c.Files, shown)
	text, err := readFile(root, name)
	if err != nil {
		c.Problems = append(c.Problems, unreadable(shown, err))
		return
	}
	rules, problems := Parse(shown, string(text))
	if free := MaxRules - len(c.Rules); len(rules) > free {
		problems = append(problems, Problem{rules[free].Origin, fmt.Sprintf("there are more than %d rules; one rule can list many ports and networks", MaxRules)})
		rules = rules[:free]
	}
	c.Rules = append(c.Rules, rules...)
	c.Problems = append(c.Problems, problems...)
}

// readFile looks before it opens: a FIFO would hold up the boot.
func readFile(root fs.FS, name string) ([]byte, error) {
	info, err := fs.Stat(root, name)
	switch {
	case err != nil:
		return nil, err
	case !info.Mode().IsRegular():
		return nil, errors.New("not a regular file")
	case info.Size() > MaxFileSize:
		return nil, fmt.Errorf("larger than %d KiB", MaxFileSize>>10)
	}
	return fs.ReadFile(root, name)
}

func unreadable(name string, err error) Problem {
	if withPath, ok := errors.AsType[*fs.PathError](err); ok {
		err = withPath.Err
	}
	return Problem{Origin{File: name}, fmt.Sprintf("cannot read it: %v", err)}
}

// MaxReported is how many problems are worth showing.
const MaxReported = 10

// Err returns the first problems, one a line, or nil.
func (c Config) Err() error {
	var errs []error
	for _, problem := range c.Problems[:min(len(c.Problems), MaxReported)] {
		errs = append(errs, problem)
	}
	if more := len(c.Problems) - MaxReported; more > 0 {
		errs = append(errs, fmt.Errorf("and %d more problems", more))
	}
	return errors.Join(errs...)
}
