package updatectl

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/disk/secureboot"
	"github.com/corebox-os/corebox/pkg/update/manifest"
	"github.com/corebox-os/corebox/pkg/update/release"
)

// bootRole names the Secure Boot keys where passphrases go by role.
const bootRole = "boot"

// secureBootCommand has the owner's verbs, which run anywhere, and then those for a node.
func secureBootCommand(c *cli.Call) *ucli.Command {
	keys := &ucli.StringFlag{
		Name: "boot-keys", EnvVars: []string{"COREBOX_BOOT_KEYS"}, Usage: "`DIRECTORY` of the Secure Boot keys", DefaultText: "~/.config/corebox/boot-keys",
	}
	create := []ucli.Flag{
		keys,
		&ucli.GenericFlag{Name: "vendor-ca", Value: new(words), Usage: "also trust the certificates or the EFI signature list in `FILE`, for option ROMs; may be repeated"},
		&ucli.GenericFlag{Name: "signer", Value: new(words), Usage: "leave the key PK, KEK, db or policy with a line of sh, as `KEY=COMMAND`; may be repeated"},
		&ucli.StringFlag{Name: "passphrase-file", Usage: "read the passphrase from `FILE`", DefaultText: "$" + releasePassphraseVariable + ", or ask"},
		&ucli.BoolFlag{Name: "no-passphrase", Usage: "store new private keys unencrypted"},
	}
	command := &ucli.Command{
		Name: "secure-boot", Usage: "Sign releases with your own Secure Boot keys, and enroll them",
		Description: "updatectl secure-boot keygen\nupdatectl secure-boot sign --channel stable --disk signed.raw build/slot\nupdatectl secure-boot status",
	}
	for _, v := range []releaseVerb{{
		name: "keygen", noRepo: true, run: releaseCall.createBootKeys, flags: create,
		usage: "Create PK, KEK, db and the TPM policy key", example: "--vendor-ca vendors.esl",
	}, {
		name: "sign", operands: "SLOT-DIRECTORY|REPOSITORY|URL|BUNDLE [VERSION]", least: 1, most: 2, signs: true, run: releaseCall.signRelease,
		usage:   "Sign a release, and publish it with deltas in your repository",
		example: "--channel stable --disk signed.raw build/slot",
		flags: slices.Concat([]ucli.Flag{
			keys,
			&ucli.StringFlag{Name: "root", Usage: "verify the source with the TUF root in `FILE`", DefaultText: "the directory's own"},
			&ucli.StringFlag{Name: "platform", Usage: "take the source's release for `PLATFORM`", DefaultText: string(manifest.DefaultPlatform)},
			&ucli.StringFlag{Name: "disk", Usage: "also write a raw disk image with the keys for enrollment to `FILE`"},
			&ucli.BoolFlag{Name: "no-publish", Usage: "only write the disk image"},
			&ucli.GenericFlag{Name: "kernel-argument", Value: new(words), Usage: "add `ARGUMENT` to the signed command line; may be repeated"},
			&ucli.GenericFlag{Name: "remove-kernel-argument", Value: new(words), Usage: "remove `ARGUMENT` from it; may be repeated"},
		}, addFlags()),
	}, {
		name: "rotate", operands: "NEW-DIRECTORY", least: 1, most: 1, noRepo: true, run: releaseCall.rotateBootKeys, flags: create,
		usage: "Copy the keys to a new directory, with a new db key", example: "boot-keys-2027",
	}, {
		name: "status", noRepo: true, run: releaseCall.secureBootStatus,
		usage: "Show this node's keys, and whether the firmware accepts what it boots", example: "-o json",
		flags: []ucli.Flag{&ucli.StringFlag{Name: "output", Aliases: []string{"o"}, Value: "text", Usage: "`FORMAT`: text or json"}},
	}, {
		name: "enroll", operands: "FILE.auth...", least: 1, most: 3, noRepo: true, run: releaseCall.enroll,
		usage: "Write keys to this node's firmware, if the node can boot with them", example: "db.auth KEK.auth PK.auth",
		flags: []ucli.Flag{
			&ucli.BoolFlag{Name: "no-vendor-ca", Usage: "turn Secure Boot on although db trusts no option ROM"},
			&ucli.BoolFlag{Name: "lock-state", Usage: "go on even if an encrypted STATE cannot be sealed to the new keys, and will need its recovery key"},
		},
	}} {
		command.Subcommands = append(command.Subcommands, v.command(c, command.Name))
	}
	return command
}

