package boot

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/boot/firstboot"
)

// Paths below STATE's mount point.
const (
	// attemptsFile holds a root hash and how many boots in a row have started it.
	// corebox-booted.service removes it.
	attemptsFile = "lib/corebox/boot-attempts"
	requestFile  = "lib/corebox/rescue-requested"
	changesDir   = "lib/corebox/overlay/current/upper"
	importsDir   = "lib/corebox/etc"
)

const (
	// offSwitch is the file, below /etc, that turns the rescue boot off.
	offSwitch = "corebox/no-rescue"
	// unattendedFile exists in a rescue boot that nobody asked for. It starts corebox-rescue-end.timer.
	unattendedFile = runDir + "/rescue-unattended"
	// failedBootLimit is as high as the boot loader's number of tries, so that the other slot
	// gets its turn first.
	failedBootLimit = 3
)

// A rescueReason says why a boot is a rescue boot, in words that follow "because".
type rescueReason string

const (
	noRescue        rescueReason = ""
	rescueChosen    rescueReason = "it was chosen at boot"
	rescueRequested rescueReason = "'nodectl rescue reboot' asked for it"
	rescueFailures  rescueReason = "the last three boots did not finish"
)

// rescueFacts are what decides about a rescue boot.
type rescueFacts struct {
	chosen      bool // by the kernel parameter
	requested   bool
	failedBoots int // of this slot, in a row
	turnedOff   bool
}

func (f rescueFacts) reason() rescueReason {
	switch {
	case f.turnedOff:
		return noRescue
	case f.chosen:
		return rescueChosen
	case f.requested:
		return rescueRequested
	case f.failedBoots >= failedBootLimit:
		return rescueFailures
	}
	return noRescue
}

// opensConsole says whether the console logs in without a password. That needs a person's
// decision, and a STATE that could be read and does not forbid it.
func (r rescueReason) opensConsole(allowed bool) bool {
	return allowed && (r == rescueChosen || r == rescueRequested)
}

// decideRescue reads the STATE at dir, and counts this boot there. A request or a count is
// obeyed only if it can be removed: otherwise every boot would be a rescue boot.
func (b *boot) decideRescue(dir string) {
	facts := rescueFacts{chosen: b.options.Rescue, turnedOff: turnedOff(dir)}
	facts.requested = os.Remove(filepath.Join(dir, requestFile)) == nil
	attempts := filepath.Join(dir, attemptsFile)
	slot := b.options.Root.String()
	text, _ := os.ReadFile(attempts) // absent after a good boot
	if os.Remove(attempts) == nil {
		facts.failedBoots = failedBoots(string(text), slot)
	}
	b.rescue, b.rescueAllowed = facts.reason(), !facts.turnedOff
	if facts.turnedOff && facts.chosen {
		b.say(problem, "corebox.rescue is ignored: /etc/%s turns the rescue boot off", offSwitch)
	}
	// A first boot that fails is repeated with the config, which is the way to correct it.
	provisioned := exists(filepath.Join(dir, "lib/corebox/machine-id")) && !firstboot.State(dir).Pending()
	if b.rescue != noRescue || b.stateless || !provisioned {
		return
	}
	count := fmt.Sprintf("%s %d\n", slot, facts.failedBoots+1)
	if err := atomicfile.Write(attempts, []byte(count), 0o644); err != nil {
		b.say(note, "this boot is not counted: %v", err)
	}
}

// failedBoots reads the text of attemptsFile. Another slot's failures do not count.
func failedBoots(text, slot string) int {
	number, sameSlot := strings.CutPrefix(strings.TrimSpace(text), slot+" ")
	count, err := strconv.Atoi(number)
	if !sameSlot || err != nil {
		return 0
	}
	return min(max(count, 0), failedBootLimit)
}

// turnedOff says whether the /etc on the STATE at dir has the switch. If that cannot be found
// out, it has.
func turnedOff(dir string) bool {
	for _, layer := range []string{changesDir, importsDir} {
		info, err := os.Lstat(filepath.Join(dir, layer, offSwitch))
		switch {
		case isAbsent(err):
		case err != nil:
			return true
		default:
			whiteout := info.Mode()&os.ModeCharDevice != 0
			return !whiteout
		}
	}
	return false
}

// prepareRescue sets up the /etc in memory so that systemd starts only what a repair needs.
func (b *boot) prepareRescue() error {
	b.say(problem, "this is a rescue boot, because %s", b.rescue)
	links := map[string]string{"default.target": "/usr/lib/systemd/system/corebox-rescue.target"}
	links["corebox-trial.service"] = os.DevNull // it would end a new version's boot for the lack of STATE
	if b.rescue.opensConsole(b.rescueAllowed && !b.unsealed) && !b.keepsConsoleClosed() {
		links["getty@.service.d/rescue.conf"] = "/usr/lib/corebox/rescue-getty.conf"
		links["serial-getty@.service.d/rescue.conf"] = "/usr/lib/corebox/rescue-getty.conf"
	}
	for name, target := range links {
		path := filepath.Join(stored, "systemd/system", name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			return fmt.Errorf("cannot prepare the rescue boot: %w", err)
		}
		if err := os.Symlink(target, path); err != nil {
			return fmt.Errorf("cannot prepare the rescue boot: %w", err)
		}
	}
	text := fmt.Sprintf(`This is a rescue boot, because %s.
The node's services and its changes to /etc are not in use. Log in as core, then:
  sudo nodectl rescue mount    shows the node's /etc and /var below %s
  sudo nodectl rescue network  gives the node another address
  sudo nodectl state repair    repairs the file system of STATE
  sudo reboot                  boots normally`, b.rescue, NodeDir)
	if b.rescue == rescueFailures {
		text += "\nUnless somebody uses sudo, the node boots normally again after 30 minutes."
		if err := os.WriteFile(unattendedFile, nil, 0o644); err != nil {
			return fmt.Errorf("cannot prepare the rescue boot: %w", err)
		}
	}
	b.notice("11-rescue", text)
	return nil
}

// RequestRescue makes the next boot of this node a rescue boot.
func RequestRescue() error {
	if _, err := os.Readlink(stateLink); err != nil {
		return errors.New("cannot request a rescue boot: this host has no STATE partition")
	}
	if exists(lost) {
		return errors.New("cannot request a rescue boot: STATE is not in use, so 'nodectl rescue mount' and 'nodectl state repair' work already")
	}
	if turnedOff("/var") {
		return fmt.Errorf("cannot request a rescue boot: /etc/%s turns it off", offSwitch)
	}
	if err := atomicfile.Write(filepath.Join("/var", requestFile), nil, 0o644); err != nil {
		return fmt.Errorf("%w; choose the rescue entry in the boot menu instead", err)
	}
	return nil
}
