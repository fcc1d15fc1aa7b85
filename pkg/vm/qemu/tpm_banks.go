package qemu

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"time"
)

// manufacture makes a TPM with only the SHA-256 bank of PCRs, as most hardware has. Firmware
// hashes the boot image for each bank, and swtpm's four take a minute under emulation.
func manufacture(program, dir string) error {
	ours, theirs, err := socketPair()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	var complaint bytes.Buffer
	swtpm := exec.CommandContext(ctx, program, "socket", "--tpm2", "--tpmstate", "dir=.", "--fd", "3", "--terminate", "--flags", "not-need-init,startup-clear")
	swtpm.Dir, swtpm.ExtraFiles, swtpm.Stderr = dir, []*os.File{theirs}, &complaint
	err = swtpm.Start()
	_ = theirs.Close() // swtpm has its own copy
	if err != nil {
		_ = ours.Close()
		return err
	}
	// TPM 2.0 Library, part 3: TPM2_PCR_Allocate by the platform with an empty password, and TPM2_Shutdown.
	const platform, password = "\x40\x00\x00\x0c", "\x00\x00\x00\x09\x40\x00\x00\x09\x00\x00\x00\x00\x00"
	const none, all = "\x03\x00\x00\x00", "\x03\xff\xff\xff"
	const banks = "\x00\x00\x00\x04" + "\x00\x04" + none + "\x00\x0b" + all + "\x00\x0c" + none + "\x00\x0d" + none
	err = tpmCommand(ours, 0x8002, 0x12b, platform+password+banks)
	if err == nil {
		err = tpmCommand(ours, 0x8001, 0x145, "\x00\x00")
	}
	_ = ours.Close()
	cancel()
	_ = swtpm.Wait() // it has stored its state before each response
	if err != nil {
		return fmt.Errorf("%w: %s", err, bytes.TrimSpace(complaint.Bytes()))
	}
	return nil
}

func tpmCommand(tpm io.ReadWriter, tag uint16, code uint32, body string) error {
	const codeAt, headerSize = 6, 10
	command := binary.BigEndian.AppendUint16(nil, tag)
	command = binary.BigEndian.AppendUint32(command, uint32(headerSize+len(body)))
	command = binary.BigEndian.AppendUint32(command, code)
	if _, err := tpm.Write(append(command, body...)); err != nil {
		return err
	}
	response := make([]byte, 4096)
	if _, err := io.ReadAtLeast(tpm, response, headerSize); err != nil {
		return err
	}
	if binary.BigEndian.Uint32(response[codeAt:]) != 0 {
		return errors.New("the TPM refuses a command")
	}
	return nil
}
