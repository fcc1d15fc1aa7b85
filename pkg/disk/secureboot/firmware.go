package secureboot

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
)

// A Variable is one of the firmware's lists of keys.
type Variable string

// The variables, each of which authorizes changes of the next. The last two judge programs.
const (
	PK  Variable = "PK"
	KEK Variable = "KEK"
	DB  Variable = "db"
	DBX Variable = "dbx"
)

const (
	globalVendor   = "8be4df61-93ca-11d2-aa0d-00e098032b8c"
	securityVendor = "d719b2cb-3d3a-4596-a3bc-dad00e67656f"
)

func (v Variable) vendor() string {
	if v == DB || v == DBX {
		return securityVendor
	}
	return globalVendor
}

// file is the variable's name in efivarfs.
func (v Variable) file() string { return string(v) + "-" + v.vendor() }

// EnrolledMark exists on a node that has enrolled PK during this boot. Firmware reports Secure
// Boot only from the next one on.
const EnrolledMark = "/run/corebox/secure-boot-enrolled"

// ErrRefused says that firmware with Secure Boot would not start a program.
var ErrRefused = errors.New("the firmware would refuse it under Secure Boot")

// Firmware is the Secure Boot state of a host.
type Firmware struct {
	Enforcing bool // this boot started only what DB allows
	SetupMode bool // there is no PK, and anyone may enroll keys
	PK        Database
	DB, DBX   Database
}

// ReadFirmware reads the variables of an efivarfs. Without any, Secure Boot is off.
func ReadFirmware(vars fs.FS) (f Firmware, err error) {
	f.Enforcing, err = Enforcing(vars)
	if err != nil {
		return f, err
	}
	f.SetupMode, err = readFlag(vars, "SetupMode")
	if err != nil {
		return f, err
	}
	for variable, database := range map[Variable]*Database{PK: &f.PK, DB: &f.DB, DBX: &f.DBX} {
		data, err := readVariable(vars, variable)
		if err != nil {
			return f, err
		}
		*database, err = parseDatabase(data)
		if err != nil {
			return f, fmt.Errorf("cannot read the EFI variable %s: %w", variable, err)
		}
	}
	return f, nil
}

// Enforcing reports whether the host has booted with Secure Boot.
func Enforcing(vars fs.FS) (bool, error) { return readFlag(vars, "SecureBoot") }

func readFlag(vars fs.FS, name Variable) (bool, error) {
	data, err := readVariable(vars, name)
	return bytes.Equal(data, []byte{1}), err
}

// readVariable returns nil for one that is not set.
func readVariable(vars fs.FS, name Variable) ([]byte, error) {
	const attributesSize = 4
	data, err := fs.ReadFile(vars, name.file())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("cannot read the EFI variable %s: %w", name, err)
	}
	return data[min(attributesSize, len(data)):], nil
}

// Check decides about an EFI program as the firmware does when it enforces Secure Boot (UEFI
// Specification, 32.5.3.3): a kernel image, a bootloader or an addon. The error wraps ErrRefused
// if the program could be read.
func (f Firmware) Check(r *io.SectionReader) error {
	p, err := parseProgram(r)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrRefused, err)
	}
	digest, err := p.digest()
	if err != nil {
		return err
	}
	messages, err := p.signatures()
	if err == nil {
		err = f.judge(digest, messages)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrRefused, err)
	}
	return nil
}

// judge needs one reason to allow a program, and none to forbid it.
func (f Firmware) judge(digest []byte, messages [][]byte) error {
	if f.DBX.has(kindSHA256, digest) {
		return errors.New("its hash is in dbx")
	}
	allowed, reason := f.DB.has(kindSHA256, digest), errors.New("it is not signed")
	for _, message := range messages {
		s, err := verifyMessage(message, digest)
		if err != nil {
			reason = err
			continue
		}
		name := s.signer.Subject.CommonName
		if slices.ContainsFunc(f.DBX.certificates(), s.leadsTo) || slices.ContainsFunc(s.carried, f.DBX.hasHashOf) {
			return fmt.Errorf("dbx revokes its signer, %q", name)
		}
		anchors := slices.DeleteFunc(f.DB.certificates(), f.DBX.hasHashOf)
		allowed = allowed || slices.ContainsFunc(anchors, s.leadsTo)
		reason = fmt.Errorf("its signer, %q, is not in db", name)
	}
	if allowed {
		return nil
	}
	return reason
}

// HasSignature reports whether a program carries a signature, valid or not.
func HasSignature(r *io.SectionReader) bool {
	p, err := parseProgram(r)
	return err == nil && p.certificates().Size > 0
}
