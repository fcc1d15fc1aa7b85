//go:build !client

package takeover

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/node/installer"
	"github.com/corebox-os/corebox/pkg/node/netplan"
	"github.com/corebox-os/corebox/pkg/node/provision"
)

// A Server is the host that this process runs on.
type Server struct {
	root    string
	network func(netplan.Host) (netplan.Description, error)
	load    func(kernel, initramfs int, commandLine string, flags int) error
	restart func(how string) error
	release func() (*installer.Source, error)
	// recordKeys adds to the seed which SSH keys the hoster lists now.
	recordKeys func(*installer.Source) error
}

// Serve carries out one step of an Installation.
func Serve(verb string, in io.Reader, out io.Writer) error {
	return Server{"/", netplan.Describe, unix.KexecFileLoad, restart, installer.Running, recordHosterKeys}.serve(verb, in, out)
}

func recordHosterKeys(release *installer.Source) error {
	node, err := provision.Local(io.Discard)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	return node.Host.RecordHosterKeys(ctx, release.SeedFile)
}

func (s Server) path(name string) string { return filepath.Join(s.root, name) }

func (s Server) serve(verb string, in io.Reader, out io.Writer) error {
	switch {
	case verb == "survey":
		var q query
		if err := json.NewDecoder(in).Decode(&q); err != nil {
			return err
		}
		f, err := s.survey(q)
		if err != nil {
			return err
		}
		return json.NewEncoder(out).Encode(f)
	case verb == "former":
		var f Former
		if err := json.NewDecoder(in).Decode(&f); err != nil {
			return err
		}
		return json.NewEncoder(out).Encode(f.answering(context.Background()))
	case verb == "load":
		return s.loadLive(bufio.NewReader(in))
	case verb == "compare":
		missing, err := s.compare()
		if err != nil {
			return err
		}
		return json.NewEncoder(out).Encode(missing)
	case verb == "write":
		return s.write(out)
	case verb == "kexec" && s.has(helperDir+"/loaded"), verb == "reboot" && s.has(writtenFile):
		_, _ = fmt.Fprintln(out, restarting) // without it, the workstation asks again
		return s.restart(verb)
	}
	return fmt.Errorf("cannot %.20q now; this verb is for 'nodectl install'", verb)
}

func (s Server) loadLive(in *bufio.Reader) error {
	line, err := in.ReadBytes('\n')
	if err != nil {
		return err
	}
	var b boot
	if err := json.Unmarshal(line, &b); err != nil {
		return err
	}
	kernel, err := s.receive(in, b.KernelSize, nil)
	if err != nil {
		return fmt.Errorf("cannot receive the kernel: %w", err)
	}
	defer func() { _ = kernel.Close() }()
	initramfs, err := s.receive(in, b.Size-b.KernelSize, b.Order.files(s.hostKeys()))
	if err != nil {
		return fmt.Errorf("cannot receive the live system: %w", err)
	}
	defer func() { _ = initramfs.Close() }()
	if err := s.load(int(kernel.Fd()), int(initramfs.Fd()), b.CommandLine+" corebox.live=initramfs", 0); err != nil {
		return fmt.Errorf("its kernel refuses kexec%s (%w); %s", kexecCause(err), err, useRescue)
	}
	return os.WriteFile(s.path(helperDir+"/loaded"), nil, 0o600)
}

// kexecCause explains an error of kexec_file_load(2), if it can.
func kexecCause(err error) string {
	errno, _ := errors.AsType[unix.Errno](err) // another error has no known cause
	const unsigned = ", because it starts only kernels that its distribution has signed"
	return map[unix.Errno]string{
		unix.EPERM:        ", because it is in lockdown, or a security policy forbids that",
		unix.EKEYREJECTED: unsigned, unix.ENOKEY: unsigned, unix.ENODATA: unsigned, unix.EBADMSG: unsigned,
		unix.ENOMEM:        ", because it has too little free memory, which stopping services may cure",
		unix.EADDRNOTAVAIL: ", because it finds no range of memory that is large enough; from Linux 6.16 on, a reboot with the kernel parameter kho=off may cure that",
		unix.ENOSYS:        ", because it was built without kexec_file_load",
		unix.ENOEXEC:       ", because it does not know the format of our kernel",
		unix.EBUSY:         ", because another load is under way, or it cannot stop its other CPUs",
	}[errno]
}

// receive opens the file anew, because the kernel loads none that is open for writing.
func (s Server) receive(in io.Reader, size int64, more carried) (*os.File, error) {
	f, err := os.CreateTemp(s.path(helperDir), "")
	if err != nil {
		return nil, err
	}
	defer func() { _ = errors.Join(f.Close(), os.Remove(f.Name())) }() // it is in memory
	if _, err := io.CopyN(f, in, size); err != nil {
		return nil, err
	}
	if more != nil {
		if err := more.appendTo(f, size); err != nil {
			return nil, err
		}
	}
	return os.Open(f.Name())
}

// restart shuts the system down in order, so that it is intact if the server returns to it.
func restart(how string) error {
	if _, err := os.Stat(unitDir); err == nil || how != "kexec" {
		output, err := exec.Command("systemctl", "--no-block", "--job-mode=replace-irreversibly", "start", how+".target").CombinedOutput()
		if err != nil {
			return fmt.Errorf("cannot %s: %w: %s", how, err, output)
		}
		return nil
	}
	unix.Sync() // a rescue system without systemd
	return unix.Reboot(unix.LINUX_REBOOT_CMD_KEXEC)
}

