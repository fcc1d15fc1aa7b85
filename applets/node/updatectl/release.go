package updatectl

import (
	"cmp"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/update/manifest"
	"github.com/corebox-os/corebox/pkg/update/release"
)

// A releaseVerb is one verb of `updatectl release`.
type releaseVerb struct {
	name, operands string
	least, most    int // operands
	usage, example string
	signs          bool
	noRepo         bool // it takes no --repo
	flags          []ucli.Flag
	run            func(releaseCall) error
}

// A releaseCall is one use of a releaseVerb.
type releaseCall struct {
	*cli.Call
	flags    *ucli.Context
	operands []string
	repo     *release.Repository
}

func scheduleFlags() []ucli.Flag {
	return []ucli.Flag{
		&ucli.StringFlag{Name: "waves", Usage: "stage the rollout by a `SCHEDULE` such as 1%@1h,25%@1d,100%@3d", DefaultText: "all at once"},
		&ucli.StringFlag{Name: "start", Usage: "start at `TIME` (RFC 3339), or after a delay such as 12h", DefaultText: "now"},
		&ucli.BoolFlag{Name: "new-channel", Usage: "create the channel if it does not exist"},
		&ucli.BoolFlag{Name: "allow-development", EnvVars: []string{"COREBOX_RELEASE_ALLOW_DEVELOPMENT"}, Usage: "publish a development image, whose console needs no login"},
		&ucli.StringSliceFlag{Name: "allow-dropping", Usage: "let it lack `WHAT` the channel's previous release has: signature, signer, kernel-argument, extra, extension or repository"},
	}
}

func addFlags() []ucli.Flag {
	return slices.Concat([]ucli.Flag{
		&ucli.StringSliceFlag{Name: "channel", Usage: "offer it on `CHANNEL`; may be repeated"},
		&ucli.IntFlag{Name: "deltas", Value: 3, Usage: "create deltas from the `N` preceding releases and the newest of each channel; 0 for none"},
		&ucli.StringSliceFlag{Name: "from", Usage: "also create a delta from `SOURCE`, a version or slot directory; may be repeated"},
		&ucli.BoolFlag{Name: "required", Usage: "older nodes must install this version before a later one"},
		&ucli.StringFlag{Name: "zstd", EnvVars: []string{"COREBOX_RELEASE_ZSTD"}, Usage: "compress the full payload with the zstd `PROGRAM`, which is slower and makes it smaller", DefaultText: "built in"},
	}, scheduleFlags())
}

