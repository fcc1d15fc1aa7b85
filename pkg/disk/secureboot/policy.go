package secureboot

import (
	"crypto"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"encoding/json"

	"github.com/corebox-os/corebox/pkg/disk/uki"
)

const kernelPCR = 11

// measured returns the sections that systemd-stub measures, in its order.
func measured() []string {
	return []string{".linux", ".osrel", ".cmdline", ".initrd", ".ucode", ".splash", ".dtb", ".uname", ".sbat", ".pcrpkey", ".profile"}
}

// predictPCR returns PCR 11 as the stub leaves it. Of two sections with one name, the first counts.
func predictPCR(sections []uki.Section) []byte {
	value := make([]byte, sha256.Size)
	for _, name := range measured() {
		data := find(sections, name)
		if data == nil {
			continue
		}
		value = sum256(value, sum256([]byte(name+"\x00")))
		value = sum256(value, sum256(data))
	}
	return value
}

// policyDigest is that of a session after TPM2_PolicyPCR on PCR 11 (TPM 2.0 Library, part 3, 23.7).
func policyDigest(value []byte) []byte {
	const (
		command = "\x00\x00\x01\x7f"
		// One bank, SHA-256, and a bitmap of three bytes.
		selection = "\x00\x00\x00\x01" + "\x00\x0b" + "\x03\x00\x08\x00"
	)
	return sum256(make([]byte, sha256.Size), []byte(command+selection), sum256(value))
}

// A signedPolicy is an entry of .pcrsig, as systemd-measure writes it.
type signedPolicy struct {
	PCRs        []int  `json:"pcrs"`
	Fingerprint string `json:"pkfp"`
	Policy      string `json:"pol"`
	Signature   []byte `json:"sig"`
}

// signPolicy returns the section .pcrsig for a value of PCR 11.
func (k *Keys) signPolicy(value []byte) ([]byte, error) {
	key, err := k.private(Policy, k.policy)
	if err != nil {
		return nil, err
	}
	policy := policyDigest(value)
	signature, err := key.Sign(rand.Reader, sum256(policy), crypto.SHA256)
	if err != nil {
		return nil, err
	}
	return json.Marshal(map[string][]signedPolicy{"sha256": {{
		PCRs: []int{kernelPCR}, Fingerprint: hex.EncodeToString(sum256(x509.MarshalPKCS1PublicKey(k.policy))),
		Policy: hex.EncodeToString(policy), Signature: signature,
	}}})
}
