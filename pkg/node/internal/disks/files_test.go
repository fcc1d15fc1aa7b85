package disks

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/disk"
	"github.com/corebox-os/corebox/pkg/disk/dm"
	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/node/config"
	"github.com/corebox-os/corebox/pkg/node/config/document"
	"github.com/corebox-os/corebox/pkg/testbed/roottest"
)

const fileDiskSize = 32 << 20

// A fileHost has a root directory of its own, in which files stand for disks. It needs neither
// loop devices, md nor dm-crypt.
type fileHost struct {
	*roottest.Root
	Host
	t        *testing.T
	busy     []string // devices that cannot be opened exclusively
	commands []string
	opened   []dm.Crypt
	array    *os.File // /dev/md127
	inside   *os.File // the open volume
}

func newFileHost(t *testing.T) *fileHost {
	h := &fileHost{Root: roottest.Enter(t), t: t}
	h.array, h.inside = h.AddDevice("md127", fileDiskSize), h.AddDevice("dm-1", fileDiskSize)
	h.Host = Host{Keys: "/var/keys", Settle: func() {}, Run: h.run, Tool: h.tool, OpenCrypt: h.openCrypt}
	t.Cleanup(func() { openDisk = disk.Open })
	openDisk = func(path string, flag int) (*disk.Disk, error) {
		if flag&unix.O_EXCL != 0 && slices.Contains(h.busy, path) {
			return nil, unix.EBUSY
		}
		return roottest.OpenDisk(path, flag)
	}
	return h
}

func (h *fileHost) run(command ...string) error {
	h.commands = append(h.commands, strings.Join(command, " "))
	if command[0] == "mount" {
		return unix.Mount("tmpfs", command[len(command)-1], "tmpfs", 0, "")
	}
	return nil
}

// tool records a command. As mdadm, it gives the members of a new array a superblock.
func (h *fileHost) tool(_ context.Context, name string, args ...string) error {
	h.commands = append(h.commands, name+" "+strings.Join(args, " "))
	if !slices.Contains(args, "--create") {
		return nil
	}
	for _, arg := range args {
		if strings.HasPrefix(arg, "/dev/sd") {
			h.put(arg, 0, string(memberImage(1, 4<<10, 4<<10)[:8<<10]))
		}
	}
	return nil
}

func (h *fileHost) openCrypt(c dm.Crypt) (string, error) {
	h.opened = append(h.opened, c)
	return "/dev/dm-1", nil
}

func (h *fileHost) ran(text string) bool {
	return slices.ContainsFunc(h.commands, func(command string) bool { return strings.Contains(command, text) })
}

func (h *fileHost) put(device string, at int64, text string) {
	require.NoError(h.t, open(device, os.O_RDWR, func(d *disk.Disk) error {
		_, err := d.WriteAt([]byte(text), at)
		return err
	}))
}

func (h *fileHost) putSwap(device string, at int64) {
	h.put(device, at+1024, "\x01\x00\x00\x00\xff\xff")
	h.put(device, at+4086, "SWAPSPACE2")
}

// putExt4 writes the superblock of a filesystem of some MiB.
func (h *fileHost) putExt4(device string, at int64, mib byte) {
	h.put(device, at+1024+4, string([]byte{0, mib, 0, 0}))
	h.put(device, at+1024+0x18, "\x02")
	h.put(device, at+1024+0x38, "\x53\xef")
	h.put(device, at+1024+0x60, "\x40") // extents
}

func (h *fileHost) start(device string) string {
	f, err := os.Open(device)
	require.NoError(h.t, err)
	defer func() { _ = f.Close() }()
	data, err := io.ReadAll(io.LimitReader(f, 1<<20))
	require.NoError(h.t, err)
	return string(data)
}

// addPartitioned adds a disk with partitions of 8 MiB.
func (h *fileHost) addPartitioned(name string, size int64, labels ...string) {
	f, table := h.AddDevice(name, size), gpt.New(gpt.RandomGUID(), size, 512)
	for _, label := range labels {
		p, err := table.Add(gpt.Partition{Name: label, Type: gpt.RandomGUID(), ID: gpt.RandomGUID()}, 8<<20)
		require.NoError(h.t, err)
		h.AddPartition(name, p.Number, p.Size)
	}
	require.NoError(h.t, table.Write(f))
}

// mountState makes a device the one that holds STATE's filesystem.
func (h *fileHost) mountState(name string) {
	var stat unix.Stat_t
	require.NoError(h.t, unix.Stat("/", &stat))
	h.SetAttribute(name, "dev", fmt.Sprintf("%d:%d", unix.Major(stat.Dev), unix.Minor(stat.Dev)))
	h.State = "/"
}

func (h *fileHost) survey(storage string) (*Work, string) {
	h.t.Helper()
	var report document.Report
	c := config.Load("f", []byte("variant: fcos\nversion: 1.5.0\nstorage: {"+storage+"}"), config.Options{}, &report)
	if report.Failed() {
		h.t.Fatal(&report)
	}
	work := h.Survey(c, &report)
	if report.Failed() {
		return work, report.String()
	}
	return work, ""
}

// plan returns why a storage section is refused, or else what would be written.
func (h *fileHost) plan(storage string) string {
	h.t.Helper()
	w, refusal := h.survey(storage)
	if refusal != "" {
		return refusal
	}
	var steps []string
	for _, t := range w.tables {
		steps = append(steps, map[bool]string{true: "replace", false: "edit"}[t.fresh]+" the table of "+t.device)
	}
	for _, a := range w.arrays {
		steps = append(steps, map[bool]string{true: "create", false: "assemble"}[a.uuid == ""]+" "+a.Name)
	}
	for _, v := range w.encrypted {
		steps = append(steps, map[bool]string{true: "encrypt", false: "unlock"}[v.header == nil]+" "+v.device)
	}
	for _, v := range w.volumes {
		steps = append(steps, map[bool]string{true: "format", false: "keep"}[v.create]+" "+v.Device)
	}
	return "[" + strings.Join(steps, ", ") + "]"
}

func (h *fileHost) expectPlans(plans map[string]string) {
	h.t.Helper()
	for storage, want := range plans {
		if got := h.plan(storage); !strings.Contains(got, want) {
			h.t.Errorf("%s: got %q, want %q", storage, got, want)
		}
	}
}

func (h *fileHost) apply(storage string) error {
	h.t.Helper()
	h.commands = nil
	return setUp(h.t, h.Host, "", storage)
}
