// Package boot is what runs between the kernel and systemd: the init of the initramfs. It
// finds the slot that the kernel's command line names, has the kernel verify it, mounts
// STATE at /var and the machine's configuration over /etc, and hands over to systemd. The
// applet init calls Run. nodectl calls the rest, which repairs what a boot could not use.
//
// A slot that cannot be booted ends in one line on the console and a restart, so that the
// boot counter can lead to the other slot. STATE, which both slots share, never keeps a
// machine from booting: see docs/adr/0003-lost-state.md and docs/adr/0036-rescue-boot.md.
package boot

import (
	"errors"
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

const sysroot = "/sysroot"

// A boot is under way; its fields are filled by one step for the next ones.
type boot struct {
	*console
	crypt
	options  Options
	drivers  []string // modules that may be needed to see the disk
	slot     slot
	line     commandLine
	firmware firmware

	mirrored  bool         // STATE is on mirror.Device
	stateless bool         // /var is in memory
	rescue    rescueReason // noRescue in a normal boot
	// rescueAllowed is set if STATE could be read and does not turn the rescue boot off.
	rescueAllowed bool
}

type step struct {
	name string
	run  func(*boot) error
}

// steps are in order; corebox.break= takes their names.
func steps() []step {
	return []step{
		{"modules", (*boot).loadModules},
		{"disk", (*boot).findSlot},
		{"root", (*boot).mountRoot},
		{"state", (*boot).mountState},
		{"etc", (*boot).mountEtc},
		{"switch", (*boot).switchRoot},
	}
}

// ErrNotInitramfs is what Run returns where there is nothing to boot.
var ErrNotInitramfs = errors.New("only the kernel can start this, as PID 1 of an initramfs")

// Run boots the machine. Unless it returns ErrNotInitramfs, it does not return.
func Run() error {
	if os.Getpid() != 1 || !inMemory("/") {
		return ErrNotInitramfs
	}
	b := &boot{console: new(console), firmware: firmware{openTPM: openTPM, variable: efiVariable}}
	b.fail(b.run())
	select {} // process 1 must not end
}

func inMemory(path string) bool {
	var stat unix.Statfs_t
	err := unix.Statfs(path, &stat)
	return err == nil && (stat.Type == unix.RAMFS_MAGIC || stat.Type == unix.TMPFS_MAGIC)
}

func (b *boot) run() (err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("panic: %v", r)
		}
	}()
	err = mountKernel()
	b.console = openConsole()
	if err != nil {
		return err
	}
	calmRuntime()
	line, err := os.ReadFile("/proc/cmdline")
	if err != nil {
		return fmt.Errorf("cannot read the kernel's command line: %w", err)
	}
	if b.options, err = ParseOptions(b.trust(string(line))); err != nil {
		return err
	}
	if b.options.Break != "" && !b.options.Dev {
		b.say(problem, "corebox.break is ignored: this is not a development image")
	}
	if err := b.hideUnsigned(); err != nil {
		return err
	}
	b.setClock()
	for _, s := range chosenSteps() {
		if b.options.Break == s.name {
			b.shell(fmt.Sprintf("a shell before the step %q; the boot continues when it exits", s.name))
		}
		if err := s.run(b); err != nil {
			return err
		}
	}
	return errors.New("cannot happen: the last step replaces this process")
}

// fail says why the machine cannot boot and restarts it.
func (b *boot) fail(err error) {
	wait := 10 * time.Second
	if b.options.Dev {
		wait = 5 * time.Second
	}
	if b.options.Dev && b.options.Break != "" {
		b.say(problem, "%v", err)
		b.shell("debug shell; the node reboots when it exits")
	} else {
		b.say(problem, "%v; restarting in %v", err, wait)
		time.Sleep(wait)
	}
	unix.Sync()
	unix.Reboot(unix.LINUX_REBOOT_CMD_RESTART)
}
