package boot

import (
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"uuid"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/boot/etc"
	"github.com/corebox-os/corebox/pkg/boot/firstboot"
)

const (
	etcDir = sysroot + "/etc"
	// stored is a tree whose changes are imported into /etc at boot.
	stored    = varDir + "/lib/corebox/etc"
	machineID = varDir + "/lib/corebox/machine-id"
)

// mountEtc makes /etc: the image's defaults below, the node's changes on STATE above.
// A STATE that is mounted and then fails is given up, since a reboot would meet it again.
func (b *boot) mountEtc() error {
	err := b.assembleEtc()
	if err == nil || b.stateless {
		return err
	}
	if err := unix.Unmount(varDir, unix.MNT_DETACH); err != nil {
		return fmt.Errorf("cannot unmount STATE: %w", err)
	}
	if err := b.loseState(fmt.Errorf("cannot use STATE: %w; %s", err, repairHint)); err != nil {
		return err
	}
	return b.assembleEtc()
}

func (b *boot) assembleEtc() error {
	state := firstboot.State(varDir)
	if requested, err := state.Reset(); err != nil {
		b.say(problem, "cannot erase all of STATE: %v", err)
	} else if requested {
		b.say(problem, "STATE was erased by 'nodectl reset'")
	}
	if requested, err := state.RenewIdentity(b.renewStateUUID); err != nil {
		b.say(problem, "cannot give this clone an identity of its own: %v", err)
	} else if requested {
		b.say(problem, "this is a clone: it gets a new machine ID and new host keys")
	}
	if err := reserveSpace(); err != nil {
		b.say(note, "no space is reserved for kvd and the updater: %v", err)
	}
	if err := os.MkdirAll(stored, 0o755); err != nil {
		return fmt.Errorf("cannot store a configuration: %w", err)
	}
	_, err := os.Lstat(machineID)
	// Without STATE the config is applied again for its accounts. A rescue boot takes only keys.
	unprovisioned := errors.Is(err, fs.ErrNotExist) || b.stateless
	if unprovisioned && b.rescue == noRescue {
		if err := state.Begin(); err != nil {
			return err
		}
	}
	id, err := b.identity(machineID)
	if err != nil {
		return err
	}
	for _, dir := range []string{"/mnt", "/media"} {
		if err := bindFromVar(dir); err != nil {
			b.say(note, "%s stays read-only: %v", dir, err)
		}
	}
	const persistent = sysroot + etc.Default
	if err = b.mountOverlay(persistent, id); err == nil {
		return nil
	}
	b.say(problem, "%v; changes to /etc will be lost at the next boot", err)
	const volatile = "/run/corebox/overlay"
	if err := errors.Join(os.MkdirAll(filepath.Dir(volatile), 0o755), persistent.CopyTo(volatile)); err != nil {
		b.say(problem, "/etc lacks some of this node's changes: %v", err)
	}
	return b.mountOverlay(volatile, id)
}

func (b *boot) mountOverlay(store etc.Store, id string) error {
	restored, problems := store.Prepare(etc.Boot{Slot: b.options.Root.String(), Defaults: etcDir, Imports: stored, MachineID: id})
	if restored {
		b.say(problem, "the other slot did not become healthy: /etc is restored to what it was before")
	}
	for _, err := range problems {
		b.say(problem, "%v", err)
	}
	return mount("overlay", etcDir, "overlay", unix.MS_NOSUID|unix.MS_NODEV, store.MountOptions(etcDir))
}

// bindFromVar makes a directory writable. A link would not do: mount units refuse paths with links.
func bindFromVar(dir string) error {
	if err := os.MkdirAll(varDir+dir, 0o755); err != nil {
		return err
	}
	return mount(varDir+dir, sysroot+dir, "none", unix.MS_BIND, "")
}

// identity returns the machine's ID (machine-id(5)), which is made once, at the first boot.
func (b *boot) identity(path string) (string, error) {
	text, err := os.ReadFile(path)
	id := strings.TrimSpace(string(text))
	if raw, wrong := hex.DecodeString(id); err == nil && wrong == nil && len(raw) == 16 {
		return id, nil
	}
	if err == nil {
		b.say(problem, "%q is not a valid machine ID; generating a new one", id)
	} else if !errors.Is(err, fs.ErrNotExist) {
		return "", fmt.Errorf("cannot read the machine ID: %w", err)
	}
	raw := uuid.NewV4() // as systemd makes them
	id = hex.EncodeToString(raw[:])
	return id, atomicfile.Write(path, []byte(id+"\n"), 0o444)
}
