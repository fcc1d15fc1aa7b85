//go:build !client

package provision

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/base/jsonfile"
	"github.com/corebox-os/corebox/pkg/disk/dm"
	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/config"
	"github.com/corebox-os/corebox/pkg/node/config/document"
	"github.com/corebox-os/corebox/pkg/node/internal/disks"
	"github.com/corebox-os/corebox/pkg/node/source"
)

const (
	arraysFile = stateDir + "/raid.json" // corebox-raid.service has a condition on it

	// diskWait is how long disks may take to appear. An array then starts without them.
	diskWait = 30 * time.Second
)

func usesDisks(c *config.Config) bool {
	return len(c.Storage.Disks)+len(c.Storage.Raid)+len(c.Storage.Luks)+len(c.Storage.Filesystems) > 0
}

func (n *Node) disks() disks.Host {
	return disks.Host{State: n.path("/var"), Run: n.Run, Tool: disks.RunTool, Settle: n.settle, Keys: n.path(keysDir), OpenCrypt: dm.OpenCrypt}
}

// applyWithDisks plans again once the filesystems are mounted, because they may hold files.
// toSetUp has the disks of c or, for a template's copy, some of them. If c is nil, the node keeps its config.
func (b *boot) applyWithDisks(ctx context.Context, d Document, c, toSetUp *config.Config, data source.Data) error {
	b.settle()
	poll(ctx, diskWait, func() bool {
		var report document.Report
		b.disks().Survey(toSetUp, &report)
		return !report.Failed()
	})
	work := b.disks().Survey(toSetUp, &b.report)
	defer func() { b.noteLocked(work.VolumeError()) }()
	if b.report.Failed() {
		return ErrRefused
	}
	defer func() {
		if err := work.Unmount(); err != nil {
			b.logf("warning: cannot unmount: %v", err)
		}
	}()
	// Formatting a large disk is slow, and is not to be killed by the limit on downloads.
	if err := work.Apply(context.WithoutCancel(ctx)); err != nil {
		return err
	}
	if err := b.undoDiskWrites(); err != nil {
		return err
	}
	if err := b.populate(work.Mounted(), data); err != nil {
		return err
	}
	var changes []change.Change
	var err error
	if c != nil {
		changes, err = b.plan(d, c, b.filledDisks, &b.report)
	}
	if errors.Is(err, ErrRefused) {
		return errors.New("the disks are set up, but the config conflicts with files on them")
	} else if err != nil {
		return err
	}
	record, err := recordList(b.Node, arraysFile, work.Arrays())
	if err != nil {
		return err
	}
	volumes, err := recordList(b.Node, volumesFile, work.Encrypted())
	if err != nil {
		return err
	}
	changes, err = b.logDiskWrites(changes, work.Mounted())
	if err != nil {
		return err
	}
	// The volumes come BEFORE their mount units: see UnlockVolumes.
	return b.commit(slices.Concat(volumes, changes, record))
}

// populate gives new mounts what this boot has put beneath them, such as core's home
// directory and the platform's keys in it.
func (b *boot) populate(mountPoints []string, data source.Data) error {
	if len(mountPoints) == 0 {
		return nil
	}
	command := []string{"systemd-tmpfiles", "--create"}
	for _, dir := range mountPoints {
		command = append(command, "--prefix="+dir)
	}
	b.warn(b.Run(command...))
	return b.commit(b.platformKeys(config.DefaultUser, data.Keys))
}

// AssembleArrays starts the RAID arrays that the first boot set up.
func (n *Node) AssembleArrays(ctx context.Context) error {
	if n.undoLog().Touches(arraysFile) { // the first boot starts again, and needs the disks unused
		return nil
	}
	var arrays []disks.Array
	if err := jsonfile.Read(n.path(arraysFile), &arrays); err != nil {
		return fmt.Errorf("cannot read %s: %w", arraysFile, err)
	}
	n.settle()
	waiting, cancel := context.WithTimeout(ctx, diskWait)
	defer cancel()
	var failures []error // one array's failure does not stop the others
	for _, a := range arrays {
		if a.Running() {
			continue
		}
		if !poll(waiting, diskWait, func() bool { return len(a.Present()) >= a.Members }) {
			n.logf("warning: the array %s has %d of its %d disks", a.Name, len(a.Present()), a.Members)
		}
		failures = append(failures, n.disks().Assemble(ctx, a))
	}
	return errors.Join(failures...)
}

// mayPartition reports whether a config that was not applied may, once it is corrected, want
// space on the boot disk.
func mayPartition(d Document, c *config.Config) bool {
	return len(c.Storage.Disks) > 0 || c.Partial || bytes.Contains(d.Text, []byte("partitions"))
}

// growState gives /var the rest of its partition. That cannot be undone, so it waits until no
// config can ask for the space any more. A failure is no reason to refuse the config.
func (n *Node) growState() {
	if n.grow == nil || !n.state().Pending() {
		return
	}
	n.warn(n.grow())
}

// recordList returns the change that stores a list of arrays or encrypted volumes for later boots, or none for an empty list.
func recordList[T disks.Array | disks.Encrypted](n *Node, name string, list []T) ([]change.Change, error) {
	if len(list) == 0 {
		return nil, nil
	}
	text, err := json.Marshal(list)
	if err != nil {
		return nil, err
	}
	old, err := n.tree().Lookup(name)
	return []change.Change{{Path: name, Old: old, New: change.NewFile(0o600, string(text))}}, err
}
