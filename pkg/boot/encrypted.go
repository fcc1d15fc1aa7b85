package boot

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/boot/etc"
	"github.com/corebox-os/corebox/pkg/disk/dm"
	"github.com/corebox-os/corebox/pkg/disk/ext4"
	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/disk/sealed/handover"
)

// A crypt is what a boot knows about the encryption of STATE (docs/adr/0061-encrypted-state.md).
// An encrypted STATE is either unsealed, and then nothing unsigned admits anybody, or it is
// locked, and stays so because of the latch.
type crypt struct {
	encrypted bool
	unsealed  bool
	newVolume bool // this boot has made it
	latched   bool
}

// Tests replace closeVolume, which needs the device mapper.
var closeVolume = dm.Remove

const unlockHint = "to unlock it, run 'sudo nodectl state reseal' with the recovery key"

// openEncrypted mounts STATE if it is encrypted, or is to be. Otherwise it returns false.
func (b *boot) openEncrypted(p gpt.Partition, partition string) (encrypted bool, err error) {
	err = b.unseal(p, partition)
	// BEFORE the kernel or e2fsck reads a file system that anybody may have made.
	if err := b.latch(); err != nil {
		return true, err
	}
	if !b.encrypted {
		return false, nil
	}
	for link, target := range map[string]string{stateLink: handover.Device, handover.PartitionLink: partition} {
		if err := os.Symlink(target, link); err != nil {
			return true, fmt.Errorf("cannot record the device of STATE: %w", err)
		}
	}
	if key, absent := os.ReadFile(handover.ImagePolicyKey); absent == nil {
		b.leave(handover.PolicyKeyFile, string(key))
	}
	if err != nil {
		b.leave(handover.LockedFile, err.Error()+"\n")
		b.want("corebox-unlock.service")
		return true, fmt.Errorf("STATE is encrypted and locked: %w; %s", err, unlockHint)
	}
	if err := os.WriteFile(handover.UnlockedFile, nil, 0o644); err != nil {
		return true, err
	}
	return true, b.mountUnsealed()
}

// unseal returns why an encrypted STATE stays locked.
func (b *boot) unseal(p gpt.Partition, partition string) error {
	contents := contentsOf(partition)
	b.encrypted = contents.Encrypted
	// Anybody can choose the rescue boot, and so it never has the key.
	if b.options.Rescue && b.encrypted {
		_, err := runHelper("open-state", "--locked", partition)
		return errors.Join(errors.New("the rescue entry never unlocks it"), err)
	}
	if b.options.Rescue || contents == (handover.Contents{}) {
		return nil
	}
	if _, err := b.growPartition(p); err != nil {
		b.say(problem, "cannot grow STATE: %v", err)
	}
	began := time.Now()
	outcome, err := runHelper("open-state", partition)
	b.say(note, "unlocking STATE took %v", time.Since(began).Round(time.Millisecond))
	b.encrypted = contentsOf(partition).Encrypted
	switch {
	case err == nil:
		b.unsealed, b.newVolume = true, outcome == "new"
	case !b.encrypted:
		b.say(problem, "cannot encrypt STATE: %v", err)
		b.leave(handover.FailedFile, err.Error()+"\n")
	}
	return err
}

func contentsOf(partition string) handover.Contents {
	f, err := os.Open(partition)
	if err != nil {
		return handover.Contents{} // openState reports it
	}
	defer func() { _ = f.Close() }()
	contents, _ := handover.Examine(f) // the same
	return contents
}

// runHelper runs a verb of nodectl from the full binary of the verified root.
func runHelper(verb string, args ...string) (string, error) {
	var complaint bytes.Buffer
	cmd := exec.Command(sysroot + "/usr/bin/corebox")
	cmd.Args = append([]string{"nodectl", verb, "--root", sysroot}, args...)
	cmd.Env, cmd.Stderr = environment(), &complaint
	output, err := cmd.Output()
	if err != nil {
		reason := strings.TrimPrefix(strings.TrimSpace(complaint.String()), "nodectl: ")
		return "", fmt.Errorf("%.500s", cmp.Or(reason, err.Error()))
	}
	return strings.TrimSpace(string(output)), nil
}

