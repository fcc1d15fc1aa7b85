package vm

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/corebox-os/corebox/pkg/disk/secureboot"
	"github.com/corebox-os/corebox/pkg/vm/qemu"
)

// firmware returns the UEFI code of a machine, and the template of its variables.
func (c Config) firmware() (code, vars string, err error) {
	if c.SecureBoot {
		return qemu.SecureFirmware()
	}
	return qemu.For(c.Arch).Firmware()
}

// SignImage writes a signed copy of a raw image, with more kernel arguments, to dir. It keeps the
// keys in dir/keys.
func SignImage(ctx context.Context, rawImage, dir string, arguments ...string) (string, error) {
	keyDir, signed := filepath.Join(dir, "keys"), filepath.Join(dir, "signed.raw")
	if _, err := os.Stat(keyDir); err != nil {
		if _, err := secureboot.Generate(keyDir, secureboot.KeyOptions{}); err != nil {
			return "", err
		}
	}
	keys, err := secureboot.Open(keyDir, secureboot.Access{})
	if err != nil {
		return "", err
	}
	if output, err := exec.CommandContext(ctx, "cp", "--sparse=always", rawImage, signed).CombinedOutput(); err != nil {
		return "", fmt.Errorf("cannot copy %s: %w: %s", rawImage, err, output)
	}
	return signed, keys.SignDisk(signed, secureboot.SignOptions{AddArguments: arguments})
}
