package survey

import (
	"encoding/json"
	"os"
	"path/filepath"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/base/hostnet"
	"github.com/corebox-os/corebox/pkg/base/jsonfile"
	"github.com/corebox-os/corebox/pkg/login/lockout"
	"github.com/corebox-os/corebox/pkg/login/sshconfig"
	"github.com/corebox-os/corebox/pkg/model/firewall/rules"
)

const (
	stateDir = "/var/lib/corebox/sshd"
	// keptFile is a copy of lockout.RecordFile. That is in /run, so that the firewall follows sshd also while STATE is full.
	keptFile = stateDir + "/settings.json"

	// LoadedFile has the firewall's rules that are in the kernel. The files in /etc may have changed since.
	LoadedFile = "/run/corebox/firewall/loaded.json"
)

// A Record is what sshd.service has last run with.
type Record struct {
	Settings  sshconfig.Config     `json:"settings"`
	Listening []sshconfig.Endpoint `json:"listening"` // none if it has never run
	Ports     lockout.History      `json:"ports"`
	// WasClosed says that no other host has been able to reach it since before the first record.
	WasClosed bool `json:"closed,omitempty"`

	IsOfThisBoot bool `json:"-"`
}

// ReadRecord returns the zero value if there is no record, or only a damaged one.
func ReadRecord(root string) Record {
	if r, ok := read[Record](root, lockout.RecordFile); ok {
		r.IsOfThisBoot = true
		return r
	}
	r, _ := read[Record](root, keptFile)
	return r
}

// Announce makes the record that of this boot.
func (r Record) Announce(root string) error { return write(root, lockout.RecordFile, r) }

// Keep stores the record for the next boot. It may block if STATE has failed.
func (r Record) Keep(root string) error { return write(root, keptFile, r) }

// Moved returns the record's history after sshd has moved to some endpoints, under the rules that are in the kernel.
func (r Record) Moved(root string, endpoints []sshconfig.Endpoint) lockout.History {
	return lockout.Node{IsNew: IsFirstBoot(root), Ports: r.Ports, Firewall: loadedRules(root)}.Moved(endpoints)
}

// Running returns the node with the rules that are in the kernel, and with sshd where it last listened.
func Running(root string) (lockout.Node, error) {
	n, last := lockout.Read(os.DirFS(root)), ReadRecord(root)
	n.IsNew, n.Ports, n.Firewall = IsFirstBoot(root), last.Ports, loadedRules(root)
	if len(last.Listening) > 0 {
		n.SSHD = last.Listening
	}
	var err error
	n.Network, err = hostnet.Read(root)
	return n, err
}

func loadedRules(root string) rules.Config {
	if list, ok := read[[]rules.Rule](root, LoadedFile); ok {
		return rules.Config{Files: []string{LoadedFile}, Rules: list}
	}
	return rules.Config{}
}

// IsFirstBoot reports whether this boot provisions the node, or has done so.
func IsFirstBoot(root string) bool {
	_, pendingErr := os.Stat(filepath.Join(root, "var/lib/corebox/first-boot"))
	_, doneErr := os.Stat(filepath.Join(root, "run/systemd/first-boot"))
	return pendingErr == nil || doneErr == nil
}

type stored interface {
	Record | lockout.Login | []rules.Rule
}

func read[T stored](root, name string) (value T, ok bool) {
	var decoded T
	if jsonfile.Read(filepath.Join(root, name), &decoded) != nil {
		return value, false
	}
	return decoded, true
}

// write leaves a file alone that has the value already.
func write[T stored](root, name string, value T) error {
	text, err := json.Marshal(value)
	if err != nil {
		return err
	}
	file := filepath.Join(root, name)
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return err
	}
	return atomicfile.Update(file, text, 0o600)
}
