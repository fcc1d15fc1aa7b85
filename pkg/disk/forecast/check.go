package forecast

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/corebox-os/corebox/pkg/disk"
	"github.com/corebox-os/corebox/pkg/disk/sealed"
	"github.com/corebox-os/corebox/pkg/disk/sealed/handover"
	"github.com/corebox-os/corebox/pkg/disk/tpm"
	"github.com/corebox-os/corebox/pkg/disk/uki"
)

// AnnounceHint is the way past a change that cannot be predicted.
const AnnounceHint = "to allow one boot with any firmware keys, run 'sudo nodectl state expect-firmware-change'"

// A Boot is what the firmware would start.
type Boot struct {
	Loader, Kernel *io.SectionReader
}

// A Node is a Host with the seals of its STATE.
type Node struct {
	Host
	Seals []tpm.Sealed
	Clock uint64 // the TPM's
}

// Local reads the running node, whose STATE the TPM has unlocked.
func Local() (n Node, err error) {
	t, err := tpm.Open()
	if err != nil {
		return n, err
	}
	defer func() { _ = t.Close() }()
	pcr, err := t.ReadPCR(tpm.SecureBootPCR)
	if err != nil {
		return n, err
	}
	n.Clock, err = t.Clock()
	if err != nil {
		return n, err
	}
	n.Host, err = Read(os.DirFS("/"), pcr)
	if err != nil {
		return n, err
	}
	partition, err := disk.Open(handover.PartitionLink, os.O_RDONLY)
	if err != nil {
		return n, fmt.Errorf("cannot open STATE: %w", err)
	}
	defer func() { _ = partition.Close() }()
	volume, err := sealed.Open(partition, partition.Size)
	if err != nil {
		return n, fmt.Errorf("cannot read the header of STATE: %w", err)
	}
	n.Seals = volume.Seals()
	return n, nil
}

// Check returns an error if a boot would leave STATE locked, or differs from the running one in a
// way whose effect cannot be predicted. It says nothing about programs that the firmware refuses.
func (n Node) Check(b, running Boot) error {
	seals := slices.DeleteFunc(slices.Clone(n.Seals), func(s tpm.Sealed) bool { return !signs(s.Policy, b.Kernel) })
	if len(seals) == 0 {
		return errors.New("STATE is not sealed to its policy key; run 'sudo nodectl state reseal --add-policy-key FILE'")
	}
	announced := func(s tpm.Sealed) bool {
		losesSecureBoot := s.Policy.Arguments != nil && len(n.keys["PK"]) == 0
		return s.Until > n.Clock && !losesSecureBoot
	}
	if slices.ContainsFunc(seals, announced) {
		return nil
	}
	authorities := n.authorities(b)
	if slices.ContainsFunc(authorities, func(entry []byte) bool { return entry == nil }) {
		return nil
	}
	state, err := n.predict(authorities...)
	if err != nil && n.isLikeThisBoot(authorities, running) {
		state, err = n.pcr, nil
	}
	if err != nil {
		return fmt.Errorf("cannot predict PCR 7: %w; %s", err, AnnounceHint)
	}
	if !slices.ContainsFunc(seals, func(s tpm.Sealed) bool { return bytes.Equal(s.Policy.SecureBoot, state) }) {
		return errors.New("STATE is not sealed to the PCR 7 of that boot; if the firmware's keys have changed, run 'sudo nodectl state expect-firmware-change'")
	}
	return nil
}

// authorities returns the entries of db that verify a boot, with nil for a program that none does.
func (n Node) authorities(b Boot) [][]byte {
	if !n.firmware.Enforcing {
		return nil
	}
	return [][]byte{n.firmware.Authority(b.Loader), n.firmware.Authority(b.Kernel)}
}

// isLikeThisBoot lets a host whose log is of no use take the updates that change no signer.
func (n Node) isLikeThisBoot(authorities [][]byte, running Boot) bool {
	if len(n.bootKeys) > 0 && !bytes.Equal(n.bootKeys, n.KeysDigest()) {
		return false
	}
	for _, e := range n.events {
		v := e.variable()
		value, isKey := n.keys[v.name]
		if e.kind == variableConfig && isKey && !bytes.Equal(value, v.value) {
			return false
		}
	}
	return slices.EqualFunc(authorities, n.authorities(running), bytes.Equal)
}

// signs reports whether a kernel image has the key that a policy asks for.
func signs(p tpm.Policy, kernel *io.SectionReader) bool {
	if p.Key == nil {
		return true
	}
	text, _ := uki.Read(kernel, ".pcrpkey") // an unsigned image has none
	own, err := p.WithKey(text)
	return err == nil && bytes.Equal(own.Key, p.Key)
}
