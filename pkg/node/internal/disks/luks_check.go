package disks

import (
	"slices"
	"strings"
	"unicode"

	"github.com/coreos/ignition/v2/config/v3_5/types"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/disk/sealed/handover"
	"github.com/corebox-os/corebox/pkg/node/config"
	"github.com/corebox-os/corebox/pkg/node/config/document"
)

// maxVolumeName leaves space for the prefix of the device mapper's UUID.
const maxVolumeName = 64

// mappedNames returns the links to an open volume that 64-dm-crypt.rules makes.
func mappedNames(name string) []string {
	return []string{"/dev/mapper/" + name, "/dev/disk/by-id/dm-name-" + name}
}

// luksEntry returns the entry of storage.luks that provides a device.
func luksEntry(s types.Storage, device string) (types.Luks, bool) {
	return lists.Find(s.Luks, func(l types.Luks) bool { return slices.Contains(mappedNames(l.Name), device) })
}

// HasKeyFile is false if the node generates the key of a volume.
func HasKeyFile(l types.Luks) bool { return value(l.KeyFile.Source) != "" }

// checkLUKS checks the entry of storage.luks at an index.
func checkLUKS(at locator, s types.Storage, index int, report *document.Report) {
	l := s.Luks[index]
	switch {
	case l.Name == "root" || l.Name == handover.Name:
		report.Errorf(at("name"), "/dev/mapper/%s is the system's", l.Name)
	case l.Name == "control" || !validName(l.Name, maxVolumeName):
		report.Errorf(at("name"), "expected up to %d letters, digits, '_', '.' and '-' that begin with a letter or a digit, other than control", maxVolumeName)
	}
	if namesState(value(l.Device)) {
		report.Errorf(at("device"), "this is the partition STATE; to encrypt it, name the volume root, and give it 'clevis: {tpm2: true}'")
	} else {
		checkDevice(at("device"), value(l.Device), report)
	}
	if _, nested := luksEntry(s, value(l.Device)); nested {
		report.Errorf(at("device"), "not supported: an encrypted volume inside another")
	}
	if strings.ContainsFunc(value(l.Label), unicode.IsControl) {
		report.Errorf(at("label"), "must not have control characters")
	}
	if uuid := value(l.UUID); uuid != "" {
		_, err := gpt.ParseGUID(uuid)
		taken := slices.ContainsFunc(s.Luks[:index], func(other types.Luks) bool { return strings.EqualFold(value(other.UUID), uuid) })
		if err != nil || taken {
			report.Errorf(at("uuid"), "expected a UUID that no other volume has")
		}
	}
	checkLUKSFeatures(at, l, report)
}

func checkLUKSFeatures(at locator, l types.Luks, report *document.Report) {
	if l.Cex.IsPresent() {
		report.Errorf(at("cex"), "not supported: IBM's Crypto Express cards")
	}
	if len(l.Options) > 0 {
		report.Errorf(at("options"), "not supported: the image has no cryptsetup to pass them to; format the volume beforehand, and give its key file")
	}
	if len(l.OpenOptions) > 0 {
		report.Errorf(at("openOptions"), "not supported: the image has no cryptsetup to pass them to; discard has a key of its own")
	}
}

// checkNotOnLUKS refuses what cannot be put on an encrypted volume.
func checkNotOnLUKS(c *config.Config, report *document.Report) {
	s := c.Storage
	isEncrypted := func(device types.Device) bool {
		_, found := luksEntry(s, string(device))
		return found
	}
	for i, d := range s.Disks {
		if isEncrypted(types.Device(d.Device)) {
			report.Errorf(entry(c, "disks", i)("device"), "not supported: partitions in an encrypted volume; encrypt each partition")
		}
	}
	for i, a := range s.Raid {
		if slices.ContainsFunc(a.Devices, isEncrypted) {
			report.Errorf(entry(c, "raid", i)("devices"), "not supported: an array of encrypted volumes; encrypt the array")
		}
	}
}
