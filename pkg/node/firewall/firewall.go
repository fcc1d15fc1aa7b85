// Package firewall keeps the host firewall in the kernel: the nftables table that package rules
// describes. nodectl loads it, at boot and after a change of the files, and noded updates the
// addresses of the cluster's nodes in it. See docs/adr/0056-host-firewall.md.
//
// It acts on the network namespace of the calling thread.
package firewall

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/base/jsonfile"
	"github.com/corebox-os/corebox/pkg/login/lockout/survey"
	"github.com/corebox-os/corebox/pkg/model/firewall/rules"
	"github.com/corebox-os/corebox/pkg/model/labels"
)

const (
	runDir   = "/run/corebox/firewall"
	lockFile = runDir + "/lock"
	// loadedFile has the rules that are in the kernel. The files in /etc may have changed since.
	loadedFile = survey.LoadedFile
	// problemFile and checkFile exist only while the last load has left a problem.
	problemFile = runDir + "/problem"
	checkFile   = "/run/corebox/health.d/25-firewall"
	// kernelCheckFile exists while rules are loaded. It notices that they have not been restored.
	kernelCheckFile = "/run/corebox/health.d/26-firewall-rules"
)

// kernelCheck needs root, as reading the kernel's rules does. It leaves a load's problem to checkFile.
const kernelCheck = `# advisory
# needs root
[ -e ` + problemFile + ` ] || nodectl firewall >/dev/null
`

// A Host is the firewall of a node.
type Host struct {
	Root string // the directory that stands for /
}

func (h Host) path(file string) string { return filepath.Join(h.Root, file) }

// Load makes the kernel match the files. Without files it turns the firewall off.
//
// If they have problems, it loads the valid rules, opens SSH to everybody, and returns the
// problems. It does NOT keep the earlier rules, because a revert of those has to succeed.
// If they lock the owner out, it adds a rule for SSH. That is only a Problem: a unit that
// fails would make the node reject an update.
func (h Host) Load() error {
	return h.locked(func() error {
		config := rules.Read(h.files())
		wayIn, lockedOut := h.keepWayIn(config)
		if err := h.replace(config, wayIn...); err != nil {
			return h.report(err)
		}
		if err := config.Err(); err != nil {
			return h.report(fmt.Errorf("the firewall has skipped invalid rules, and SSH is open to every address:\n%w", err))
		}
		return h.setProblem(lockedOut)
	})
}

// Reload is Load for a person: if the files have problems or lock the owner out, it changes nothing.
func (h Host) Reload() error {
	return h.locked(func() error {
		config := rules.Read(h.files())
		if err := config.Err(); err != nil {
			return fmt.Errorf("cannot reload the firewall; nothing was changed:\n%w", err)
		}
		if err := h.checkReload(config); err != nil {
			return fmt.Errorf("cannot reload the firewall; nothing was changed: %w", err)
		}
		return h.report(h.replace(config))
	})
}

// Unload opens all ports until the next load.
func (h Host) Unload() error {
	return h.locked(func() error {
		if err := h.remove(); err != nil {
			return err
		}
		if len(rules.Read(h.files()).Files) == 0 {
			return h.setProblem(nil)
		}
		return h.setProblem(errors.New("the firewall was unloaded; run 'sudo nodectl firewall reload'"))
	})
}

func (h Host) files() fs.FS { return os.DirFS(h.Root) }

func (h Host) replace(config rules.Config, wayIn ...rules.Rule) error {
	_ = os.Remove(h.path(rules.LeftoverFile)) // it is usually missing, and the unit cannot write to /etc
	if len(config.Files) == 0 {
		h.dropMembers()
		return h.remove()
	}
	list := h.complete(config, wayIn...)
	if !selectsNodes(list) && len(config.Problems) == 0 {
		h.dropMembers()
	}
	return h.write(h.withGroups(list))
}

// write replaces the rules in the kernel. The caller holds the lock.
func (h Host) write(list []rules.Rule) error {
	m := h.membership(h.storedMembers())
	if err := h.commit(func() error { return writeTable(list, m) }); err != nil {
		return fmt.Errorf("cannot load the firewall: %w", err)
	}
	if err := jsonfile.Write(h.path(loadedFile), list, 0o600); err != nil {
		return err
	}
	return h.writeCheck(kernelCheckFile, kernelCheck)
}

// complete adds the rules that keep the cluster working, those that follow sshd and, after a mistake, the owner's way in.
func (h Host) complete(config rules.Config, wayIn ...rules.Rule) []rules.Rule {
	cluster := rules.Rule{Cluster: true}
	if slices.ContainsFunc(config.Rules, func(r rules.Rule) bool { return r.Cluster }) {
		cluster.Nodes = new(labels.Selector)
	}
	list := append(slices.Clone(config.Rules), cluster)
	return h.withSSHD(append(list, wayIn...))
}

func (h Host) remove() error {
	if err := deleteTable(); err != nil {
		return fmt.Errorf("cannot unload the firewall: %w", err)
	}
	if err := os.RemoveAll(h.path(kernelCheckFile)); err != nil {
		return err
	}
	return os.RemoveAll(h.path(loadedFile))
}

// loaded returns the rules of the last load, or nil if the firewall is off.
func (h Host) loaded() ([]rules.Rule, error) {
	text, err := os.ReadFile(h.path(loadedFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var list []rules.Rule
	if err := json.Unmarshal(text, &list); err != nil {
		return nil, fmt.Errorf("cannot decode %s: %w", loadedFile, err)
	}
	return list, nil
}

// report records the outcome of a load, and returns it.
func (h Host) report(problem error) error { return errors.Join(problem, h.setProblem(problem)) }

// setProblem makes `nodectl health` fail, or pass again if problem is nil. The check is advisory:
// a reboot or another version would not repair a file.
func (h Host) setProblem(problem error) error {
	check, text := h.path(checkFile), h.path(problemFile)
	if problem == nil {
		// The check prints the text, so it goes first.
		if err := os.RemoveAll(check); err != nil {
			return err
		}
		return os.RemoveAll(text)
	}
	if err := atomicfile.Write(text, []byte(problem.Error()+"\n"), 0o644); err != nil {
		return err
	}
	return h.writeCheck(checkFile, "# advisory\ncat "+problemFile+"; false\n")
}

func (h Host) writeCheck(file, script string) error {
	path := h.path(file)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return os.WriteFile(path, []byte(script), 0o644)
}

// HasProblem reports whether the last load failed, skipped rules, or had to open SSH.
func (h Host) HasProblem() bool { return h.Problem() != "" }

// Problem returns what the last load has left wrong, as a line of text, or "".
func (h Host) Problem() string {
	text, _ := os.ReadFile(h.path(problemFile)) // it is usually missing
	return string(text)
}

// locked keeps nodectl and noded from changing the table at the same time.
func (h Host) locked(work func() error) error {
	if err := os.MkdirAll(h.path(runDir), 0o755); err != nil {
		return fmt.Errorf("cannot lock the firewall: %w", err)
	}
	lock, err := os.OpenFile(h.path(lockFile), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return fmt.Errorf("cannot lock the firewall: %w", err)
	}
	defer func() { _ = lock.Close() }() // it is empty
	if err := unix.Flock(int(lock.Fd()), unix.LOCK_EX); err != nil {
		return fmt.Errorf("cannot lock the firewall: %w", err)
	}
	return work()
}