// words is a repeated option whose values may have commas.
type words []string

func (w *words) Set(value string) error {
	*w = append(*w, value)
	return nil
}

func (w *words) String() string { return strings.Join(*w, " ") }

func (r releaseCall) words(name string) []string { return *r.flags.Generic(name).(*words) }

func (r releaseCall) bootKeyDir() (string, error) {
	if r.flags.IsSet("boot-keys") {
		if r.flags.String("boot-keys") == "" {
			return "", cli.Usagef("cannot use an empty --boot-keys")
		}
		return r.flags.String("boot-keys"), nil
	}
	config, err := os.UserConfigDir()
	if err != nil {
		return "", cli.Usagef("cannot find the key directory: %w; name it with --boot-keys", err)
	}
	return filepath.Join(config, "corebox", "boot-keys"), nil
}

func (r releaseCall) bootAccess(ask func(release.Prompt) ([]byte, error)) secureboot.Access {
	return secureboot.Access{Stderr: r.Err, Passphrase: func(file string, isNew, retry bool) ([]byte, error) {
		return ask(release.Prompt{Role: bootRole, File: file, New: isNew, Retry: retry})
	}}
}

// keyOptions reads the options of keygen and rotate. existing unlocks the keys that there are.
func (r releaseCall) keyOptions(names ...string) (o secureboot.KeyOptions, existing secureboot.Access, err error) {
	var files []string
	if r.flags.IsSet("passphrase-file") {
		files = append(files, r.flags.String("passphrase-file"))
	}
	passphrases, err := newReleasePassphrases(r.Call, files)
	if err != nil {
		return o, existing, err
	}
	existing = r.bootAccess(passphrases.get)
	o = secureboot.KeyOptions{Access: existing, Signers: map[string]string{}, VendorCAs: r.words("vendor-ca")}
	if r.flags.Bool("no-passphrase") {
		o.Passphrase = nil
	}
	for _, option := range r.words("signer") {
		name, command, _ := strings.Cut(option, "=")
		// The option is not shown, because it may hold a PIN.
		if !slices.Contains(names, name) || command == "" || o.Signers[name] != "" {
			return o, existing, cli.Usagef("cannot read --signer: write KEY=COMMAND, once for each of %s", strings.Join(names, ", "))
		}
		o.Signers[name] = command
	}
	return o, existing, nil
}

func (r releaseCall) createBootKeys() error {
	if r.flags.Bool("no-passphrase") && r.flags.IsSet("passphrase-file") {
		return cli.Usagef("cannot combine --no-passphrase and --passphrase-file")
	}
	dir, err := r.bootKeyDir()
	if err != nil {
		return err
	}
	o, _, err := r.keyOptions(secureboot.KeyNames()...)
	if err != nil {
		return err
	}
	keys, err := secureboot.Generate(dir, o)
	if err != nil {
		return err
	}
	r.printf("created keys in %s, which sign as %q; back them up, and move PK.key and KEK.key offline\n", dir, keys.Name())
	if len(o.VendorCAs) == 0 {
		r.printf("db trusts no vendor, which suits VMs; hardware with option ROMs needs --vendor-ca\n")
	}
	return nil
}

func (r releaseCall) rotateBootKeys() error {
	dir, err := r.bootKeyDir()
	if err != nil {
		return err
	}
	o, existing, err := r.keyOptions(string(secureboot.DB))
	if err != nil {
		return err
	}
	previous, err := secureboot.Open(dir, existing)
	if err != nil {
		return err
	}
	keys, err := previous.Rotate(r.operands[0], o)
	if err != nil {
		return err
	}
	r.printf("created keys in %s, which sign as %q; next:\n", r.operands[0], keys.Name())
	r.printf("1. on every node: updatectl secure-boot enroll %s\n", secureboot.TransitionFile)
	r.printf("2. sign releases with the new keys, until they fill both slots of every node\n")
	r.printf("3. on every node: updatectl secure-boot enroll db.auth\n")
	return nil
}