func (b *boot) mountUnsealed() error {
	f, err := os.OpenFile(handover.Device, os.O_RDWR, 0)
	if err != nil {
		return fmt.Errorf("cannot open STATE: %w", err)
	}
	defer func() { _ = f.Close() }()
	size, err := f.Seek(0, io.SeekEnd)
	if err != nil {
		return fmt.Errorf("cannot read STATE: %w", err)
	}
	if b.newVolume {
		b.say(problem, "STATE is encrypted now, and its key is sealed to the TPM")
		if err := ext4.Claim(f); err != nil {
			return fmt.Errorf("cannot prepare STATE: %w", err)
		}
		if err := b.makeState(f, size); err != nil {
			return err
		}
		b.leave(handover.NewFile, "")
	}
	if err := b.mountChecked(f); err != nil {
		return err
	}
	if err := growFilesystem(f, size); err != nil {
		b.say(problem, "%v", err)
	}
	if saved := filepath.Join(varDir, handover.SavedCredentials); exists(saved) {
		b.makeCredentialsDir()
		if err := etc.Copy(handover.SystemCredentials, saved); err != nil {
			b.say(problem, "cannot restore the credentials of the first boot: %v", err)
		}
	}
	b.leave(runDir+"/health.d/13-recovery-key", "# advisory\ntest ! -e "+handover.UnsavedFile+" || { cat "+handover.UnsavedFile+"; false; }\n")
	b.leave(runDir+"/health.d/14-next-boot", "# advisory\n# needs root\nnodectl probe next-boot\n")
	b.want("corebox-state-sync.service", "corebox-state-sync.path", "corebox-state-seal.service")
	return nil
}

// leave writes a file for the running system.
func (b *boot) leave(path, text string) {
	if err := writeFile(path, text); err != nil {
		b.say(problem, "%v", err)
	}
}

// want starts units in this boot. A node without encryption does not even load them.
func (b *boot) want(units ...string) {
	const dir = "/run/systemd/system/multi-user.target.wants"
	for _, unit := range units {
		err := os.MkdirAll(dir, 0o755)
		if err == nil {
			err = os.Symlink("/usr/lib/systemd/system/"+unit, filepath.Join(dir, unit))
		}
		if err != nil {
			b.say(problem, "cannot enable %s: %v", unit, err)
		}
	}
}

// salvageLocked is salvageState for an encrypted STATE that cannot be read. What the header offers
// is unsigned, as is the config, so the volume is closed first.
func (b *boot) salvageLocked() {
	if b.unsealed {
		if err := b.relock(); err != nil {
			b.say(problem, "cannot lock STATE again, so only the rescue entry of the boot menu admits a login: %v", err)
			return
		}
	}
	if b.rescue == noRescue {
		b.decideRescue(handover.AccessDir)
	}
	s := salvage{from: handover.AccessDir, to: varDir, defaults: etcDir, network: "/run/systemd/network", keys: true}
	if b.rescue != noRescue {
		s.network = SavedNetwork
	}
	if err := s.run(); err != nil {
		b.say(problem, "cannot copy all access settings from the header of STATE: %v", err)
	}
}

func (b *boot) relock() error {
	if err := closeVolume(handover.Name); err != nil {
		return err
	}
	for _, path := range []string{handover.SystemCredentials, handover.Device, handover.NewFile, handover.UnlockedFile} {
		if err := os.RemoveAll(path); err != nil {
			return err
		}
	}
	b.unsealed = false
	return nil
}

// systemdEnvironment keeps systemd from importing credentials from the firmware or the hypervisor
// if they could get at sealed data: with this variable it takes them for imported already.
func (b *boot) systemdEnvironment() []string {
	if !b.unsealed || b.newVolume {
		return environment()
	}
	b.makeCredentialsDir()
	return append(environment(), "CREDENTIALS_DIRECTORY="+handover.SystemCredentials)
}

func (b *boot) makeCredentialsDir() {
	err := os.MkdirAll(filepath.Dir(handover.SystemCredentials), 0o755) // services have theirs there too
	if err == nil {
		err = os.MkdirAll(handover.SystemCredentials, 0o700)
	}
	if err != nil {
		b.say(problem, "%v", err)
	}
}

// AdminKeys returns the authorized keys of the members of wheel and sudo on the running node, and some
// more. It leaves out those that the cluster has revoked.
func AdminKeys(more []byte) ([]byte, error) {
	return salvage{from: "/var", defaults: "/etc"}.adminKeys(more)
}
