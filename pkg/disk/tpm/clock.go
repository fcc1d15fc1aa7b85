//go:build !client

package tpm

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/google/go-tpm/tpm2"
)

// Clock returns for how many milliseconds the TPM has had power since it was cleared. Nobody can
// set it back.
func (t TPM) Clock() (uint64, error) {
	read, err := tpm2.ReadClock{}.Execute(t)
	if err != nil {
		return 0, fmt.Errorf("cannot read the TPM's clock: %w", err)
	}
	return read.CurrentTime.ClockInfo.Clock, nil
}

// A deadline has the arguments of TPM2_PolicyCounterTimer (TPM 2.0 Library, part 3), which
// go-tpm lacks.
type deadline struct {
	Operand           uint64
	Offset, Operation uint16
}

func before(clock uint64) deadline {
	const clockAt = 8 // in a TPMS_TIME_INFO
	return deadline{Operand: clock, Offset: clockAt, Operation: uint16(tpm2.TPMEOUnsignedLT)}
}

func (d deadline) update(calculator *tpm2.PolicyCalculator) error {
	arguments, err := binary.Append(nil, binary.BigEndian, d)
	if err != nil {
		return err
	}
	sum := sha256.Sum256(arguments)
	return calculator.Update(tpm2.TPMCCPolicyCounterTimer, sum[:])
}

func (d deadline) execute(t TPM, session tpm2.TPMHandle) error {
	command := struct {
		Tag         tpm2.TPMST
		Size        uint32
		Code        tpm2.TPMCC
		Session     tpm2.TPMHandle
		OperandSize uint16
		Arguments   deadline
	}{Tag: tpm2.TPMSTNoSessions, Code: tpm2.TPMCCPolicyCounterTimer, Session: session, OperandSize: uint16(binary.Size(d.Operand)), Arguments: d}
	command.Size = uint32(binary.Size(command))
	encoded, err := binary.Append(nil, binary.BigEndian, command)
	if err != nil {
		return err
	}
	response, err := t.Send(encoded)
	if err != nil {
		return err
	}
	const codeAt, headerSize = 6, 10
	if len(response) < headerSize || binary.BigEndian.Uint32(response[codeAt:]) != 0 {
		return errors.New("the announcement of a firmware change has expired")
	}
	return nil
}
