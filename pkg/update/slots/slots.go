// Package slots knows what the machine can boot: the version that runs, the others on the
// disk, and whether one of them was tried and failed. It does what the boot has to do with
// them; installing a version is the updater's work.
package slots

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/disk/live"
	"github.com/corebox-os/corebox/pkg/update/bootdisk"
)

const (
	// File holds the Slots of this boot for everybody to read; only root can read the ESP.
	File = "/run/corebox/slots.json"
	// Issue is shown above the login prompt when the machine fell back.
	Issue = "/run/issue.d/50-fallback.issue"
)

// Slots is what the boot loader can start, as it was when this boot turned out good.
type Slots struct {
	Running string   `json:"running"`          // version
	Others  []string `json:"others,omitempty"` // versions that could run, newest first
	Failed  []string `json:"failed,omitempty"` // versions whose tries ran out
	// FellBack is the newer version that was tried and given up for this one, or "".
	FellBack string `json:"fellBack,omitempty"`
	// Arguments is not part of File, because it changes later; see ReadArguments.
	Arguments *bootdisk.Arguments `json:"kernelArguments,omitempty"`
	// Live says that the node runs from memory, and so has no slots.
	Live bool `json:"live,omitempty"`
}

// Of sorts the entries of an ESP into Slots.
func Of(entries []esp.Entry, running esp.Entry) Slots {
	s := Slots{Running: running.Version}
	for _, e := range entries {
		switch {
		case e.Version == running.Version:
		case e.Failed():
			s.Failed = append(s.Failed, e.Version)
			if s.FellBack == "" && esp.CompareVersions(e.Version, running.Version) > 0 {
				s.FellBack = e.Version
			}
		default:
			s.Others = append(s.Others, e.Version)
		}
	}
	return s
}

// Bless marks the running slot good, re-arms its boot counter and leaves File and Issue.
// It may be called any number of times.
func Bless() (_ Slots, err error) {
	d, err := bootdisk.Open()
	if err != nil {
		return Slots{}, err
	}
	defer func() { err = errors.Join(err, d.Close()) }()
	if err := d.Bless(); err != nil {
		return Slots{}, err
	}
	state, err := d.State()
	if err != nil {
		return Slots{}, err
	}
	s := ofState(state)
	return s, s.publish()
}

func ofState(state bootdisk.State) Slots {
	running, other := esp.Entry{Version: state.Running.Version}, esp.Entry{Version: state.Other.Version}
	switch state.Other.Status {
	case bootdisk.Good, bootdisk.Trial:
		return Of([]esp.Entry{other.Armed()}, running)
	case bootdisk.Failed:
		return Of([]esp.Entry{other.Exhausted()}, running)
	}
	return Of(nil, running)
}

func (s Slots) publish() error {
	data, err := json.Marshal(s)
	if err != nil {
		return err
	}
	if err := atomicfile.Write(File, append(data, '\n'), 0o644); err != nil {
		return err
	}
	if s.FellBack == "" {
		return os.RemoveAll(Issue)
	}
	if err := os.MkdirAll(filepath.Dir(Issue), 0o755); err != nil {
		return fmt.Errorf("cannot write the console message: %w", err)
	}
	return atomicfile.Write(Issue, []byte(s.Note()+"\n\n"), 0o644)
}

// Note says in one line that the machine fell back or is live, or nothing.
func (s Slots) Note() string {
	if s.Live {
		return live.Notice
	}
	if s.FellBack == "" {
		return ""
	}
	return fmt.Sprintf("Version %s did not become healthy: this is %s again.", s.FellBack, s.Running)
}

// Read returns the Slots of this boot.
func Read() (Slots, error) {
	if live.Active() {
		manifest, err := live.ReadManifest(filepath.Join(live.Dir, live.ManifestName))
		return Slots{Running: manifest.Version, Live: true}, err
	}
	data, err := os.ReadFile(File)
	if err != nil {
		return Slots{}, fmt.Errorf("cannot list the slots yet: this boot has not been marked good: %w", err)
	}
	var s Slots
	if err := json.Unmarshal(data, &s); err != nil {
		return Slots{}, fmt.Errorf("cannot read %s: %w", File, err)
	}
	return s, nil
}
