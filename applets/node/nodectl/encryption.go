//go:build !client

package nodectl

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	ucli "github.com/urfave/cli/v2"
	"golang.org/x/term"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/cluster/escrow"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/node/encryption"
	"github.com/corebox-os/corebox/pkg/node/provision"
	"github.com/corebox-os/corebox/pkg/update/bootdisk"
	"github.com/corebox-os/corebox/pkg/update/gate"
)

// encryptionCommands are verbs of `nodectl state`.
func (c configVerbs) encryptionCommands() []*ucli.Command {
	return []*ucli.Command{
		{
			Name: "encryption", Usage: "Show whether STATE is encrypted, and what unlocks it", Description: "sudo nodectl state encryption",
			Flags: []ucli.Flag{ctl.FormatFlag()}, Action: c.onNode(0, c.showEncryption),
		}, {
			Name: "recovery-key", Usage: "Print the recovery key of an encrypted STATE", Description: "sudo nodectl state recovery-key",
			Action: c.onNode(0, func(*ucli.Context, *provision.Node) error { return encryption.ShowRecoveryKey(c.printKey) }),
		}, {
			Name: "rotate-keys", Usage: "Replace the recovery key and the key that the TPM and the cluster hold, and print the new recovery key", Description: "sudo nodectl state rotate-keys",
			Action: c.onNode(0, c.rotateKeys),
		}, {
			Name: "reseal", Usage: "Seal the key to the TPM's present state; a locked node reads the recovery key, and reboots",
			Description: "sudo nodectl state reseal\nsudo nodectl state reseal --add-policy-key policy.pub",
			Flags: []ucli.Flag{
				&ucli.StringSliceFlag{Name: "add-policy-key", Usage: "also unlock for the releases that the public key in `FILE` signs"},
				&ucli.BoolFlag{Name: "force", Usage: "reseal even if Secure Boot is off now, or the release is no longer signed"},
			},
			Action: c.onNode(0, c.reseal),
		}, {
			Name: "expect-firmware-change", Usage: "Let the next boot with updated firmware, dbx or Secure Boot keys unlock an encrypted STATE",
			Description: "sudo nodectl state expect-firmware-change", Action: c.onNode(0, c.expectFirmwareChange),
		}, {
			Name: "unlock", Usage: "Read the recovery key, and open a locked STATE for 'state repair' or 'rescue mount'", Description: "sudo nodectl state unlock",
			Action: c.onNode(0, c.unlockState),
		},
		{Name: "sync", Hidden: true, Action: c.onNode(0, syncState)},  // for corebox-state-sync.service
		{Name: "appeal", Hidden: true, Action: c.onNode(0, c.appeal)}, // for corebox-unlock.service
	}
}

func (c configVerbs) rotateKeys(_ *ucli.Context, n *provision.Node) error {
	if err := encryption.RotateKeys(c.printKey); err != nil {
		return err
	}
	n.WarnOfDetachedDisk()
	return nil
}

// openStateCommand is for init.
func openStateCommand(c *cli.Call) *ucli.Command {
	return &ucli.Command{
		Name: "open-state", Hidden: true, Flags: []ucli.Flag{&ucli.StringFlag{Name: "root"}, &ucli.BoolFlag{Name: "locked"}},
		Action: func(ctx *ucli.Context) error {
			if ctx.Bool("locked") {
				return encryption.OfferAccess(ctx.Args().First())
			}
			isNew, err := encryption.Start(ctx.String("root"), ctx.Args().First())
			if err == nil && isNew {
				_, err = fmt.Fprintln(c.Out, "new")
			}
			return err
		},
	}
}

func (c configVerbs) printKey(key string) error {
	if _, err := fmt.Fprintln(c.Out, key); err != nil {
		return err
	}
	return c.Out.Flush()
}

func (c configVerbs) showEncryption(ctx *ucli.Context, _ *provision.Node) error {
	s, err := encryption.ReadStatus()
	if err != nil {
		return err
	}
	if ctx.String("output") == "json" {
		return json.NewEncoder(c.Out).Encode(s)
	}
	_, err = io.WriteString(c.Out, describeEncryption(s))
	return err
}

