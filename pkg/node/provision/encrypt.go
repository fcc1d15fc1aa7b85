//go:build !client

package provision

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/vincent-petithory/dataurl"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/boot/etc"
	"github.com/corebox-os/corebox/pkg/disk/sealed/handover"
	"github.com/corebox-os/corebox/pkg/login/authorized"
	"github.com/corebox-os/corebox/pkg/node/config"
	"github.com/corebox-os/corebox/pkg/node/config/document"
	"github.com/corebox-os/corebox/pkg/node/encryption"
	"github.com/corebox-os/corebox/pkg/node/source"
)

const (
	// pinFile has the digest of the only config that an encrypted STATE takes from a config source.
	pinFile = "/var/lib/corebox/encryption/config.sha256"
	// usedFile says that a first boot has failed and gone on, so that STATE may hold somebody's data.
	usedFile = stateDir + "/used-unprovisioned"
)

// An encrypter is encryption.Host.
type encrypter interface {
	Request(discard bool) error
	Use() error
	SetRecoveryKey(key []byte) error
	ReadAccess() (encryption.Access, error)
	Sync(encryption.Access) error
	Destroy() error
}

var errUnsigned = errors.New("STATE is encrypted, and takes no other config than that of the boot that encrypted it; " +
	"log in and run 'sudo nodectl config apply', or 'sudo nodectl reset'")

// findTrusted is find, but an unlocked STATE gets only the config that it was made for. Config
// sources are unsigned, and whoever has the host can replace them.
func (b *boot) findTrusted(find func() (source.Data, error)) (source.Data, error) {
	if !b.exists(handover.UnlockedFile) {
		return find()
	}
	if b.exists(handover.NewFile) {
		data, err := find()
		isEmpty := len(data.Keys) == 0 && len(bytes.TrimSpace(slices.Concat(data.Config, data.Vendor))) == 0
		foundNothing := err != nil || isEmpty
		if foundNothing && !b.reachable() {
			return data, err // nobody can store anything, so the next boot begins again
		}
		if failure := b.pin(data); failure != nil {
			return data, fmt.Errorf("cannot take the encrypted STATE into use: %w", failure)
		}
		return data, err
	}
	pinned, err := os.ReadFile(b.path(pinFile))
	if err != nil {
		return source.Data{}, errUnsigned
	}
	data, err := find()
	if err == nil && string(pinned) != digestOf(data) {
		return source.Data{}, errUnsigned
	}
	return data, err
}

func digestOf(data source.Data) string {
	return fmt.Sprintf("%x\n", sha256.Sum256(fmt.Appendf(nil, "%q %q %q", data.Config, data.Vendor, data.Keys)))
}

// pin records what this boot was given, BEFORE the volume is kept for the next one.
func (b *boot) pin(data source.Data) error {
	if err := os.MkdirAll(b.path(path.Dir(pinFile)), 0o700); err != nil {
		return err
	}
	if b.exists(handover.SystemCredentials) {
		if err := etc.Copy(b.path(path.Join("/var", handover.SavedCredentials)), b.path(handover.SystemCredentials)); err != nil {
			return err
		}
	}
	if err := atomicfile.Write(b.path(pinFile), []byte(digestOf(data)), 0o600); err != nil {
		return err
	}
	if err := atomicfile.SyncAll(b.path("/var")); err != nil {
		return err
	}
	return b.encrypter.Use()
}

// encryptState is the part of prepareState for boot_device.luks.
func (b *boot) encryptState(c *config.Config, data source.Data) error {
	switch {
	case c.Encryption == nil:
		return nil
	case !b.exists(handover.UnlockedFile):
	case c.Encryption.RecoveryKey != nil:
		return b.encrypter.SetRecoveryKey(c.Encryption.RecoveryKey)
	default:
		return nil
	}
	err := b.mayEncrypt(c, data)
	if err == nil {
		err = b.encrypter.Request(c.Encryption.Discard)
	}
	if err != nil {
		b.report.Errorf(c.Encryption.At, "cannot encrypt STATE: %v", err)
		return ErrRefused
	}
	b.rebooting = true
	b.logf("rebooting to encrypt STATE")
	return nil
}