func releaseVerbs() []releaseVerb {
	request := &ucli.StringFlag{Name: "request", Usage: "publish nothing, and write the new root to `FILE` for 'sign' and 'accept'"}
	newRoot := []ucli.Flag{
		&ucli.IntFlag{Name: "root-keys", Usage: "create `N` root keys", DefaultText: "3, or as before"},
		&ucli.IntFlag{Name: "threshold", Usage: "require `N` of them to sign", DefaultText: "a majority, or as before"},
		&ucli.StringSliceFlag{Name: "public-key", Usage: "instead of creating a role's keys, use the one in `ROLE=FILE`, from 'key'; may be repeated"},
		request,
	}
	platform := &ucli.StringFlag{Name: "platform", Usage: "only the release for `PLATFORM`, such as x86-64/metal", DefaultText: "all"}
	expires := &ucli.StringFlag{Name: "expires", Usage: "the timestamp expires after `DURATION`", DefaultText: "30d, or as before"}
	schedule := scheduleFlags()
	return []releaseVerb{{
		name: "init", signs: true, run: releaseCall.create,
		usage: "Create a repository and its signing keys", example: "--repo repository --keys keys",
		flags: slices.Concat(newRoot, []ucli.Flag{expires}),
	}, {
		name: "add", operands: "SLOT-DIRECTORY", least: 1, most: 1, signs: true, run: releaseCall.add,
		usage: "Publish an image, with deltas from recent releases", example: "--channel alpha build/slot",
		flags: slices.Concat(addFlags(), []ucli.Flag{
			&ucli.StringFlag{Name: "files", Usage: "offer the files of `DIRECTORY` for download, with signed checksums"},
			&ucli.StringFlag{Name: "site", Usage: "keep a download page and an install script for the repository's public `URL`"},
		}),
	}, {
		name: "promote", operands: "VERSION CHANNEL...", least: 2, most: math.MaxInt, signs: true, run: releaseCall.promote,
		usage: "Offer a release on a channel, or change its schedule there", example: "--waves 1%@1h,25%@1d,100%@3d 1.2.0 stable",
		flags: slices.Concat(schedule, []ucli.Flag{platform}),
	}, {
		name: "pause", operands: "VERSION [CHANNEL...]", least: 1, most: math.MaxInt, signs: true, run: releaseCall.pause,
		usage: "Pause a rollout", example: "1.2.0 stable",
		flags: []ucli.Flag{platform},
	}, {
		name: "resume", operands: "VERSION [CHANNEL...]", least: 1, most: math.MaxInt, signs: true, run: releaseCall.resume,
		usage: "Continue a paused rollout", example: "1.2.0",
		flags: []ucli.Flag{platform},
	}, {
		name: "withdraw", operands: "VERSION", least: 1, most: 1, signs: true, run: releaseCall.withdraw,
		usage: "Permanently stop nodes from installing a release", example: "--reason 'breaks bonding' 1.2.0",
		flags: []ucli.Flag{&ucli.StringFlag{Name: "reason", Value: release.DefaultReason, Usage: "`TEXT` that nodes show"}, platform},
	}, {
		name: "rollback", operands: "VERSION", least: 1, most: 1, signs: true, run: releaseCall.rollback,
		usage: "Withdraw a release, and return the nodes that run it to the last good one", example: "--reason 'breaks bonding' 1.2.0",
		flags: []ucli.Flag{
			&ucli.StringFlag{Name: "to", Usage: "return to `VERSION`", DefaultText: "on each channel, the newest that has reached every node"},
			&ucli.StringFlag{Name: "reason", Usage: "`TEXT` that nodes show", DefaultText: "that of the withdrawal"},
			platform,
		},
	}, {
		name: "refresh", signs: true, run: releaseCall.refresh,
		usage: "Renew the metadata before it expires, using only the online keys", example: "--keys online-keys",
		flags: []ucli.Flag{
			expires,
			&ucli.BoolFlag{Name: "targets", Usage: "also renew the targets metadata, with its key"},
			&ucli.BoolFlag{Name: "root", Usage: "also renew the root, with its keys"},
			request,
		},
	}, {
		name: "rotate", operands: "root|targets|snapshot|timestamp...", least: 1, most: 4, signs: true, run: releaseCall.rotate,
		usage: "Replace the keys of roles and revoke the old ones", example: "--keys keys --keys /media/usb snapshot timestamp",
		flags: newRoot,
	}, {
		name: "key", operands: "root|targets|snapshot|timestamp", least: 1, most: 1, signs: true, noRepo: true, run: releaseCall.key,
		usage: "Create a key, or register one in an HSM or KMS, and print its public key", example: "--signer /usr/local/bin/hsm-signer targets >targets.pub",
		flags: []ucli.Flag{&ucli.StringFlag{Name: "signer", Usage: "leave the private key with `COMMAND`, a line of sh"}},
	}, {
		name: "sign", operands: "REQUEST", least: 1, most: 1, signs: true, noRepo: true, run: releaseCall.sign,
		usage: "Review a requested root, and sign it with the root keys at hand", example: "--root root.json request.json",
		flags: []ucli.Flag{
			&ucli.StringFlag{Name: "root", Usage: "compare it with the current root in `FILE`", DefaultText: "the key directory's root.json"},
			&ucli.BoolFlag{Name: "dry-run", Usage: "only show the request"},
		},
	}, {
		name: "accept", operands: "REQUEST", least: 1, most: 1, signs: true, run: releaseCall.accept,
		usage: "Publish a requested root that enough keys have signed", example: "request.json",
		flags: []ucli.Flag{expires},
	}, {
		name: "restore", signs: true, run: releaseCall.restore,
		usage: "Make a backup the current repository, and repeat the later withdrawals and schedules", example: "--repo restored",
	}, {
		name: "repair", signs: true, run: releaseCall.repair,
		usage: "Sign a damaged repository anew, from what it still holds", example: "--repo s3://updates",
	}, {
		name: "prune", signs: true, run: releaseCall.prune,
		usage: "Delete old releases and unused files", example: "--keep 3 --dry-run",
		flags: []ucli.Flag{
			&ucli.IntFlag{Name: "keep", Value: 5, Usage: "keep the `N` newest releases of each platform and channel"},
			&ucli.BoolFlag{Name: "extensions", Usage: "also delete the extensions of pruned releases, which new nodes from their images need"},
			&ucli.BoolFlag{Name: "dry-run", Usage: "only show what would be deleted"},
		},
	}, {
		name: "mirror", operands: "DIRECTORY|URL DIRECTORY|BUCKET|REGISTRY", least: 2, most: 2, noRepo: true, run: releaseCall.mirror,
		usage: "Verify a repository and copy what a mirror lacks", example: "--root root.json https://updates.example.com /srv/mirror",
		flags: []ucli.Flag{
			&ucli.StringFlag{Name: "root", Usage: "trust the root in `FILE`", DefaultText: "the mirror's, or else the directory's own"},
			&ucli.BoolFlag{Name: "delete", Usage: "delete the payloads and metadata that are no longer used"},
		},
	}, {
		name: "list", operands: "[VERSION]", most: 1, run: releaseCall.list,
		usage: "Show releases, their changes and rollouts, keys and expiry dates", example: "-o json",
		flags: []ucli.Flag{&ucli.StringFlag{Name: "output", Aliases: []string{"o"}, Value: "text", Usage: "`FORMAT`: text or json"}},
	}, {
		name: "verify", operands: "[DIRECTORY|URL|BUNDLE]", most: 1, run: releaseCall.verify,
		usage: "Check the signatures and apply every payload, as nodes would", example: "--root keys/root.json https://updates.example.com",
		flags: []ucli.Flag{
			&ucli.StringFlag{Name: "root", Usage: "trust the root in `FILE`", DefaultText: "the directory's own"},
			&ucli.StringFlag{Name: "source", Usage: "fail unless it has the releases of the repository at `DIRECTORY|URL`", DefaultText: "--repo, if it is a copy of that"},
			&ucli.StringFlag{Name: "valid-for", Usage: "fail if metadata expires within `DURATION`"},
			&ucli.BoolFlag{Name: "metadata-only", Usage: "do not read the payloads"},
		},
	}, {
		name: "download", operands: "DIRECTORY|URL [NAME]", least: 1, most: 2, noRepo: true, run: releaseCall.download,
		usage: "Download and verify the file of a release whose name ends in NAME, or list its files", example: "--root root.json oci://registry.example.com/corebox .iso",
		flags: []ucli.Flag{
			&ucli.StringFlag{Name: "root", Usage: "trust the root in `FILE`, which may be a publisher.json", DefaultText: "the directory's own"},
			&ucli.StringFlag{Name: "release", Usage: "take it from `VERSION`", DefaultText: "the newest that has reached every node of stable"},
			&ucli.StringFlag{Name: "platform", Usage: "take it from the release for `PLATFORM`", DefaultText: string(manifest.DefaultPlatform)},
			&ucli.StringFlag{Name: "output", Aliases: []string{"o"}, Usage: "write it to `FILE`, which must not exist", DefaultText: "its name"},
		},
	}, {
		name: "bundle", operands: "VERSION FILE", least: 2, most: 2, run: releaseCall.bundle,
		usage: "Write a release to one file, for 'updatectl apply FILE' on offline nodes", example: "1.2.0 corebox-1.2.0.bundle",
		flags: []ucli.Flag{
			&ucli.StringFlag{Name: "platform", Usage: "bundle the release for `PLATFORM`", DefaultText: string(manifest.DefaultPlatform)},
			keysFlag("refuse a copy that is older than what the keys in `DIRECTORY` last signed"),
		},
	}}
}

