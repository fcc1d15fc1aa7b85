// Package mountnfs is the applet mount.nfs. mount runs it, because that starts too early to have a
// resolver (docs/adr/0001-tables.md).
package mountnfs

import (
	"context"
	"errors"
	"net"
	"net/netip"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/disk/mount"
)

const exitFailed = 32 // mount(8)

// Main mounts a directory of an NFS server.
func Main(c *cli.Call) error {
	kind, list := "nfs", ""
	var flags uint64
	o := c.Options("SERVER:/PATH DIR", "mount.nfs nas:/export /mnt/nas -o ro")
	o.Value(&list, 'o', "options", "OPTION,...", "mount options")
	o.Value(&kind, 't', "type", "TYPE", "nfs, or nfs4 for version 4 only")
	o.Value(&flags, 0, "flags", "NUMBER", "further flags of mount(2) (used by mount)")
	operands, err := o.Parse()
	if err != nil {
		return err
	}
	if len(operands) != 2 {
		return cli.Usagef("expected a source and a directory")
	}
	source, target, options := operands[0], operands[1], mount.ParseOptions(list)
	client := nfsClient{
		lookup: func(host string) ([]netip.Addr, error) {
			return net.DefaultResolver.LookupNetIP(context.Background(), "ip", host)
		},
		mount: func(kind, data string) error {
			return unix.Mount(source, target, kind, options.Flags|uintptr(flags), data)
		},
	}
	err = client.attach(source, kind, options.Data)
	switch {
	case err == nil:
		return nil
	case errors.Is(err, unix.ENODEV):
		err = errors.New("this kernel does not support NFS")
	case errors.Is(err, unix.EINVAL):
		err = errors.New("bad option: see 'dmesg | tail'")
	}
	return cli.ExitWith(exitFailed, cli.Cannot("mount", source+" on "+target, err))
}
