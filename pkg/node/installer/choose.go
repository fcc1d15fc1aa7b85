package installer

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/disk/fat"
	"github.com/corebox-os/corebox/pkg/node/source"
)

// A Report is the body of the request to the URL in the kernel parameter corebox.install.report.
type Report struct {
	Status string `json:"status"`
	Disk   string `json:"disk,omitempty"`
	Error  string `json:"error,omitempty"`
}

// The values of Report.Status.
const (
	StatusInstalled = "installed"
	StatusPresent   = "present" // an earlier boot has installed it
	StatusFailed    = "failed"
)

// Choose returns the disk to install to. If present is set, that disk has corebox already and nothing
// must be written, to any disk: this is what keeps a host from installing at every boot.
func (r Rule) Choose(disks []Disk) (d Disk, present bool, err error) {
	installations := r.oneOfEach(lists.Filter(disks, func(d Disk) bool { return d.use.holdsCorebox() }))
	kept := lists.Filter(installations, func(d Disk) bool { return !r.replaces(d) })
	if len(kept) > 0 {
		return kept[0], true, nil
	}
	if len(installations) > 1 {
		return Disk{}, false, fmt.Errorf("several disks hold corebox, and a rule may replace only one; %s", list(installations))
	}
	matching := func(u use) []Disk {
		return lists.Filter(disks, func(d Disk) bool { return d.use == u && r.matches(d) })
	}
	if len(installations) == 1 {
		return overwrite(installations[0], matching(unreadable))
	}
	for _, free := range [][]Disk{matching(unfinished), matching(blank)} {
		if len(free) > 0 {
			return slices.MinFunc(free, smaller), false, nil
		}
	}
	switch used := matching(occupied); {
	case len(disks) == 0:
		return Disk{}, false, errors.New("there is no disk, or the image lacks its driver")
	case len(used) == 0:
		return Disk{}, false, fmt.Errorf("no disk matches the rule; %s", list(disks))
	case !r.Erase:
		return Disk{}, false, fmt.Errorf("every disk that matches holds data, and the rule lacks 'erase'; %s", list(used))
	case len(used) > 1:
		return Disk{}, false, fmt.Errorf("several disks with data match, and a rule may erase only one; %s", list(used))
	default:
		return overwrite(used[0], matching(unreadable))
	}
}

// overwrite chooses a disk, unless that erases data while another match cannot be read. That may
// be the one that is meant, or have corebox already.
func overwrite(chosen Disk, unread []Disk) (d Disk, present bool, err error) {
	if chosen.use.holdsData() && len(unread) > 0 {
		return Disk{}, false, fmt.Errorf("a disk that matches cannot be read, so no other is erased; %s", list(unread))
	}
	return chosen, false, nil
}

// Settled reports whether to act on what Choose has returned before the time for late disks is
// over. That takes two equal surveys. It never holds for erasing data, which a late disk may spare.
func Settled(chosen Disk, present bool, earlier, latest []Disk) bool {
	if chosen.use.holdsData() && !present {
		return false
	}
	return slices.EqualFunc(earlier, latest, func(a, b Disk) bool { return a.String() == b.String() })
}

// replaces says whether the rule may overwrite an installation.
func (r Rule) replaces(d Disk) bool {
	if r.Reinstall == "" || d.use == wanted || !r.matches(d) {
		return false
	}
	return d.use == unbooted || r.Erase
}

func smaller(a, b Disk) int { return cmp.Or(cmp.Compare(a.Size, b.Size), cmp.Compare(a.Name, b.Name)) }

func list(disks []Disk) string {
	return "found " + strings.Join(lists.Map(disks, Disk.String), "; ")
}

// Install writes the running version to a disk that Choose has returned, with the data for its
// first boot.
func (r Rule) Install(d Disk, data source.Data, say func(string)) error {
	s, err := Running()
	if err != nil {
		return err
	}
	defer s.Close()
	seed, complete := data.Seed()
	if !complete {
		say("warning: the network settings of " + data.Name + " are not copied to the disk; keep that drive attached, or put them into the config")
	}
	s.esp = append(s.esp, seed...)
	if r.Reinstall != "" {
		s.esp = append(s.esp, fat.File{Path: r.IDFile(), Data: []byte(r.Reinstall + "\n")})
	}
	if err := r.retireHalves(d, say); err != nil {
		return err
	}
	return s.Write(d.Path, say)
}
