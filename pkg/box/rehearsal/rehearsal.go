// Package rehearsal says whether a node rehearses a recovery, beside a cluster that may still run. Such a node must have no effect
// outside. noded writes the node's mark, and noded, boxd and the helper process obey it, also while the store is away.
// Package confine has the packet filter.
package rehearsal

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/base/jsonfile"
	"github.com/corebox-os/corebox/pkg/model/finding"
)

const (
	// File is the mark. It is not with the node's membership, because the containers outlast that.
	File = "/var/lib/corebox/rehearsal.json"
	// ExemptLabel is on the containers that work for the node itself, and may reach other hosts.
	ExemptLabel = "io.corebox.rehearsal.exempt"

	// Kind is the kind of the warning by which a node says that it is confined.
	Kind finding.Kind = "rehearsal"
	// Notice tells the owner what is off.
	Notice = "this cluster is a rehearsal of a recovery: applications reach nothing outside, and jobs, backups, notifications, public certificates and auto-updates are off"
)

// The refusals.
var (
	ErrReadOnly = errors.New("this cluster is a rehearsal, which writes nothing to its backups")
	ErrNoJobs   = errors.New("this cluster is a rehearsal, which runs no jobs")
	ErrSilent   = errors.New("this cluster is a rehearsal, which sends no notifications")
)

// A Mark is the content of File.
type Mark struct {
	// Peers are the addresses of the rehearsal's nodes, which applications may reach.
	Peers []netip.Addr `json:"peers,omitempty"`
}

// IsOn reports whether the node below root has the mark.
func IsOn(root string) bool {
	_, err := os.Lstat(filepath.Join(root, File))
	return err == nil
}

// Read returns the zero value, which allows the least, for a mark that is missing or damaged.
func Read(root string) Mark {
	var m Mark
	if jsonfile.Read(filepath.Join(root, File), &m) != nil {
		return Mark{}
	}
	return m
}

// Save marks the node below root, unless it has this mark.
func (m Mark) Save(root string) error {
	name := filepath.Join(root, File)
	text, _ := json.Marshal(m) // addresses always encode
	if err := atomicfile.Update(name, text, 0o644); err != nil {
		return fmt.Errorf("cannot mark the node as a rehearsal: %w", err)
	}
	return nil
}
