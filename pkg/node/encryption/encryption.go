// Package encryption manages the encrypted STATE of the running node: it connects the format in
// package sealed to the partition, the TPM and the device mapper. init calls Start through
// nodectl; provisioning and `nodectl state` call the rest. All of it needs root.
package encryption

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/disk"
	"github.com/corebox-os/corebox/pkg/disk/dm"
	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/disk/sealed"
	"github.com/corebox-os/corebox/pkg/disk/sealed/handover"
	"github.com/corebox-os/corebox/pkg/disk/secureboot"
	"github.com/corebox-os/corebox/pkg/disk/tpm"
)

// Tests replace what needs the kernel's devices, or init.
var (
	openTPM   = tpm.Open
	openDisk  = disk.Open
	openCrypt = dm.OpenCrypt
	cryptKey  = dm.CryptKey
	parentID  = os.Getppid
)

var errPlain = errors.New("STATE is not encrypted; boot_device.luks in the config of a first boot encrypts it")

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// Encrypted reports whether this node's STATE is.
func Encrypted() bool { return exists(handover.PartitionLink) }

// Unsealed reports whether the TPM has opened STATE in this boot. Nothing unsigned may then admit a login.
func Unsealed() bool { return exists(handover.UnlockedFile) }

// withPartition keeps other callers from changing the header meanwhile.
func withPartition(link string, use func(*disk.Disk) error) error {
	lock, err := os.OpenFile("/run/corebox/state-header.lock", os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	defer func() { _ = lock.Close() }()
	if err := unix.Flock(int(lock.Fd()), unix.LOCK_EX); err != nil {
		return fmt.Errorf("cannot lock the header of STATE: %w", err)
	}
	d, err := openDisk(link, os.O_RDWR)
	if err != nil {
		return fmt.Errorf("cannot open STATE: %w", err)
	}
	defer func() { _ = d.Close() }() // every write is synced
	return use(d)
}

// withVolume gives use the volume, with its key if it is open.
func withVolume(use func(*sealed.Volume) error) error {
	if !Encrypted() {
		return errPlain
	}
	return withPartition(handover.PartitionLink, func(d *disk.Disk) error {
		v, err := sealed.Open(d, d.Size)
		if err != nil {
			return fmt.Errorf("cannot read the header of STATE: %w", err)
		}
		if !isOpen() {
			return use(v)
		}
		key, err := cryptKey(handover.Name)
		if err != nil {
			return err
		}
		if err := v.UseKey(key); err != nil {
			return err
		}
		return use(v)
	})
}

// isOpen reports whether STATE is unlocked, by the TPM or by Unlock.
func isOpen() bool { return exists(handover.Device) }

// describeBoot reads what the stub has left in two files, which an unsigned image lacks.
func describeBoot(keyFile, signaturesFile string) (tpm.Boot, error) {
	var b tpm.Boot
	for path, content := range map[string]*[]byte{keyFile: &b.PolicyKey, signaturesFile: &b.Signatures} {
		data, err := os.ReadFile(path)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return b, err
		}
		*content = data
	}
	var err error
	b.SecureBoot, err = secureboot.Enforcing(os.DirFS(esp.Vars))
	return b, err
}

// currentPolicy is the policy of this boot.
func currentPolicy() (tpm.Policy, error) {
	b, err := describeBoot(handover.PolicyKeyFile, "")
	if err != nil {
		return tpm.Policy{}, err
	}
	t, err := openTPM()
	if err != nil {
		return tpm.Policy{}, err
	}
	defer func() { _ = t.Close() }()
	return t.Policy(b)
}
