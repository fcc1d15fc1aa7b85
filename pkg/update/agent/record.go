package agent

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"time"

	"github.com/sirupsen/logrus"

	"github.com/corebox-os/corebox/pkg/base/jsonfile"
	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/update/bootdisk"
	"github.com/corebox-os/corebox/pkg/update/control"
	"github.com/corebox-os/corebox/pkg/update/internal/omaha"
	"github.com/corebox-os/corebox/pkg/update/internal/plan"
	"github.com/corebox-os/corebox/pkg/update/payload"
)

// The contents of Options.Dir.
const (
	recordFile  = "state.json"
	metadataDir = "metadata"
	ukiFile     = "staged.uki"
	loaderFile  = "staged.loader"
	hookLogFile = "hook.log"
)

const (
	recordFormat = 1
	maxHistory   = 200
	maxOutbox    = 32
)

// A record is what the agent persists. The versions in both slots read and write it, so
// fields may be added, but none may change its meaning.
type record struct {
	Format   int               `json:"format"`
	Channel  string            `json:"channel,omitempty"`
	Pin      string            `json:"pin,omitempty"`
	Update   *update           `json:"update,omitempty"`
	Rejected map[string]string `json:"rejected,omitempty"`
	Claim    *rebootLock       `json:"claim,omitempty"` // saved BEFORE the lock is asked for
	Owed     []rebootLock      `json:"owed,omitempty"`  // to be released
	Outbox   []omaha.Event     `json:"outbox,omitempty"`
	History  []control.Event   `json:"history,omitempty"`

	Postponed postponement `json:"postponed,omitzero"`
	Drained   bool         `json:"drained,omitempty"` // saved BEFORE the first pre-reboot hook runs
	Resume    *resumption  `json:"resume,omitempty"`
}

// An update is on its way into the other slot.
type update struct {
	Image     payload.Image `json:"image"` // of a rollback, only the version
	From      string        `json:"from"`
	Requested bool          `json:"requested,omitempty"`
	Rollback  bool          `json:"rollback,omitempty"` // an operator's, to the other slot
	Recall    bool          `json:"recall,omitempty"`   // the publisher's rollback
	IsRepair  bool          `json:"repair,omitempty"`   // see control.Command
	Bundle    string        `json:"bundle,omitempty"`
	Root      string        `json:"root,omitempty"` // trusted for Bundle
	Urgency   plan.Urgency  `json:"urgency,omitempty"`
	Started   time.Time     `json:"started,omitzero"`

	Delta      bool               `json:"delta,omitempty"`
	Size       int64              `json:"size,omitempty"`
	Checkpoint payload.Checkpoint `json:"checkpoint,omitzero"`
	Strikes    int                `json:"strikes,omitempty"`  // failures of the current payload
	Skip       []string           `json:"skip,omitempty"`     // payloads that were given up
	Reported   bool               `json:"reported,omitempty"` // the Omaha server knows that the download fails

	Reused      bool   `json:"reused,omitempty"` // the other slot had the version, so nothing was downloaded
	Staged      bool   `json:"staged,omitempty"`
	ActivatedIn string `json:"activatedIn,omitempty"` // boot ID, saved BEFORE the ESP changes
}

func (u *update) offline() bool { return u.Rollback || u.Bundle != "" }

func (u *update) describe() string {
	switch {
	case u.Rollback:
		return "rollback from " + u.From
	case u.Recall:
		return "the publisher's rollback from " + u.From
	case u.Requested:
		return "requested update from " + u.From
	}
	return "update from " + u.From
}

// phase believes the disk over the record, since power may fail between a write to each.
func (a *agent) phase() plan.Phase {
	u, other := a.record.Update, a.slots.Other
	if u == nil {
		return plan.None
	}
	there := other.Version == u.Image.Version
	rebooted := u.ActivatedIn != "" && u.ActivatedIn != a.Host.BootID
	givenUp := !there || other.Status == bootdisk.Failed
	switch {
	case a.slots.Running.Version == u.Image.Version, rebooted && givenUp:
		return plan.Tried
	case !u.Staged || !there:
		return plan.Partial
	case other.Status == bootdisk.Trial:
		return plan.Activated
	}
	return plan.Staged
}

// rejected lists the newer versions that are not tried again unasked. It includes one that
// only the ESP knows of.
func (a *agent) rejected() map[string]string {
	all := maps.Clone(a.record.Rejected)
	other := a.slots.Other
	postponed := other.Version == a.record.Postponed.Version
	if other.Status == bootdisk.Failed && !postponed && all[other.Version] == "" {
		all[other.Version] = "its slot no longer boots"
	}
	maps.DeleteFunc(all, func(version, _ string) bool { return esp.CompareVersions(version, a.slots.Running.Version) <= 0 })
	return all
}

func (a *agent) path(name string) string { return filepath.Join(a.Dir, name) }

// load never lets a damaged record stop updates for good: it keeps the file and starts over.
func (a *agent) load() error {
	file := a.path(recordFile)
	a.record = record{Format: recordFormat, Rejected: map[string]string{}}
	data, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	var stored record
	err = json.Unmarshal(data, &stored)
	if stored.Format > recordFormat {
		return fmt.Errorf("cannot read %s: it has format %d, and this version knows %d; move it away to start over", file, stored.Format, recordFormat)
	}
	if err != nil || stored.Format != recordFormat {
		a.note("warning", file+" was damaged and is kept with the suffix .damaged; set any pin or channel again")
		if err := os.Rename(file, file+".damaged"); err != nil {
			return err
		}
		return a.save()
	}
	a.record = stored
	if stored.Rejected == nil {
		a.record.Rejected = map[string]string{}
	}
	return nil
}

func (a *agent) save() error {
	return jsonfile.Write(a.path(recordFile), a.record, 0o600)
}

// note adds an event of the current update to the history and the log.
func (a *agent) note(kind, detail string) {
	e := control.Event{Time: time.Now().UTC(), Kind: kind, Detail: printable(detail)}
	if u := a.record.Update; u != nil {
		e.Version = u.Image.Version
	}
	a.Log.WithFields(logrus.Fields{"version": e.Version, "detail": e.Detail}).Info("update " + kind)
	history := a.record.History
	a.record.History = append(history[max(0, len(history)+1-maxHistory):], e)
}

// printable makes text from servers and programs safe for a terminal.
func printable(text string) string { return omaha.Printable(text, 2048) }
