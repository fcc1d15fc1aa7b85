package vm

import (
	"context"
	"path/filepath"
	"slices"
	"time"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/node/provision"
	"github.com/corebox-os/corebox/pkg/vm"
)

func upFlags() []ucli.Flag {
	return []ucli.Flag{
		&ucli.IntFlag{Name: "nodes", DefaultText: "1", Usage: "run `N` nodes, at most 16; several are joined into a cluster"},
		&ucli.BoolFlag{Name: "cluster", Usage: "make a cluster also of a single node, as appctl needs"},
		&ucli.BoolFlag{Name: "no-cluster", Usage: "do not join the nodes"},
		&ucli.StringFlag{Name: "image", DefaultText: "the installed one, or the publisher's current one", Usage: "raw, qcow2 or VDI `FILE` that new nodes start from, for x86-64 or arm64"},
		&ucli.StringFlag{Name: "config", Usage: "Butane, Ignition or cloud-config `FILE` for every node; a change is applied to existing ones"},
		&ucli.IntFlag{Name: "memory", DefaultText: "2048", Usage: "memory of each node in `MIB`"},
		&ucli.IntFlag{Name: "cpus", DefaultText: "1", Usage: "give each node `N` CPUs"},
		&ucli.IntFlag{Name: "disk-size", DefaultText: "16", Usage: "size of a new node's sparse disk in `GIB`"},
		&ucli.StringFlag{Name: "accel", DefaultText: "auto", Usage: "`ACCELERATOR`: kvm, tcg (emulation) or auto"},
		&ucli.BoolFlag{Name: "bios", Usage: "boot with a BIOS instead of UEFI"},
		&ucli.BoolFlag{Name: "secure", Usage: "create nodes with Secure Boot, a TPM and an encrypted STATE; an unsigned image is signed with new keys"},
		&ucli.IntSliceFlag{Name: "publish", Usage: "forward a TCP `PORT` of each node from 127.0.0.1, besides 22, 80 and 2379"},
		&ucli.BoolFlag{Name: "offline", Usage: "let the nodes reach only each other and --serve"},
		&ucli.StringFlag{Name: "serve", Usage: "show `DIR` to the nodes at " + vm.ServeURL},
		&ucli.BoolFlag{Name: "console", Usage: "stay attached to node1's console; this does not persist, nor do the next two"},
		&ucli.BoolFlag{Name: "quiet", Aliases: []string{"q"}, Usage: "do not print the tour"},
		&ucli.DurationFlag{Name: "timeout", Value: 20 * time.Minute, Usage: "wait at most `DURATION` for the nodes"},
	}
}

// override replaces the stored settings by those on the command line.
func override(flags *ucli.Context, s *vm.Settings) (err error) {
	for name, value := range map[string]*int{"nodes": &s.Nodes, "cpus": &s.CPUs, "memory": &s.Memory, "disk-size": &s.DiskSize} {
		if flags.IsSet(name) {
			*value = flags.Int(name)
		}
	}
	for name, value := range map[string]*bool{"cluster": &s.Cluster, "no-cluster": &s.NoCluster, "offline": &s.Offline, "secure": &s.Secure, "bios": &s.BIOS} {
		if flags.IsSet(name) {
			*value = flags.Bool(name)
		}
	}
	for name, value := range map[string]*string{"image": &s.Image, "serve": &s.Serve} {
		if !flags.IsSet(name) {
			continue
		}
		if *value = flags.String(name); *value != "" {
			if *value, err = filepath.Abs(*value); err != nil {
				return err
			}
		}
	}
	if flags.IsSet("accel") {
		s.Accel = flags.String("accel")
	}
	if flags.IsSet("publish") {
		s.Publish = slices.Compact(slices.Sorted(slices.Values(flags.IntSlice("publish"))))
	}
	if err := s.Check(); err != nil {
		return cli.ExitWith(cli.ExitUsage, err)
	}
	return nil
}

// config checks the file of --config, and embeds its local files.
func (v verbs) config(flags *ucli.Context) ([]byte, error) {
	if !flags.IsSet("config") {
		return nil, nil
	}
	document, err := provision.ReadDocument(flags.String("config"), "")
	if err != nil {
		return nil, cli.Cannot("read", flags.String("config"), err)
	}
	names := lists.Map(v.applets, func(applet cli.Applet) string { return applet.Name })
	return document.Bundle(names, v.Err)
}

func (v verbs) up(flags *ucli.Context, s *vm.Set) error {
	if err := atMost(flags, 0); err != nil {
		return err
	}
	if flags.Duration("timeout") <= 0 {
		return cli.Usagef("cannot wait for %s: --timeout must be positive", flags.Duration("timeout"))
	}
	settings, err := s.Settings()
	if err != nil {
		return err
	}
	if err := override(flags, &settings); err != nil {
		return err
	}
	config, err := v.config(flags)
	if err != nil {
		return err
	}
	if err := s.Start(v.ctx, settings, config); err != nil {
		return err
	}
	await := func(ctx context.Context, s *vm.Set) (string, error) {
		ctx, cancel := context.WithTimeout(ctx, flags.Duration("timeout"))
		defer cancel()
		ready, err := s.Await(ctx)
		if err != nil || flags.Bool("quiet") {
			return notes(ready), err
		}
		return tour(s, ready, settings, flags.Bool("console")) + notes(ready), nil
	}
	if flags.Bool("console") {
		return v.attend(s, await)
	}
	text, err := await(v.ctx, s)
	_, _ = v.Out.WriteString(text) // the flush reports an error
	return err
}
