package mirror

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// A Node is the root directory of a running node, or of a test's imitation of one.
type Node string

// Local is the running node.
const Local Node = "/"

const (
	sysDir = "/sys/block/md0/md"
	// bootedFile names the disk that the firmware has started, if the array has left it out.
	bootedFile = Dir + "-booted"
)

// A DiskState says what a disk does for the array.
type DiskState string

// The states of a disk.
const (
	InSync     DiskState = "in sync"
	Rebuilding DiskState = "rebuilding"
	Failed     DiskState = "failed"   // the kernel has dropped it in this boot
	LeftOut    DiskState = "left out" // of this boot
)

// A Disk is one that has, or had, a half of the array.
type Disk struct {
	Path    string    `json:"path"`
	State   DiskState `json:"state"`
	Problem string    `json:"problem,omitempty"`

	Partition string `json:"-"` // "" if it is left out
	Booted    bool   `json:"-"` // it is left out, although the firmware has started it
}

// Works reports whether the array writes to the disk.
func (d Disk) Works() bool { return d.State == InSync || d.State == Rebuilding }

// A Status describes the running array.
type Status struct {
	Disks []Disk `json:"disks"`
	// Rebuilt is the percentage of a rebuild that is done.
	Rebuilt int `json:"rebuilt,omitempty"`
}

func (n Node) path(names ...string) string {
	return filepath.Join(string(n), filepath.Join(names...))
}

// Active reports whether the node's boot disk is mirrored.
func (n Node) Active() bool {
	_, err := os.Stat(n.path(Dir))
	return err == nil
}

// NoteBooted records that the firmware has started a disk which is left out, and has a note.
func (n Node) NoteBooted(disk string) error {
	return os.WriteFile(n.path(bootedFile), []byte(filepath.Base(disk)), 0o644)
}

// Note records a disk's problem until the reboot. A nil problem removes the note.
func (n Node) Note(disk string, problem error) error {
	if problem == nil {
		return os.RemoveAll(n.path(Dir, filepath.Base(disk)))
	}
	return os.WriteFile(n.path(Dir, filepath.Base(disk)), []byte(problem.Error()), 0o644)
}

func (n Node) text(names ...string) string {
	data, _ := os.ReadFile(n.path(names...)) // a disk may vanish meanwhile
	return strings.TrimSpace(string(data))
}

// Status needs no privilege. An array that has not started has no disk that works.
func (n Node) Status() Status {
	var s Status
	members, _ := filepath.Glob(n.path(sysDir, "dev-*")) // the patterns are valid
	for _, member := range members {
		name := strings.TrimPrefix(filepath.Base(member), "dev-")
		d := Disk{Path: "/dev/" + diskOf(name), Partition: "/dev/" + name}
		flags := strings.Split(n.text(sysDir, "dev-"+name, "state"), ",")
		d.State, d.Problem = stateOf(flags), n.text(Dir, diskOf(name))
		// md keeps such a disk in sync, and only lists the blocks.
		if slices.Contains(flags, "write_error") || n.text(sysDir, "dev-"+name, "bad_blocks") != "" {
			d.Problem = "has bad blocks"
		}
		_, gone := os.Stat(n.path("/sys/class/block", name))
		if gone != nil { // md notices that only at its next write
			d.State = Failed
		}
		s.Disks = append(s.Disks, d)
	}
	notes, _ := filepath.Glob(n.path(Dir, "*"))
	for _, note := range notes {
		name := filepath.Base(note)
		if _, listed := s.Find("/dev/" + name); listed {
			continue
		}
		d := Disk{Path: "/dev/" + name, State: LeftOut, Problem: n.text(Dir, name), Booted: n.text(bootedFile) == name}
		if d.Booted {
			d.Problem += ", and the node has booted from it"
		}
		s.Disks = append(s.Disks, d)
	}
	for _, path := range n.attachedHalves() {
		if _, listed := s.Find(path); !listed {
			s.Disks = append(s.Disks, Disk{Path: path, State: LeftOut, Problem: "has a half that the mirror does not use"})
		}
	}
	var done, total int64
	_, err := fmt.Sscanf(n.text(sysDir, "sync_completed"), "%d / %d", &done, &total)
	if err == nil && total > 0 && s.Count(Rebuilding) > 0 {
		s.Rebuilt = int(100 * done / total)
	}
	return s
}

// attachedHalves returns the disks on which udev has found the array's UUID, also after the boot.
func (n Node) attachedHalves() (disks []string) {
	uuid := n.text(sysDir, "uuid")
	if uuid == "" || !n.Active() {
		return nil
	}
	partitions, _ := filepath.Glob(n.path("/sys/class/block/*/partition")) // the pattern is valid
	for _, partition := range partitions {
		name := filepath.Base(filepath.Dir(partition))
		properties := n.text("/run/udev/data", "b"+n.text("/sys/class/block", name, "dev"))
		if strings.Contains(properties, "E:ID_FS_UUID="+uuid) {
			disks = append(disks, "/dev/"+diskOf(name))
		}
	}
	return disks
}

// diskOf undoes disk.Partition. sysfs cannot tell, once the disk is gone.
func diskOf(partition string) string {
	const digits = "0123456789"
	disk := strings.TrimRight(partition, digits)
	short := strings.TrimSuffix(disk, "p")
	if strings.TrimRight(short, digits) != short {
		return short
	}
	return disk
}

func stateOf(flags []string) DiskState {
	switch {
	case slices.Contains(flags, "faulty"):
		return Failed
	case slices.Contains(flags, "in_sync"):
		return InSync
	}
	return Rebuilding
}

// Find returns the disk with a path.
func (s Status) Find(path string) (Disk, bool) {
	return lists.Find(s.Disks, func(d Disk) bool { return d.Path == path })
}

// Count returns how many disks are in a state.
func (s Status) Count(state DiskState) int {
	return lists.Count(s.Disks, func(d Disk) bool { return d.State == state })
}

// Problem returns nil if the node would survive the loss of either disk.
func (s Status) Problem() error {
	whole := s.Count(InSync) >= 2
	var problems []string
	for _, d := range s.Disks {
		isUnused := !d.Works() && !d.Booted
		switch {
		case whole && isUnused: // a third disk
		case whole && d.State == LeftOut:
			problems = append(problems, d.Path+" "+d.Problem+"; power off, and detach it")
		case d.State == Failed:
			problems = append(problems, d.Path+" has failed")
		case d.Problem != "":
			problems = append(problems, d.Path+" "+d.Problem)
		case d.State == Rebuilding:
			problems = append(problems, fmt.Sprintf("%s is being rebuilt (%d%%)", d.Path, s.Rebuilt))
		}
	}
	if !whole && s.Count(Rebuilding) == 0 {
		problems = append(problems, "to restore it, run 'sudo nodectl mirror add DISK'")
	}
	if len(problems) == 0 {
		return nil
	}
	return errors.New("the mirror of the boot disk is degraded: " + strings.Join(problems, "; "))
}

// LacksHalf reports whether the node has a mirror, and one of its disks is detached.
func (n Node) LacksHalf() bool { return n.Active() && len(n.Status().Disks) < 2 }

// CheckReachesAll refuses to destroy data or keys while a disk with an old copy of them is attached.
func (s Status) CheckReachesAll() error {
	for _, d := range s.Disks {
		if !d.Works() {
			return fmt.Errorf("%s is not in the mirror, and would keep its data and keys; add it with 'sudo nodectl mirror add', or detach it and reboot", d.Path)
		}
	}
	return nil
}
