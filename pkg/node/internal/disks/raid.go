//go:build !client

package disks

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/coreos/ignition/v2/config/v3_5/types"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/disk"
	"github.com/corebox-os/corebox/pkg/disk/block"
)

// An Array is what a later boot needs to assemble one.
type Array struct {
	Name    string `json:"name"`
	UUID    string `json:"uuid"`
	Members int    `json:"members"` // with the spares
}

// An array is an entry of storage.raid.
type array struct {
	types.Raid
	members []string
	uuid    string // "" until it is created
}

// A candidate is a device that the config wants in an array.
type candidate struct {
	name  string
	held  contents
	wiped bool
}

func (w *Work) surveyArray(given types.Raid) error {
	a := array{Raid: given}
	var candidates []candidate
	for _, name := range given.Devices {
		e, err := w.claim(string(name))
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		held, err := e.examine()
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		a.members = append(a.members, e.device)
		candidates = append(candidates, candidate{string(name), held, e.wiped})
	}
	var err error
	a.uuid, err = reusableArray(given, candidates)
	if err != nil {
		return err
	}
	w.arrays = append(w.arrays, a)
	return nil
}

// reusableArray returns the UUID of the array that the devices form already, or "" if a new
// one may be made of them. Unlike Ignition, it erases nothing that wipe_table does not cover.
func reusableArray(wanted types.Raid, candidates []candidate) (string, error) {
	level, _ := raidLevel(value(wanted.Level))
	first := candidates[0].held.member
	isWanted := first != nil && first.uuid != "" && first.name == wanted.Name && first.level == level
	differs := func(c candidate) bool { return c.held.member == nil || *c.held.member != *first }
	if isWanted && !slices.ContainsFunc(candidates, differs) {
		return first.uuid, nil
	}
	for _, c := range candidates {
		if !c.held.blank() && !c.wiped {
			return "", fmt.Errorf("%s holds %s; list its disk in storage.disks with wipe_table to erase it", c.name, c.held.kind())
		}
	}
	return "", nil
}

// start creates or assembles an array, and returns its device.
func (w *Work) start(ctx context.Context, a *array) (string, error) {
	if a.uuid != "" {
		return w.host.assemble(ctx, Array{Name: a.Name, UUID: a.uuid}, a.members)
	}
	for _, device := range a.members {
		if err := wipe(device); err != nil {
			return "", fmt.Errorf("cannot wipe %s: %w", device, err)
		}
	}
	w.host.Settle()
	device, err := w.host.nameArray(a.Name)
	if err != nil {
		return "", err
	}
	if err := w.host.Tool(ctx, "mdadm", createArguments(device, *a)...); err != nil {
		return "", err
	}
	m := memberAt(a.members[0])
	if m == nil || m.uuid == "" {
		return "", errors.New("mdadm wrote no superblock of version 1")
	}
	a.uuid = m.uuid
	return device, nil
}

func createArguments(device string, a array) []string {
	spares := value(a.Spares)
	args := []string{
		"--create", device, "--force", "--run", "--homehost=any", "--name=" + a.Name,
		"--level=" + *a.Level, "--raid-devices=" + strconv.Itoa(len(a.members)-spares),
	}
	if spares > 0 {
		args = append(args, "--spare-devices="+strconv.Itoa(spares))
	}
	for _, option := range a.Options {
		args = append(args, string(option))
	}
	return append(args, a.members...)
}

// nameArray picks a free md device, and tells udev its name BEFORE it appears.
func (h Host) nameArray(name string) (string, error) {
	if err := h.Run("modprobe", "md_mod"); err != nil {
		return "", err
	}
	if err := os.MkdirAll(namesDir, 0o755); err != nil {
		return "", err
	}
	for number := 127; number >= 0; number-- { // as mdadm counts
		device := "md" + strconv.Itoa(number)
		if _, err := os.Lstat("/sys/block/" + device); err != nil {
			return "/dev/" + device, os.WriteFile(filepath.Join(namesDir, device), []byte("MD_DEVNAME="+name+"\n"), 0o644)
		}
	}
	return "", errors.New("all md devices are taken")
}

// assemble starts an array, also if members are missing that it can do without.
func (h Host) assemble(ctx context.Context, a Array, members []string) (string, error) {
	device, err := h.nameArray(a.Name)
	if err != nil {
		return "", err
	}
	return device, h.Tool(ctx, "mdadm", append([]string{"--assemble", device, "--run", "--uuid=" + a.UUID}, members...)...)
}

// memberAt returns nil also for a device that cannot be read, such as an empty CD drive.
func memberAt(device string) (m *member) {
	_ = open(device, os.O_RDONLY, func(d *disk.Disk) (err error) {
		m, err = readMember(io.NewSectionReader(d, 0, d.Size))
		return err
	})
	return m
}

// Present returns the devices that belong to the array, whatever they are called now.
func (a Array) Present() []string {
	var members []string
	all, _ := block.Host().Devices() // then none is present
	for _, d := range all {
		if d.Size == 0 || d.Kind == "rom" {
			continue
		}
		if m := memberAt(d.Path); m != nil && m.uuid == a.UUID {
			members = append(members, d.Path)
		}
	}
	return members
}

// Running reports whether the array has been assembled.
func (a Array) Running() bool {
	_, err := os.Stat(arrayDir + a.Name)
	return err == nil
}

// Assemble starts an array from the members that are present.
func (h Host) Assemble(ctx context.Context, a Array) error {
	members := a.Present()
	if len(members) == 0 {
		return fmt.Errorf("cannot assemble the array %s: none of its disks is present", a.Name)
	}
	if _, err := h.assemble(ctx, a, members); err != nil {
		return fmt.Errorf("cannot assemble the array %s: %w", a.Name, err)
	}
	return nil
}

// Arrays returns the arrays that Apply has started.
func (w *Work) Arrays() []Array {
	return lists.Map(w.arrays, func(a array) Array { return Array{Name: a.Name, UUID: a.uuid, Members: len(a.members)} })
}
