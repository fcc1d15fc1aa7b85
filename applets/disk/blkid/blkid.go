// Package blkid is the applet blkid.
package blkid

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/disk/blkid"
	"github.com/corebox-os/corebox/pkg/disk/block"
)

// Exit codes that scripts know from util-linux.
const (
	exitNothing   = 2
	exitAmbiguous = 8
)

type tag struct{ name, value string }

// Main prints what block devices or images hold.
func Main(c *cli.Call) error {
	var wanted []string
	var search, label, uuid string
	var probe bool
	format := "full"
	o := c.Options("[DEVICE...]", "blkid\nblkid -o value -s UUID /dev/vda5\nblkid -L STATE")
	o.Value(&wanted, 's', "match-tag", "TAG", "show only these tags: TYPE, UUID, LABEL, ...")
	o.Value(&format, 'o', "output", "FORMAT", "output format: full, value (without names) or export (for scripts)")
	o.Value(&search, 't', "match-token", "TAG=VALUE", "only devices with this tag")
	o.Value(&label, 'L', "label", "LABEL", "print the device with this label")
	o.Value(&uuid, 'U', "uuid", "UUID", "print the device with this UUID")
	o.Flag(&probe, 'p', "probe", "show versions too")
	paths, err := o.Parse()
	if err != nil {
		return err
	}
	if !slices.Contains([]string{"full", "value", "export"}, format) {
		return cli.Usagef("unknown output format %s: use full, value or export", format)
	}
	if label != "" || uuid != "" {
		return find(c, label, uuid)
	}
	all, err := block.Host().Devices()
	if err != nil && len(paths) == 0 {
		return err
	}
	code := 0
	if len(paths) == 0 {
		paths = lists.Map(all, func(d block.Device) string { return d.Path })
	} else {
		code = exitNothing
	}
	found := 0
	for _, path := range paths {
		tags, err := read(path, all, probe)
		if err != nil {
			if code != 0 { // it was asked for by name
				c.Warn(cli.Cannot("read", path, err))
			}
			if errors.Is(err, blkid.ErrAmbiguous) && probe {
				return cli.Exit(exitAmbiguous)
			}
			continue
		}
		if name, value, ok := strings.Cut(search, "="); ok && !slices.Contains(tags, tag{name, value}) {
			continue
		}
		tags = slices.DeleteFunc(tags, func(t tag) bool {
			return t.value == "" || len(wanted) > 0 && !slices.Contains(wanted, t.name)
		})
		if len(tags) > 0 {
			print(c, path, tags, format, found > 0)
			found++
		}
	}
	if found == 0 && (code != 0 || search != "") {
		return cli.Exit(exitNothing)
	}
	return nil
}

func find(c *cli.Call, label, uuid string) error {
	name, value := "LABEL", label
	if uuid != "" {
		name, value = "UUID", uuid
	}
	path, err := block.Host().Find(name, value)
	if err != nil {
		return cli.Exit(exitNothing)
	}
	fmt.Fprintln(c.Out, path)
	return nil
}

func read(path string, all []block.Device, probe bool) ([]tag, error) {
	device := block.Device{Path: path}
	if i := slices.IndexFunc(all, func(d block.Device) bool { return d.Path == path }); i >= 0 {
		device = all[i]
	}
	content, err := device.Content()
	if err != nil {
		return nil, err
	}
	entry, err := device.Entry(all)
	if err != nil {
		return nil, err
	}
	tags := []tag{{"LABEL", content.Label}, {"UUID", content.UUID}}
	if probe {
		tags = append(tags, tag{"VERSION", content.Version})
	}
	if content.BlockSize > 0 {
		tags = append(tags, tag{"BLOCK_SIZE", fmt.Sprint(content.BlockSize)})
	}
	return append(tags, tag{"TYPE", content.Type}, tag{"PTUUID", content.TableUUID}, tag{"PTTYPE", content.Table},
		tag{"PARTLABEL", entry.Name}, tag{"PARTUUID", entry.UUID}), nil
}

func print(c *cli.Call, path string, tags []tag, format string, another bool) {
	if format == "export" {
		if another {
			fmt.Fprintln(c.Out)
		}
		fmt.Fprintf(c.Out, "DEVNAME=%s\n", path)
	}
	line := path + ":"
	for _, t := range tags {
		switch format {
		case "value":
			fmt.Fprintln(c.Out, t.value)
		case "export":
			fmt.Fprintf(c.Out, "%s=%s\n", t.name, escape(t.value, " "))
		default:
			line += fmt.Sprintf(` %s="%s"`, t.name, escape(t.value, ""))
		}
	}
	if format == "full" {
		fmt.Fprintln(c.Out, line)
	}
}

// escape keeps what an image calls itself from being more than a value to the shell that
// reads it.
func escape(value, also string) string {
	var b strings.Builder
	for _, r := range value {
		if strings.ContainsRune("\"\\`$"+also, r) {
			b.WriteByte('\\')
		}
		if r < ' ' || r == 0x7f {
			r = '?'
		}
		b.WriteRune(r)
	}
	return b.String()
}
