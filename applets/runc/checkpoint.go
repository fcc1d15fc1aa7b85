package runc

import (
	"net/netip"
	"path/filepath"
	"slices"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/pkg/box/runtime"
	"github.com/corebox-os/corebox/pkg/cli"
)

// checkpoints are the verbs that need criu.
func checkpoints() []*ucli.Command {
	return []*ucli.Command{
		{
			Name: "checkpoint", Usage: "Save the processes of a container to files, and end them", ArgsUsage: "ID", Description: "runc checkpoint --image-path /var/tmp/web web",
			Flags: append(imageFlags(),
				&ucli.BoolFlag{Name: "leave-running", Usage: "let them go on"},
				&ucli.BoolFlag{Name: "pre-dump", Usage: "save only their memory, and let them go on"},
				&ucli.StringFlag{Name: "parent-path", Usage: "save what has changed since the pre-dump in `FOLDER`, as seen from --image-path"},
				&ucli.BoolFlag{Name: "tcp-skip-in-flight", Usage: "leave out connections that are not open yet"},
				&ucli.BoolFlag{Name: "link-remap", Usage: "with open files that have lost their name"},
				&ucli.StringFlag{Name: "page-server", Usage: "send the memory to criu at `ADDRESS:PORT`"},
				&ucli.IntFlag{Name: "status-fd", Usage: "write a byte to `FD` when lazy pages can be asked for"},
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
			Name: "restore", Usage: "Make a container of saved processes, and wait for its end", ArgsUsage: "ID", Description: "runc restore --image-path /var/tmp/web --bundle /var/lib/web web",
			Flags: append(append(imageFlags(), launchFlags()...), detachFlag(), subreaperFlag(),
				&ucli.StringFlag{Name: "lsm-profile", Usage: "give them the profile `TYPE:NAME` of a security module"},
				&ucli.StringFlag{Name: "lsm-mount-context", Usage: "give their mounts this `LABEL`"},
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
		&ucli.StringFlag{Name: "image-path", Value: "checkpoint", Usage: "`FOLDER` of the files"},
		&ucli.StringFlag{Name: "work-path", Usage: "`FOLDER` for criu's logs, if another one"},
		&ucli.BoolFlag{Name: "tcp-established", Usage: "with open TCP connections"},
		&ucli.BoolFlag{Name: "ext-unix-sk", Usage: "with connections to unix sockets outside"},
		&ucli.BoolFlag{Name: "shell-job", Usage: "with processes that a shell outside has started"},
		&ucli.BoolFlag{Name: "file-locks", Usage: "with locks on files"},
		&ucli.BoolFlag{Name: "auto-dedup", Usage: "keep no page of memory twice"},
		&ucli.BoolFlag{Name: "lazy-pages", Usage: "let the memory follow when it is touched"},
		&ucli.StringFlag{Name: "manage-cgroups-mode", Usage: "`MODE` in which criu treats cgroups: soft, full, strict or ignore"},
		&ucli.StringSliceFlag{Name: "empty-ns", Usage: "as always: leave out the settings of the `NAMESPACE` network"},
	}
}

func images(ctx *ucli.Context) (i runtime.Images, err error) {
	if other := slices.DeleteFunc(ctx.StringSlice("empty-ns"), func(s string) bool { return s == "network" }); len(other) > 0 {
		return i, cli.Usagef("cannot leave out the settings of the namespace %q: only those of network", other[0])
	}
	i = runtime.Images{
		Leave: ctx.Bool("leave-running"), TCP: ctx.Bool("tcp-established"), UnixSockets: ctx.Bool("ext-unix-sk"),
		Jobs: ctx.Bool("shell-job"), Locks: ctx.Bool("file-locks"), Cgroups: ctx.String("manage-cgroups-mode"),
		SkipInFlight: ctx.Bool("tcp-skip-in-flight"), LinkRemap: ctx.Bool("link-remap"), PreDump: ctx.Bool("pre-dump"),
		Parent: ctx.String("parent-path"), Dedup: ctx.Bool("auto-dedup"), Lazy: ctx.Bool("lazy-pages"), StatusFD: ctx.Int("status-fd"),
		Profile: ctx.String("lsm-profile"), MountContext: ctx.String("lsm-mount-context"),
	}
	if filepath.IsAbs(i.Parent) {
		return i, cli.Usagef("cannot take %s for --parent-path: give the way there from --image-path, such as ../first", i.Parent)
	}
	if server := ctx.String("page-server"); server != "" {
		if i.PageServer, err = netip.ParseAddrPort(server); err != nil {
			return i, cli.Usagef("cannot send the memory to %q: give an address and a port, such as 192.0.2.1:27", server)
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
