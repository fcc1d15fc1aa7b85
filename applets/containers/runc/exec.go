package runc

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/opencontainers/runtime-spec/specs-go"
	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/box/runtime"
)

func execFlags() []ucli.Flag {
	return append(processFlags(), detachFlag(),
		&ucli.StringFlag{Name: "process", Aliases: []string{"p"}, Usage: "read the process configuration from the JSON `FILE`"},
		&ucli.BoolFlag{Name: "tty", Aliases: []string{"t"}, Usage: "allocate a pseudo-terminal"},
		&ucli.StringFlag{Name: "cwd", Usage: "working `DIR`"},
		&ucli.StringSliceFlag{Name: "env", Aliases: []string{"e"}, Usage: "set the environment variable `NAME=VALUE`"},
		&ucli.StringFlag{Name: "user", Aliases: []string{"u"}, Usage: "run as `UID[:GID]`"},
		&ucli.UintSliceFlag{Name: "additional-gids", Aliases: []string{"g"}, Usage: "add the supplementary group `GID`"},
		&ucli.StringSliceFlag{Name: "cap", Aliases: []string{"c"}, Usage: "add a `CAPABILITY`, such as CAP_KILL"},
		&ucli.BoolFlag{Name: "no-new-privs", Usage: "set no_new_privs"},
		&ucli.StringFlag{Name: "apparmor", Usage: "AppArmor `PROFILE`"},
		&ucli.StringFlag{Name: "process-label", Usage: "SELinux `LABEL`"},
		&ucli.StringSliceFlag{Name: "cgroup", Usage: "run in the sub-cgroup `[CONTROLLERS:]PATH`"},
		&ucli.BoolFlag{Name: "ignore-paused", Usage: "allow exec in a paused container"},
	)
}

func execute(ctx *ucli.Context) error {
	id, l, err := launch(ctx)
	if err != nil {
		return err
	}
	l.Paused, l.Cgroups = ctx.Bool("ignore-paused"), subgroups(ctx.StringSlice("cgroup"))
	process := new(specs.Process)
	if path := ctx.String("process"); path != "" {
		if err := runtime.ReadJSON(path, process); err != nil {
			return err
		}
		return exit(containers(ctx).Exec(id, process, l))
	}
	if ctx.NArg() < 2 {
		return cli.Usagef("missing command: name one, or use --process")
	}
	state, err := containers(ctx).State(id)
	if err != nil {
		return err
	}
	spec, err := runtime.ReadSpec(state.Bundle)
	if err != nil {
		return err
	}
	if spec.Process != nil {
		process = spec.Process
	}
	if err := change(ctx, process); err != nil {
		return err
	}
	return exit(containers(ctx).Exec(id, process, l))
}

// change makes of a container's first process the one that the command line asks for.
func change(ctx *ucli.Context, process *specs.Process) (err error) {
	process.Args, process.Terminal = ctx.Args().Tail(), ctx.Bool("tty")
	process.Env = append(process.Env, ctx.StringSlice("env")...)
	if process.Args[0] == "--" {
		process.Args = process.Args[1:]
	}
	process.Cwd = cmp.Or(ctx.String("cwd"), process.Cwd)
	process.ApparmorProfile = cmp.Or(ctx.String("apparmor"), process.ApparmorProfile)
	process.SelinuxLabel = cmp.Or(ctx.String("process-label"), process.SelinuxLabel)
	if ctx.IsSet("no-new-privs") {
		process.NoNewPrivileges = ctx.Bool("no-new-privs")
	}
	for _, name := range ctx.StringSlice("cap") {
		c := cmp.Or(process.Capabilities, &specs.LinuxCapabilities{})
		c.Bounding, c.Effective, c.Permitted = append(c.Bounding, name), append(c.Effective, name), append(c.Permitted, name)
		if slices.Contains(c.Inheritable, name) { // no other can be ambient
			c.Ambient = append(c.Ambient, name)
		}
		process.Capabilities = c
	}
	if user := ctx.String("user"); user != "" {
		if process.User, err = parseUser(user); err != nil {
			return err
		}
	}
	for _, gid := range ctx.UintSlice("additional-gids") {
		process.User.AdditionalGids = append(process.User.AdditionalGids, uint32(gid))
	}
	return nil
}

// subgroups reads the values of --cgroup.
func subgroups(values []string) map[string]string {
	paths := map[string]string{}
	for _, value := range values {
		controllers, path, named := strings.Cut(value, ":")
		if !named {
			controllers, path = "", value
		}
		for controller := range strings.SplitSeq(controllers, ",") {
			paths[controller] = path
		}
	}
	return paths
}

func parseUser(text string) (user specs.User, err error) {
	uid, gid, hasGroup := strings.Cut(text, ":")
	u, err := strconv.ParseUint(uid, 10, 32)
	if err != nil {
		return user, cli.Usagef("cannot run as the user %q: use a numeric ID", uid)
	}
	user.UID = uint32(u)
	if hasGroup {
		g, err := strconv.ParseUint(gid, 10, 32)
		if err != nil {
			return user, cli.Usagef("cannot run as the group %q: use a numeric ID", gid)
		}
		user.GID = uint32(g)
	}
	return user, nil
}