// compare names the addresses and routes of the old system that the live system lacks.
func (s Server) compare() ([]string, error) {
	var o order
	if err := json.Unmarshal([]byte(s.read(orderFile)), &o); err != nil {
		return nil, err
	}
	if _, err := os.Readlink(s.path(decisionLink)); err == nil { // it is too late to keep the old system
		return nil, nil
	}
	// A card may still be waiting for its lease, or for a router advertisement.
	for deadline := time.Now().Add(30 * time.Second); ; time.Sleep(time.Second) {
		now, err := s.describeNetwork()
		missing := o.Before.Missing(now.State)
		if (err == nil && len(missing) == 0) || time.Now().After(deadline) {
			return missing, err
		}
	}
}

// write may be repeated, also while an earlier call is still running.
func (s Server) write(out io.Writer) error {
	f, err := os.Open(s.path(orderFile))
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX); err != nil {
		return err
	}
	if s.has(writtenFile) {
		return nil
	}
	var o order
	if err := json.NewDecoder(f).Decode(&o); err != nil {
		return err
	}
	release, err := s.release()
	if err != nil {
		return err
	}
	defer release.Close()
	targets, err := s.claim(o)
	if err != nil {
		return fmt.Errorf("%w; nothing was erased, and the server returns to its old system within %v", err, o.Timeout)
	}
	if err := s.recordKeys(release); err != nil {
		o.Warnings = append(o.Warnings, "a rescue boot will take no SSH key from the hoster's user data, which cannot be read now: "+err.Error())
	}
	if o.Mirror != "" {
		other := targets[slices.IndexFunc(o.erased(), func(d disk) bool { return d.Path == o.Mirror })]
		release.SeedFile("vendor-data", mirrorConfig(s.lastingName(other)))
	}
	if err := writeDisks(release, targets[0], targets[1:]); err != nil {
		return fmt.Errorf("%w; the live system stays up, so that you can repeat this command", err)
	}
	if s.has("/sys/firmware/efi") {
		if err := installer.BootFirst(targets[0]); err != nil {
			o.Warnings = append(o.Warnings, err.Error()) // the firmware may find the disk by itself
		}
		// BootNext would hide it from this command if all later boots go another way.
		_ = os.Remove(s.path(esp.Vars + "/BootNext-8be4df61-93ca-11d2-aa0d-00e098032b8c")) // it may not be set
	}
	for _, warning := range o.Warnings {
		_, _ = fmt.Fprintln(out, "warning:", warning) // the operator may have gone
	}
	return os.WriteFile(s.path(writtenFile), nil, 0o600)
}

// lastingName returns a link to a disk that does not depend on the order in which the kernel finds the disks.
func (s Server) lastingName(device string) string {
	for _, dir := range []string{"/dev/disk/by-id/", "/dev/disk/by-path/"} {
		links, _ := os.ReadDir(s.path(dir)) // Xen's disks have none, and fixed names
		for _, link := range links {
			if target, _ := filepath.EvalSymlinks(s.path(dir + link.Name())); target == device {
				return dir + link.Name()
			}
		}
	}
	return device
}

// claim returns the disks to erase, the boot disk first, AFTER it has ended the timer. A disk that is
// half written no longer has its IDs, so the link remembers them.
func (s Server) claim(o order) ([]string, error) {
	if decision, err := os.Readlink(s.path(decisionLink)); err == nil && decision != givenUp {
		return strings.Fields(decision), nil
	}
	if refusal := s.read(refusalFile); refusal != "" {
		return nil, errors.New("the live system has refused the settings: " + refusal)
	}
	if !s.has(sshdFile) {
		return nil, errors.New("the live system has taken a config from the hypervisor instead of these settings; remove that config")
	}
	targets, err := s.findTargets(o)
	// A controller may still be scanning, or a card waiting for its lease.
	for deadline := time.Now().Add(30 * time.Second); err != nil && time.Now().Before(deadline); {
		time.Sleep(time.Second)
		targets, err = s.findTargets(o)
	}
	if err != nil {
		return nil, err
	}
	if err := os.Symlink(strings.Join(targets, " "), s.path(decisionLink)); err != nil {
		return nil, fmt.Errorf("the time is up: %w", err)
	}
	return targets, nil
}

// findTargets fails unless the server has all that the order relies on.
func (s Server) findTargets(o order) (targets []string, err error) {
	all, err := s.disks()
	if err != nil {
		return nil, err
	}
	for _, agreed := range o.erased() {
		found, err := findAgain(all, agreed)
		if err != nil {
			return nil, err
		}
		targets = append(targets, found.Path)
	}
	for _, device := range o.Request.configDisks() {
		if !s.has(device) {
			return nil, fmt.Errorf("the config names %s, which the live system does not see", device)
		}
	}
	partner, err := provision.MirrorPartner(o.Request.Config, targets[0])
	if err != nil {
		return nil, err
	}
	if partner != "" {
		targets = append(targets, partner)
	}
	return targets, reachOne(o.Replicas)
}

func writeDisks(release *installer.Source, bootDisk string, others []string) error {
	if err := release.Write(bootDisk, func(string) {}); err != nil {
		return err
	}
	for _, other := range others {
		if err := installer.Retire(other); err != nil {
			return fmt.Errorf("cannot erase %s: %w", other, err)
		}
	}
	return nil
}
