//go:build !client

package provision

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/plan"
)

// replacedDir has a directory for each transaction that has replaced content which no config wrote.
const replacedDir = "/var/lib/corebox/replaced"

// begin opens the transaction of a config. It FIRST copies what would be lost.
func (n *Node) begin(changes []change.Change) error {
	records := n.records()
	var foreign []change.Change
	for _, c := range changes {
		var err error
		c.Old, err = n.tree().Lookup(c.Path) // a download may lie between the plan and now
		if err != nil {
			return err
		}
		if losesContent(c, records) {
			foreign = append(foreign, c)
		}
	}
	if err := n.keepCopies(foreign); err != nil {
		return err
	}
	if err := n.saveRecords(); err != nil {
		return fmt.Errorf("cannot store the configs for a fallback: %w", err)
	}
	return n.trialLog().Apply(changes)
}

// records returns what configs and the platform have written. One that cannot be read only leads
// to more copies.
func (n *Node) records() []plan.Record {
	own, _, _ := n.applied()
	groups, _, _ := n.groups()
	refused, _, _ := n.refusedRecord()
	offered, _, _ := n.offer()
	records := []plan.Record{own.Record, refused, offered.Record, offered.Files}
	for _, layer := range groups.layers() {
		records = append(records, layer.Record)
	}
	return records
}

// losesContent reports whether a change removes anything that neither the image nor a config has written.
func losesContent(c change.Change, records []plan.Record) bool {
	before, after := c.Old.Data, c.New.Data
	for _, r := range records {
		// Any other path is shared with the node, and its fingerprint covers the node's part too.
		if _, owned := r.Original[c.Path]; owned && r.Written[c.Path] == c.Old.Fingerprint() {
			return false
		}
		before = bytes.Replace(before, r.Appended[c.Path], nil, 1)
		after = bytes.Replace(after, r.Appended[c.Path], nil, 1)
	}
	standard, _ := plan.Image{}.Lookup(c.Path) // never fails
	isDefault := c.Old.Kind == standard.Kind && bytes.Equal(before, standard.Data)
	isExtended := c.Old.Kind == change.File && c.New.Kind == change.File && bytes.HasPrefix(after, before)
	return len(before) > 0 && !isDefault && !isExtended
}

// keepEdits copies what was written over the files of the open transaction, BEFORE it is undone.
// A revert may be the owner's only way back in, so a failure does not stop it.
func (n *Node) keepEdits() {
	edited, err := n.undoLog().Edited()
	if err == nil {
		err = n.keepCopies(edited)
	}
	n.warn(err)
}

// keepCopies copies the files and links that changes replace, and says where to.
func (n *Node) keepCopies(changes []change.Change) error {
	dir := ""
	for _, c := range changes {
		info, err := os.Lstat(n.path(c.Path))
		hasContent := err == nil && info.Mode().Type()&^fs.ModeSymlink == 0
		if !hasContent || strings.HasPrefix(c.Path, stateDir+"/") {
			continue
		}
		if dir == "" {
			dir, err = n.newReplacedDir()
		}
		if err == nil {
			err = n.copyEntry(c.Path, dir+c.Path, info)
		}
		if err == nil {
			err = n.syncParents(dir + c.Path)
		}
		if err != nil {
			return fmt.Errorf("cannot keep a copy of %s: %w", c.Path, err)
		}
		n.logf("kept a copy of %s as %s", c.Path, dir+c.Path)
	}
	return nil
}

// syncParents makes the directories that lead to a copy durable.
func (n *Node) syncParents(name string) error {
	for name != filepath.Dir(replacedDir) {
		name = filepath.Dir(name)
		if err := atomicfile.SyncDir(n.path(name)); err != nil {
			return err
		}
	}
	return nil
}

func (n *Node) newReplacedDir() (string, error) {
	if err := os.MkdirAll(n.path(replacedDir), 0o700); err != nil {
		return "", err
	}
	dir, err := os.MkdirTemp(n.path(replacedDir), time.Now().UTC().Format("20060102T150405Z."))
	return filepath.Join(replacedDir, filepath.Base(dir)), err
}

// copyEntry makes a copy that only root can read.
func (n *Node) copyEntry(from, to string, info fs.FileInfo) error {
	if err := os.MkdirAll(filepath.Dir(n.path(to)), 0o700); err != nil {
		return err
	}
	if !info.Mode().IsRegular() {
		target, err := os.Readlink(n.path(from))
		if err != nil {
			return err
		}
		return os.Symlink(target, n.path(to))
	}
	original, err := os.OpenFile(n.path(from), os.O_RDONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0)
	if err != nil {
		return err
	}
	defer func() { _ = original.Close() }()
	kept, err := os.OpenFile(n.path(to), os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(kept, original)
	return errors.Join(err, kept.Sync(), kept.Close())
}
