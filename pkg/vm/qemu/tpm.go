package qemu

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
)

// AttachTPM gives the machine that cmd is about to start a TPM 2.0. It runs swtpm, whose state
// stays in dir, and appends to cmd's arguments and extra files. Call stop once QEMU has exited,
// or has failed to start.
func AttachTPM(cmd *exec.Cmd, dir string) (stop func(), err error) {
	program, err := exec.LookPath("swtpm")
	if err != nil {
		return nil, fmt.Errorf("cannot emulate a TPM: install the package swtpm: %w", err)
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, fmt.Errorf("cannot store the TPM's state: %w", err)
	}
	if _, err := os.Stat(filepath.Join(dir, "tpm2-00.permall")); err != nil {
		if err := manufacture(program, dir); err != nil {
			return nil, fmt.Errorf("cannot create the TPM: %w", err)
		}
	}
	machineEnd, tpmEnd, err := socketPair()
	if err != nil {
		return nil, fmt.Errorf("cannot connect QEMU to swtpm: %w", err)
	}
	defer func() { _ = tpmEnd.Close() }() // swtpm has its own copy
	swtpm := exec.Command(program, "socket", "--tpm2", "--tpmstate", "dir=.", "--ctrl", "type=unixio,clientfd=3", "--terminate")
	swtpm.Dir, swtpm.ExtraFiles = dir, []*os.File{tpmEnd}
	if log, isFile := cmd.Stderr.(*os.File); isFile {
		swtpm.Stderr = log
	}
	if err := swtpm.Start(); err != nil {
		_ = machineEnd.Close()
		return nil, fmt.Errorf("cannot start swtpm: %w", err)
	}
	device := "tpm-tis"
	if strings.HasSuffix(filepath.Base(cmd.Path), "aarch64") {
		device = "tpm-tis-device"
	}
	const firstExtraFD = 3
	cmd.Args = append(cmd.Args, "-chardev", fmt.Sprint("socket,id=tpm,fd=", firstExtraFD+len(cmd.ExtraFiles)),
		"-tpmdev", "emulator,id=tpm,chardev=tpm", "-device", device+",tpmdev=tpm")
	cmd.ExtraFiles = append(cmd.ExtraFiles, machineEnd)
	return func() {
		_ = machineEnd.Close()
		_ = swtpm.Process.Kill() // it replaces its state atomically, before each response
		_ = swtpm.Wait()
	}, nil
}

// socketPair returns a connection that needs no path, and no waiting for a listener.
func socketPair() (a, b *os.File, err error) {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err != nil {
		return nil, nil, err
	}
	syscall.CloseOnExec(fds[0])
	syscall.CloseOnExec(fds[1])
	return os.NewFile(uintptr(fds[0]), "tpm"), os.NewFile(uintptr(fds[1]), "tpm"), nil
}
