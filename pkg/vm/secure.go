package vm

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/arch"
	"github.com/corebox-os/corebox/pkg/disk/fat"
	"github.com/corebox-os/corebox/pkg/disk/secureboot"
	"github.com/corebox-os/corebox/pkg/vm/qemu"
)

// bootKeysDir, in a set's directory, has the keys that sign an image which comes unsigned.
const bootKeysDir = "boot-keys"

// admitSecure refuses what cannot go with Secure Boot and an encrypted STATE.
func admitSecure(settings Settings, nodes []*Node) error {
	for _, n := range nodes {
		if n.record.Secure != settings.Secure {
			return fmt.Errorf("cannot change --secure for %s, which exists; 'corebox vm destroy' starts over", n.Name)
		}
	}
	if !settings.Secure {
		return nil
	}
	if settings.BIOS {
		return errors.New("cannot use --secure with --bios: Secure Boot needs UEFI")
	}
	if _, err := exec.LookPath("swtpm"); err != nil {
		return errors.New("cannot find swtpm: install the package swtpm")
	}
	_, _, err := qemu.SecureFirmware()
	return err
}

// makeSecure gives a new node a TPM, and a disk from which its firmware enrolls keys.
func (n *Node) makeSecure() error {
	if n.record.Arch == arch.ARM64 {
		return errors.New("cannot use --secure with an arm64 image: it is implemented for x86-64 only")
	}
	n.record.Secure = true
	if err := os.Mkdir(n.path(tpmDir), 0o700); err != nil {
		return err
	}
	_, err := n.readESP(func(files *fat.FS) ([]byte, error) {
		_, err := files.Stat(secureboot.EnrollmentDir + "/PK.auth")
		return nil, err
	})
	if !errors.Is(err, fs.ErrNotExist) {
		return err // its owner has signed it
	}
	keys, err := n.set.bootKeys()
	if err != nil {
		return err
	}
	return keys.SignDisk(n.path(diskFile), secureboot.SignOptions{})
}

func (s *Set) bootKeys() (*secureboot.Keys, error) {
	dir := s.path(bootKeysDir)
	if _, err := os.Stat(dir); err == nil {
		return secureboot.Open(dir, secureboot.Access{})
	}
	s.sayf("creating Secure Boot keys in %s", dir)
	return secureboot.Generate(dir, secureboot.KeyOptions{})
}

// uefi returns the node's UEFI code, the template of its variables, and what QEMU needs for it.
func (n *Node) uefi() (code, template string, args []string, err error) {
	if n.record.Secure {
		code, template, err = qemu.SecureFirmware()
		return code, template, qemu.SecureMachine(), err
	}
	code, template, err = n.system().Firmware()
	return code, template, nil, err
}

// nodeConfig returns the config that the node gets for the user's, which may be empty.
func (n *Node) nodeConfig(config []byte) []byte {
	if !n.record.Secure {
		return config
	}
	var merged string
	if len(config) > 0 {
		merged = `{"source": "data:;base64,` + base64.StdEncoding.EncodeToString(config) + `"}`
	}
	return []byte(`{
  "ignition": {"version": "3.4.0", "config": {"merge": [` + merged + `]}},
  "storage": {"luks": [{"name": "root", "device": "/dev/disk/by-partlabel/root", "discard": true, "clevis": {"tpm2": true}}]}
}
`)
}

// secureReport prints what keeps a node from being what --secure promises.
const secureReport = `sudo sh -c 'updatectl secure-boot status | grep -q "^Secure Boot is on" || echo Secure Boot is off
test -e /run/corebox/state-unlocked || nodectl state encryption 2>&1 | head -n 1'`

func (n *Node) checkSecure(ctx context.Context) error {
	if !n.record.Secure {
		return nil
	}
	problems, err := n.run(ctx, nil, secureReport)
	if err == nil && problems != "" {
		return fmt.Errorf("%s runs, but not as --secure asks: %s; see %s", n.Name, strings.ReplaceAll(strings.TrimSpace(problems), "\n", "; "), n.path(consoleLog))
	}
	return err
}