func (b *boot) mayEncrypt(c *config.Config, data source.Data) error {
	failure, _ := os.ReadFile(b.path(handover.FailedFile)) // absent unless init has tried
	hasAdmin := adminKeys(c) != "" || len(data.Keys) > 0 || b.reachable()
	switch {
	case b.encrypter == nil || !b.exists(stateDevice):
		return errors.New("this host has no STATE partition")
	case len(failure) > 0:
		return errors.New(strings.TrimSpace(string(failure)))
	case !hasAdmin:
		return errors.New("no administrator has an SSH key, so nobody could enter the recovery key; give one to core")
	case b.used:
		return errors.New("that erases it, and an earlier boot has let somebody log in to it; copy what you need, and run 'sudo nodectl reset'")
	}
	return nil
}

// stateDevice is init's symlink to the device of STATE.
const stateDevice = "/run/corebox/state-device"

// noteUse records that a first boot goes on without its config, if anybody can log in to it.
func (b *boot) noteUse(data source.Data) {
	if len(b.admitted) == 0 && len(data.Keys) == 0 && !b.reachable() {
		return
	}
	b.warn(atomicfile.Write(b.path(usedFile), nil, 0o600))
}

// checkEncryption refuses to apply a config that would take a plain STATE for an encrypted one.
func (n *Node) checkEncryption(c *config.Config, report *document.Report) {
	if c.Encryption != nil && !n.exists(handover.PartitionLink) {
		report.Errorf(c.Encryption.At, "STATE is not encrypted, and only a first boot encrypts it; give this config to the node's config source, and run 'sudo nodectl reset'")
	}
}

func adminKeys(c *config.Config) string {
	var keys strings.Builder
	for _, login := range c.Logins() {
		for _, key := range login.User.SSHAuthorizedKeys {
			if login.Admin {
				keys.WriteString(string(key) + "\n")
			}
		}
	}
	return keys.String()
}

// SyncEncryption stores in the header of an unlocked STATE what a locked boot needs to be reachable.
func (n *Node) SyncEncryption(cluster encryption.Cluster) error {
	_, err := n.syncEncryption(cluster)
	return err
}

func (n *Node) syncEncryption(cluster encryption.Cluster) (encryption.Access, error) {
	access, err := n.encrypter.ReadAccess()
	if err != nil {
		return access, err
	}
	if access.Keys == "" { // root, or a user with a rule in sudoers
		access.Keys = adminKeys(n.appliedConfig())
	}
	access.Cluster = cluster
	return access, n.encrypter.Sync(access)
}

func (n *Node) appliedConfig() *config.Config {
	text, _ := n.Document() // without one, the config is empty
	return loadOffline(text)
}

// finishEncryption removes the config's secrets from the ESP, once the encrypted STATE has the
// config. A power cut repeats it, because the first boot is not complete.
func (b *boot) finishEncryption() error {
	if !b.exists(handover.UnlockedFile) || b.exists(stateLost) {
		return nil
	}
	access, err := b.syncEncryption(encryption.Cluster{})
	if err != nil {
		return err
	}
	wanted := b.appliedConfig().Encryption
	if err := b.replaceSeed(seedFor(access, wanted != nil && wanted.Discard)); err != nil {
		return fmt.Errorf("cannot remove the config from the ESP: %w", err)
	}
	if wanted == nil || wanted.RecoveryKey == nil {
		b.logf("STATE is encrypted: save its recovery key, which 'sudo nodectl state recovery-key' prints")
	}
	return nil
}

// seedFor returns a config without secrets, with which a node that is reset comes back encrypted
// and within the reach of its administrators.
func seedFor(access encryption.Access, discard bool) []byte {
	type object = map[string]any // Ignition's own types would write every empty section
	files := []object{}
	for name, text := range access.Network {
		files = append(files, object{"path": "/etc/systemd/network/" + name, "mode": 0o644, "contents": object{"source": dataurl.EncodeBytes([]byte(text))}})
	}
	keys := source.Lines(access.Keys)
	slices.Sort(keys)
	keys = slices.DeleteFunc(slices.Compact(keys), func(key string) bool { return authorized.Check(key) != nil })
	text, _ := json.Marshal(object{ // maps of strings always encode
		"ignition": object{"version": "3.4.0"},
		"passwd":   object{"users": []object{{"name": config.DefaultUser, "sshAuthorizedKeys": keys}}},
		"storage": object{"files": files, "luks": []object{
			{"name": "root", "device": "/dev/disk/by-partlabel/root", "discard": discard, "clevis": object{"tpm2": true}},
		}},
	})
	return text
}