// releaseCommand is the publisher's half of updatectl. It runs off the node.
func releaseCommand(c *cli.Call) *ucli.Command {
	command := &ucli.Command{
		Name: "release", Usage: "Publish signed releases to a repository of static files",
		Description: "updatectl release init\nupdatectl release add --channel alpha build/slot\nupdatectl release promote 1.2.0 stable",
	}
	for _, v := range releaseVerbs() {
		command.Subcommands = append(command.Subcommands, v.command(c, command.Name))
	}
	return command
}

// command returns the verb as a subcommand of `updatectl GROUP`.
func (v releaseVerb) command(c *cli.Call, group string) *ucli.Command {
	var flags []ucli.Flag
	if !v.noRepo {
		flags = append(flags, &ucli.StringFlag{Name: "repo", Value: "repository", EnvVars: []string{"COREBOX_RELEASE_REPO"}, Usage: "the repository's `LOCATION`: a directory, s3://BUCKET/PREFIX or oci://HOST/NAME"})
	}
	if v.signs {
		flags = append(flags,
			keysFlag("`DIRECTORY` of private keys; may be repeated"),
			&ucli.StringSliceFlag{Name: "passphrase-file", Usage: "read the passphrase of all keys, or of one role's, from `[ROLE=]FILE`", DefaultText: "$" + releasePassphraseVariable + ", or ask"})
	}
	return &ucli.Command{
		Name: v.name, ArgsUsage: v.operands, Usage: v.usage, Flags: slices.Concat(v.flags, flags),
		Description: "updatectl " + group + " " + v.name + " " + v.example,
		Action:      func(ctx *ucli.Context) error { return v.call(c, ctx, group) },
	}
}

