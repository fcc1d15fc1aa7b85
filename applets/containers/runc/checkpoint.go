package runc

import (
	"net/netip"
	"path/filepath"
	"slices"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/box/runtime"
)

// checkpoints are the verbs that need criu.
func checkpoints() []*ucli.Command {
	return []*ucli.Command{
		{
			Name: "checkpoint", Usage: "Checkpoint a container and stop it", ArgsUsage: "ID", Description: "runc checkpoint --image-path /var/tmp/web web",
			Flags: append(imageFlags(),
				&ucli.BoolFlag{Name: "leave-running", Usage: "leave the container running"},
				&ucli.BoolFlag{Name: "pre-dump", Usage: "dump only the memory, and leave the container running"},
				&ucli.StringFlag{Name: "parent-path", Usage: "dump only the changes since the pre-dump in `DIR`, relative to --image-path"},
				&ucli.BoolFlag{Name: "tcp-skip-in-flight", Usage: "skip TCP connections that are not yet established"},
				&ucli.BoolFlag{Name: "link-remap", Usage: "allow open files that were deleted"},
				&ucli.StringFlag{Name: "page-server", Usage: "send the memory to the page server at `ADDRESS:PORT`"},
				&ucli.IntFlag{Name: "status-fd", Usage: "write a byte to `FD` when lazy pages are ready"},
			),
			Action: withID(func(ctx *ucli.Context, id string) error {
				saved, err := images(ctx)
				if err != nil {
					return err
				}
				if err := containers(ctx).Checkpoint(id, saved); err != nil || saved.Leave || saved.PreDump {
					return err
				}
				return containers(ctx).Delete(id, true)
			}),
		}, {
			Name: "restore", Usage: "Restore a container from a checkpoint and wait for it to exit", ArgsUsage: "ID", Description: "runc restore --image-path /var/tmp/web --bundle /var/lib/web web",
			Flags: append(append(imageFlags(), launchFlags()...), detachFlag(), subreaperFlag(),
				&ucli.StringFlag{Name: "lsm-profile", Usage: "LSM profile, as `TYPE:NAME`"},
				&ucli.StringFlag{Name: "lsm-mount-context", Usage: "LSM `LABEL` of the mounts"},
			),
			Action: func(ctx *ucli.Context) error {
				id, l, err := launch(ctx)
				if err != nil {
					return err
				}
				saved, err := images(ctx)
				if err != nil {
					return err
				}
				return exit(containers(ctx).Restore(id, l, saved))
			},
		},
	}
}

func imageFlags() []ucli.Flag {
	return []ucli.Flag{
		&ucli.StringFlag{Name: "image-path", Value: "checkpoint", Usage: "`DIR` of the checkpoint images"},
		&ucli.StringFlag{Name: "work-path", Usage: "`DIR` for CRIU's logs (default: --image-path)"},
		&ucli.BoolFlag{Name: "tcp-established", Usage: "allow established TCP connections"},
		&ucli.BoolFlag{Name: "ext-unix-sk", Usage: "allow external unix sockets"},
		&ucli.BoolFlag{Name: "shell-job", Usage: "allow shell jobs"},
		&ucli.BoolFlag{Name: "file-locks", Usage: "allow file locks"},
		&ucli.BoolFlag{Name: "auto-dedup", Usage: "deduplicate memory images"},
		&ucli.BoolFlag{Name: "lazy-pages", Usage: "restore memory pages on demand"},
		&ucli.StringFlag{Name: "manage-cgroups-mode", Usage: "CRIU's cgroup `MODE`: soft, full, strict or ignore"},
		&ucli.StringSliceFlag{Name: "empty-ns", Usage: "do not restore the settings of `NAMESPACE`; always so for network"},
	}
}

func images(ctx *ucli.Context) (i runtime.Images, err error) {
	if other := slices.DeleteFunc(ctx.StringSlice("empty-ns"), func(s string) bool { return s == "network" }); len(other) > 0 {
		return i, cli.Usagef("cannot skip the settings of the namespace %q: only network is supported", other[0])
	}
	i = runtime.Images{
		Leave: ctx.Bool("leave-running"), TCP: ctx.Bool("tcp-established"), UnixSockets: ctx.Bool("ext-unix-sk"),
		Jobs: ctx.Bool("shell-job"), Locks: ctx.Bool("file-locks"), Cgroups: ctx.String("manage-cgroups-mode"),
		SkipInFlight: ctx.Bool("tcp-skip-in-flight"), LinkRemap: ctx.Bool("link-remap"), PreDump: ctx.Bool("pre-dump"),
		Parent: ctx.String("parent-path"), Dedup: ctx.Bool("auto-dedup"), Lazy: ctx.Bool("lazy-pages"), StatusFD: ctx.Int("status-fd"),
		Profile: ctx.String("lsm-profile"), MountContext: ctx.String("lsm-mount-context"),
	}
	if filepath.IsAbs(i.Parent) {
		return i, cli.Usagef("invalid --parent-path %s: it must be relative to --image-path, such as ../first", i.Parent)
	}
	if server := ctx.String("page-server"); server != "" {
		if i.PageServer, err = netip.ParseAddrPort(server); err != nil {
			return i, cli.Usagef("invalid page server %q: use an address and a port, such as 192.0.2.1:27", server)
		}
	}
	for flag, path := range map[string]*string{"image-path": &i.Dir, "work-path": &i.Work} {
		if given := ctx.String(flag); given != "" {
			if *path, err = filepath.Abs(given); err != nil {
				return i, err
			}
		}
	}
	return i, nil
}
