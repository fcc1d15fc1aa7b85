package config

import (
	"slices"
	"strings"

	"github.com/coreos/ignition/v2/config/v3_5/types"

	"github.com/corebox-os/corebox/pkg/node/config/document"
)

// Encryption asks for an encrypted STATE, whose key is sealed to the TPM.
type Encryption struct {
	At      document.Position
	Discard bool
	// RecoveryKey replaces the generated one, if it is set.
	RecoveryKey []byte
}

// rootVolume is the name that Butane gives to the encrypted root. STATE stands for that partition.
const rootVolume = "root"

func isSet(b *bool) bool { return b != nil && *b }

// bootDeviceLUKS rewrites Butane's boot_device.luks as the entry of storage.luks that it stands for.
func (l *loader) bootDeviceLUKS(root, luks *node) {
	if !asksForSomething(luks) || !l.Expect(luks, document.Map) {
		return
	}
	tpm2, discard, threshold := luks.Take("tpm2"), luks.Take("discard"), luks.Take("threshold")
	l.refuse(luks.Take("tang"), tangHint)
	l.refuse(luks.Take("cex"), "IBM's Crypto Express cards")
	l.refuse(luks.Take("device"), "only the partition STATE of the boot disk is encrypted")
	l.onlyKeys(luks, "tpm2", "discard", "threshold", "tang", "cex", "device")
	if !l.Bool(tpm2) {
		if l.Bool(discard) || threshold != nil {
			l.Errorf(luks.At, "nothing would unlock STATE; add 'tpm2: true'")
		}
		return
	}
	entry := findOrAdd(root, "storage.luks", "name", luks.NewScalar(rootVolume))
	if entry.Get("device") == nil {
		entry.Set("device", luks.NewScalar("/dev/disk/by-partlabel/root"))
	}
	clevis := entry.Get("clevis")
	if clevis == nil {
		clevis = luks.NewMap()
	}
	entry.Set("clevis", clevis.Set("tpm2", tpm2).Set("threshold", threshold)).Set("discard", discard)
}

const tangHint = "Tang servers; use 'tpm2: true', and the node's cluster as the second key"

// encryptState turns the volume "root" into c.Encryption. It runs after the key files are read.
func (l *loader) encryptState(c *Config) {
	for i, v := range c.Storage.Luks {
		at := c.At("storage.luks.%d.clevis", i)
		switch {
		case len(v.Clevis.Tang) > 0:
			l.Errorf(at, "not supported: %s", tangHint)
		case v.Clevis.Custom != types.ClevisCustom{}:
			l.Errorf(at, "not supported: custom pins of Clevis; use 'tpm2: true'")
		case v.Clevis.Threshold != nil && *v.Clevis.Threshold > 1:
			l.Errorf(at, "the threshold cannot be above 1: the TPM is the only pin")
		}
	}
	if i := slices.IndexFunc(c.Storage.Luks, func(v types.Luks) bool { return v.Name == rootVolume }); i >= 0 {
		l.takeRootVolume(c, i)
	}
	i := slices.IndexFunc(c.Storage.Luks, func(v types.Luks) bool { return isSet(v.Clevis.Tpm2) })
	if i >= 0 && c.Encryption == nil {
		c.Encryption = &Encryption{At: c.At("storage.luks.%d.clevis", i)}
		l.Warnf(c.Encryption.At, "STATE stores this volume's key, and so is encrypted too; boot_device.luks says so explicitly")
	}
}

func (l *loader) takeRootVolume(c *Config, i int) {
	v := c.Storage.Luks[i]
	at := func(key string) document.Position { return c.At("storage.luks.%d.%s", i, key) }
	isState := func(device string) bool {
		return v.Device != nil && strings.EqualFold(*v.Device, device)
	}
	names := []string{"/dev/disk/by-partlabel/root", "/dev/disk/by-label/root", "/dev/disk/by-partlabel/STATE"}
	if c.Mirror != nil {
		names = append(names, arrayDir+rootArray)
	}
	switch {
	case !slices.ContainsFunc(names, isState):
		l.Errorf(at("device"), "the volume root stands for the partition STATE; use /dev/disk/by-partlabel/root, or another name")
	case !isSet(v.Clevis.Tpm2):
		l.Errorf(at("clevis"), "nothing would unlock STATE; add 'tpm2: true' to clevis")
	case v.UUID != nil || len(v.Options)+len(v.OpenOptions) > 0 || v.Cex.IsPresent():
		l.Errorf(at("name"), "not supported for STATE: uuid, options, open_options and cex")
	case v.Label != nil && *v.Label != "luks-root": // Butane's
		l.Warnf(at("label"), "the partition STATE keeps its own labels")
	}
	c.Encryption = &Encryption{At: at("clevis"), Discard: isSet(v.Discard), RecoveryKey: c.VolumeKeys[rootVolume]}
	c.Storage.Luks = slices.Delete(c.Storage.Luks, i, i+1)
	c.forget("storage.luks", i)

	f := slices.IndexFunc(c.Storage.Filesystems, func(f types.Filesystem) bool {
		return f.Device == "/dev/mapper/"+rootVolume || f.Device == "/dev/disk/by-id/dm-name-"+rootVolume
	})
	if f < 0 {
		return
	}
	switch filesystem := c.Storage.Filesystems[f]; {
	case filesystem.Path != nil:
		l.Errorf(c.At("storage.filesystems.%d.path", f), "the volume root is STATE, which is mounted at /var; remove the path")
	case !likeState(filesystem):
		l.Warnf(c.At("storage.filesystems.%d.format", f), "the partition STATE serves as root, and is ext4 with fixed options")
	}
	c.Storage.Filesystems = slices.Delete(c.Storage.Filesystems, f, f+1)
	c.forget("storage.filesystems", f)
}