func (v releaseVerb) call(c *cli.Call, ctx *ucli.Context, group string) error {
	if ctx.NArg() < v.least || ctx.NArg() > v.most {
		none := "none; name the repository with --repo"
		if v.noRepo {
			none = "none; see its --help"
		}
		return cli.Usagef("cannot read the operands: '%s %s' takes %s", group, v.name, cmp.Or(v.operands, none))
	}
	if !v.noRepo && ctx.String("repo") == "" {
		return cli.Usagef("cannot use an empty --repo")
	}
	r := releaseCall{Call: c, flags: ctx, operands: ctx.Args().Slice()}
	r.repo = &release.Repository{Dir: ctx.String("repo"), Guarded: true, Log: func(line string) { _, _ = fmt.Fprintln(c.Err, line) }}
	// An unset shell variable must not turn into the default, which is often the wider choice.
	for _, name := range []string{"platform", "to", "request", "signer", "source", "disk", "files", "site", "release", "output"} {
		if ctx.IsSet(name) && ctx.String(name) == "" {
			return cli.Usagef("cannot use an empty --%s", name)
		}
	}
	if ctx.IsSet("platform") {
		platform, err := manifest.ParsePlatform(ctx.String("platform"))
		if err != nil {
			return cli.ExitWith(cli.ExitUsage, err)
		}
		r.repo.Platform = platform
	}
	if v.signs {
		dirs, err := keyDirs(ctx)
		if err != nil {
			return err
		}
		passphrases, err := newReleasePassphrases(c, ctx.StringSlice("passphrase-file"))
		if err != nil {
			return err
		}
		r.repo.Keys = &release.Keys{Dirs: dirs, Passphrase: passphrases.get, Stderr: c.Err}
	}
	if v.noRepo {
		return v.run(r)
	}
	return r.repo.At(ctx.Context, ctx.String("repo"), func() error { return v.run(r) })
}

func keysFlag(usage string) ucli.Flag {
	return &ucli.StringSliceFlag{Name: "keys", EnvVars: []string{"COREBOX_RELEASE_KEYS"}, Usage: usage, DefaultText: "~/.config/corebox/release-keys"}
}

// keyDirs returns the directories of keysFlag, or the default one.
func keyDirs(ctx *ucli.Context) ([]string, error) {
	dirs := slices.DeleteFunc(ctx.StringSlice("keys"), func(dir string) bool { return dir == "" })
	if len(dirs) > 0 {
		return dirs, nil
	}
	config, err := os.UserConfigDir()
	if err != nil {
		return nil, cli.Usagef("cannot find the key directory: %w; name it with --keys", err)
	}
	return []string{filepath.Join(config, "corebox", "release-keys")}, nil
}
