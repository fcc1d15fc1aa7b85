package takeover

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/applets/nodectl/internal/netplan"
	"github.com/corebox-os/corebox/pkg/node/installer"
	"github.com/corebox-os/corebox/pkg/node/provision"
)

// Paths on the server.
const (
	helperDir = "/run/corebox-install"
	unitDir   = "/run/systemd/system/"
	liveDir   = "/run/corebox/live"
	espDir    = liveDir + "/esp" // the installer copies it
	orderFile = liveDir + "/order.json"
	// refusalFile says why a boot has not applied its settings.
	refusalFile = "/run/issue.d/50-config.issue"
	// decisionLink can be made only once: by the timer, to givenUp, or by the installer, to its disk.
	decisionLink = "/run/corebox/install-decision"
	givenUp      = "given-up"
	writtenFile  = "/run/corebox/install-written"
)

// A Server is the host that this process runs on.
type Server struct {
	root    string
	network func(isCard func(string) bool, resolvConf string) (netplan.Description, error)
	load    func(kernel, initramfs int, commandLine string, flags int) error
	restart func(how string) error
	release func() (*installer.Source, error)
}

// Serve carries out one step of an Installation.
func Serve(verb string, in io.Reader, out io.Writer) error {
	return Server{"/", netplan.Describe, unix.KexecFileLoad, restart, installer.Running}.serve(verb, in, out)
}

func (s Server) path(name string) string { return filepath.Join(s.root, name) }

func (s Server) serve(verb string, in io.Reader, out io.Writer) error {
	switch {
	case verb == "survey":
		named, err := io.ReadAll(io.LimitReader(in, unix.PathMax))
		if err != nil {
			return err
		}
		f, err := s.survey(string(named))
		if err != nil {
			return err
		}
		return json.NewEncoder(out).Encode(f)
	case verb == "load":
		return s.loadLive(bufio.NewReader(in))
	case verb == "write":
		return s.write(out)
	case verb == "kexec" && s.has(helperDir+"/loaded"), verb == "reboot" && s.has(writtenFile):
		return s.restart(verb)
	}
	return fmt.Errorf("cannot %.20q now; this verb is for 'nodectl install'", verb)
}

// A boot is the first line of a load. Size bytes follow: the kernel, and the initramfs.
type boot struct {
	Order            order
	CommandLine      string
	KernelSize, Size int64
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
		return fmt.Errorf("its kernel refuses kexec, as one in lockdown does (%w); %s", err, useRescue)
	}
	return os.WriteFile(s.path(helperDir+"/loaded"), nil, 0o600)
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
	target, err := s.claim(o)
	if err != nil {
		return fmt.Errorf("%w; nothing was erased, and the server returns to its old system within %v", err, o.Timeout)
	}
	if err := writeDisks(release, target, o.Request.Config); err != nil {
		return fmt.Errorf("%w; the live system stays up, so that you can repeat this command", err)
	}
	if s.has("/sys/firmware/efi") {
		if err := installer.BootFirst(target); err != nil {
			_, _ = fmt.Fprintln(out, "warning:", err) // the firmware may find the disk by itself
		}
	}
	return os.WriteFile(s.path(writtenFile), nil, 0o600)
}

// claim returns the disk AFTER it has ended the timer. A disk that is half written no longer has its IDs, so the link remembers it.
func (s Server) claim(o order) (string, error) {
	if target, err := os.Readlink(s.path(decisionLink)); err == nil && target != givenUp {
		return target, nil
	}
	if refusal := s.read(refusalFile); refusal != "" {
		return "", errors.New("the live system has refused the settings: " + refusal)
	}
	found, err := s.awaitDisk(o.Disk)
	if err != nil {
		return "", err
	}
	if _, err := provision.MirrorPartner(o.Request.Config, found.Path); err != nil {
		return "", err
	}
	if err := os.Symlink(found.Path, s.path(decisionLink)); err != nil {
		return "", fmt.Errorf("the time is up: %w", err)
	}
	return found.Path, nil
}

// awaitDisk allows for a controller that is still scanning.
func (s Server) awaitDisk(agreed disk) (disk, error) {
	for deadline := time.Now().Add(30 * time.Second); ; time.Sleep(time.Second) {
		var found disk
		all, err := s.disks("")
		if err == nil {
			found, err = findAgain(all, agreed)
		}
		if err == nil || time.Now().After(deadline) {
			return found, err
		}
	}
}

func writeDisks(release *installer.Source, target string, config []byte) error {
	partner, err := provision.MirrorPartner(config, target)
	if err != nil {
		return err
	}
	if err := release.Write(target, false, func(string) {}); err != nil {
		return err
	}
	if partner == "" {
		return nil
	}
	return installer.Retire(partner)
}