func describeEncryption(s encryption.Status) string {
	if !s.Encrypted {
		return "STATE is not encrypted\n"
	}
	lines := []string{"STATE is encrypted, and the TPM has unlocked it"}
	if s.Locked != "" {
		lines[0] = "STATE is encrypted and locked: " + s.Locked
	}
	switch {
	case !s.SecureBoot:
		lines = append(lines, "unlocked by   any system that this host boots while Secure Boot is off; only a disk outside the host is protected")
	case len(s.PolicyKeys) == 0:
		lines = append(lines, "unlocked by   any system that Secure Boot verifies with the same certificate; the release has no signed policy")
	default:
		lines = append(lines, "unlocked by   releases with a signed policy, while Secure Boot is on")
	}
	for _, key := range s.PolicyKeys {
		lines = append(lines, "policy key    "+key)
	}
	if s.Announced {
		lines = append(lines, "firmware      a change is expected, so any firmware keys unlock; 'sudo nodectl state reseal' ends that")
	}
	lines = append(lines, "recovery key  "+map[string]string{
		"unseen": "NOT SAVED: run 'sudo nodectl state recovery-key'", "shown": "generated, and has been shown", "given": "the key_file of the config",
	}[s.RecoveryKey])
	if s.Fingerprint != "" {
		lines = append(lines, "fingerprint   "+s.Fingerprint)
	}
	return strings.Join(lines, "\n") + "\n"
}

// readRecoveryKey asks on a terminal, or else reads all of standard input. A STATE that the TPM
// has unlocked needs no key.
func (c configVerbs) readRecoveryKey() ([]byte, error) {
	const maxKey = 8 << 20 // as in a config
	if !encryption.Encrypted() || encryption.Unsealed() {
		return nil, nil
	}
	var key []byte
	var err error
	if input := int(os.Stdin.Fd()); term.IsTerminal(input) {
		_, _ = fmt.Fprint(c.Err, "Recovery key: ")
		key, err = term.ReadPassword(input)
		_, _ = fmt.Fprintln(c.Err)
	} else {
		key, err = io.ReadAll(io.LimitReader(os.Stdin, maxKey))
	}
	if err == nil && len(key) == 0 {
		err = errors.New("cannot unlock STATE: expected the recovery key on standard input")
	}
	return key, err
}

func (c configVerbs) reseal(ctx *ucli.Context, _ *provision.Node) (err error) {
	o := encryption.ResealOptions{Force: ctx.Bool("force")}
	for _, name := range ctx.StringSlice("add-policy-key") {
		key, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		o.PolicyKeys = append(o.PolicyKeys, key)
	}
	o.RecoveryKey, err = c.readRecoveryKey()
	if err != nil {
		return err
	}
	if err := encryption.Reseal(o); err != nil {
		return err
	}
	if encryption.Unsealed() {
		_, err = fmt.Fprintln(c.Out, "the key is sealed to the TPM's present state")
		return err
	}
	_, _ = fmt.Fprintln(c.Out, "the key is sealed to the TPM's present state; rebooting")
	_ = c.Out.Flush() // the reboot matters more
	return gate.Reboot(ctx.Context)
}

func (c configVerbs) unlockState(*ucli.Context, *provision.Node) error {
	key, err := c.readRecoveryKey()
	if err != nil {
		return err
	}
	if err := encryption.Unlock(key); err != nil {
		return err
	}
	_, err = fmt.Fprintln(c.Out, "STATE is open until the next boot")
	return err
}

func (c configVerbs) expectFirmwareChange(*ucli.Context, *provision.Node) error {
	if err := encryption.ExpectFirmwareChange(); err != nil {
		return err
	}
	_, err := fmt.Fprintln(c.Out, "the next boot with other firmware or keys unlocks STATE; make the change and reboot within 24 hours")
	return err
}

func checkNextBoot(context.Context) error {
	d, err := bootdisk.Open()
	if err == nil {
		defer func() { _ = d.Close() }()
		err = d.CheckNextBoot()
	}
	if errors.Is(err, esp.ErrNoLoader) {
		return nil
	}
	return err
}

func syncState(_ *ucli.Context, n *provision.Node) error {
	cluster, err := escrow.Contact(local.FindRoot())
	if err != nil {
		return err
	}
	return n.SyncEncryption(cluster)
}

// appeal asks the cluster of a locked node for its key, and reboots once it has it.
func (c configVerbs) appeal(ctx *ucli.Context, _ *provision.Node) error {
	a, err := encryption.ReadAppeal()
	if err != nil {
		c.Warn(fmt.Errorf("cannot ask a cluster to unlock STATE: %w", err))
		return nil // trying again would not help
	}
	if a.Node == "" {
		return nil
	}
	granted, err := escrow.Appeal(ctx.Context, a.Cluster, a.Ticket, a.Policy, func(reason error) {
		_, _ = fmt.Fprintf(c.Err, "STATE is locked: %v\n", reason)
	})
	if err != nil {
		return err
	}
	if err := encryption.Accept(granted); err != nil {
		return err
	}
	_, _ = fmt.Fprintln(c.Err, "the cluster has sealed the key of STATE again; rebooting")
	return gate.Reboot(ctx.Context)
}
