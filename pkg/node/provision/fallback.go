//go:build !client

package provision

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/base/jsonfile"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/boot/etc"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/plan"
)

// A fallback from an update restores /etc, but the records of the configs are in /var. So the first change in a boot that
// may still fail stores them beside the copy of /etc. They come back with it, and the next Boot corrects the records.
const (
	savedEtc    = string(etc.Default) + "/previous"
	presentEtc  = string(etc.Default) + "/current"
	recordsName = "/configs.json" // corebox-provision.service has a condition on it
	slotName    = "/slot"
)

// savedRecords describe the /etc of a slot.
type savedRecords struct {
	Slot   string        `json:"slot"`
	Own    applied       `json:"own"`
	Groups appliedGroups `json:"groups"`
}

func (n *Node) readRecords(generation string) (r savedRecords, err error) {
	slot, err := os.ReadFile(n.path(generation + slotName))
	if err != nil {
		return r, err
	}
	r.Slot = string(slot)
	r.Own, _, err = n.applied()
	if err != nil {
		return r, err
	}
	r.Groups, _, err = n.groups()
	return r, err
}

// saveRecords does nothing once the boot is healthy.
func (n *Node) saveRecords() error {
	records, err := n.readRecords(savedEtc)
	if err == nil && !n.exists(savedEtc+recordsName) { // AFTER reading, because another project's trial may begin meanwhile
		err = jsonfile.Write(n.path(savedEtc+recordsName), records, 0o600)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// followFallback can be repeated after a power cut.
func (n *Node) followFallback() error {
	file := n.path(presentEtc + recordsName)
	var before savedRecords
	err := jsonfile.Read(file, &before)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return fmt.Errorf("cannot read %s: %w", file, err)
	}
	now, err := n.readRecords(presentEtc)
	if err != nil {
		return err
	}
	if now.Slot == before.Slot { // otherwise the fallback was to a release that ignores the file
		if err := n.tree().Write(now.backTo(before)); err != nil {
			return err
		}
	}
	if err := os.Remove(file); err != nil {
		return err
	}
	return atomicfile.SyncDir(n.path(presentEtc))
}

// backTo leaves the configs whose files in /etc have not changed.
func (r savedRecords) backTo(before savedRecords) (changes []change.Change) {
	if record, differs := withEtcOf(r.Own.Record, before.Own.Record); differs {
		before.Own.Record = record
		text, _ := json.Marshal(before.Own) // it was JSON before
		changes = append(changes, change.Change{Path: appliedFile, New: change.NewFile(0o600, string(text))})
	}
	groups := appliedGroups{}
	maps.Copy(groups, before.Groups)
	maps.Copy(groups, r.Groups)
	for name := range groups {
		if record, differs := withEtcOf(r.Groups[name].Record, before.Groups[name].Record); differs {
			r.Groups[name] = appliedGroup{incomplete(r.Groups[name].Digest), record}
		}
	}
	text, _ := json.Marshal(r.Groups) // likewise
	return append(changes, change.Change{Path: groupsFile, New: change.NewFile(0o600, string(text))})
}

// incomplete returns a digest that is the goal of no rollout, so that the node gets a turn. That of a Compose project
// still says which services run.
func incomplete(digest string) string {
	share := project.ParseAssignmentRef(digest)
	if share.Services == 0 && !share.Partial {
		return "undone-by-a-fallback"
	}
	share.Partial = true
	return share.String()
}

// withEtcOf returns a record that says of /etc and of the accounts what an earlier one does.
func withEtcOf(now, before plan.Record) (r plan.Record, differs bool) {
	r = before
	r.Original = mergeEtc(now.Original, before.Original)
	r.Appended = mergeEtc(now.Appended, before.Appended)
	r.Written = mergeEtc(now.Written, before.Written)
	r.Created = slices.DeleteFunc(slices.Clone(now.Created), isInEtc)
	r.Created = append(r.Created, lists.Filter(before.Created, isInEtc)...)
	sameFiles := maps.Equal(r.Written, now.Written) && maps.EqualFunc(r.Appended, now.Appended, slices.Equal)
	sameAccounts := slices.Equal(r.Users, now.Users) && slices.Equal(r.Accounts, now.Accounts)
	return r, !sameFiles || !sameAccounts || !maps.Equal(r.Enabled, now.Enabled)
}

func mergeEtc[T change.Entry | []byte | string](now, before map[string]T) map[string]T {
	merged := map[string]T{}
	maps.Copy(merged, now)
	maps.DeleteFunc(merged, func(name string, _ T) bool { return isInEtc(name) })
	for name, value := range before {
		if isInEtc(name) {
			merged[name] = value
		}
	}
	return merged
}

func isInEtc(name string) bool { return strings.HasPrefix(name, "/etc/") }
