package losetup

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/applets/internal/columns"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/lists"
)

func inUse() (devices []string) {
	dirs, _ := filepath.Glob("/sys/block/loop*/loop") // the pattern is valid
	return lists.Map(dirs, func(dir string) string { return "/dev/" + filepath.Base(filepath.Dir(dir)) })
}

// attribute reads sysfs, which needs no privileges. A detached device has no attributes.
func attribute(device, name string) string {
	text, _ := os.ReadFile("/sys/block/" + filepath.Base(device) + "/" + name)
	return strings.TrimSuffix(string(text), "\n")
}

func sameFile(a, b string) bool {
	infoA, errA := os.Stat(a)
	infoB, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(infoA, infoB)
}

func (t *tool) describe(c *cli.Call, named []string) error {
	devices := slices.DeleteFunc(inUse(), func(device string) bool {
		return len(named) > 0 && !sameFile(device, named[0]) ||
			t.associated != "" && !sameFile(t.associated, attribute(device, "loop/backing_file"))
	})
	if len(named) > len(devices) {
		return fmt.Errorf("cannot describe %s: it is not an attached loop device", named[0])
	}
	if t.list {
		return t.printTable(c.Out, devices)
	}
	for _, device := range devices {
		if _, err := fmt.Fprintln(c.Out, summary(device)); err != nil {
			return err
		}
	}
	return nil
}

func summary(device string) string {
	identity := "[]:"
	var info *unix.LoopInfo64
	if withDevice(device, func(fd int) (err error) { info, err = unix.IoctlLoopGetStatus64(fd); return err }) == nil {
		identity = fmt.Sprintf("[%04d]:%d", info.Device, info.Inode)
	}
	line := fmt.Sprintf("%s: %s (%s)", device, identity, attribute(device, "loop/backing_file"))
	for _, name := range []string{"offset", "sizelimit"} {
		if value := attribute(device, "loop/"+name); value != "0" {
			line += ", " + name + " " + value
		}
	}
	return line
}

func (t *tool) printTable(w io.Writer, devices []string) error {
	headings, rows := []columns.Column{{Name: "NAME"}}, slices.Collect(slices.Chunk(devices, 1))
	for _, column := range []struct{ name, attribute string }{
		{"SIZELIMIT", "loop/sizelimit"}, {"OFFSET", "loop/offset"}, {"AUTOCLEAR", "loop/autoclear"}, {"RO", "ro"},
		{"BACK-FILE", "loop/backing_file"}, {"DIO", "loop/dio"}, {"LOG-SEC", "queue/logical_block_size"},
	} {
		headings = append(headings, columns.Column{Name: column.name, Right: column.name != "BACK-FILE"})
		for i, device := range devices {
			rows[i] = append(rows[i], attribute(device, column.attribute))
		}
	}
	return t.table.Print(w, headings, rows)
}
