package revocation

import (
	"crypto/ed25519"
	"crypto/rand"
	"encoding/binary"
	"testing"

	"golang.org/x/crypto/ssh"
)

func TestListOfKeysInText(t *testing.T) {
	const line = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEB\n"
	key, _, _, _, err := ssh.ParseAuthorizedKey([]byte(line))
	if err != nil {
		t.Fatal(err)
	}
	if list, err := Parse([]byte("# lost\n\n" + line)); err != nil || !list.Revokes(key) {
		t.Errorf("the key is not revoked: %v", err)
	}
	signer, err := ssh.NewSignerFromKey(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)))
	if err != nil {
		t.Fatal(err)
	}
	certificate := &ssh.Certificate{Key: key, CertType: ssh.UserCert, ValidPrincipals: []string{"a"}}
	if err := certificate.SignCert(rand.Reader, signer); err != nil {
		t.Fatal(err)
	}
	list, err := Parse(ssh.MarshalAuthorizedKey(certificate))
	if err != nil || !list.Revokes(certificate) || !list.Revokes(key) || list.Revokes(signer.PublicKey()) {
		t.Errorf("a line with a certificate does not revoke just that and its key: %v", err)
	}
	if !refuses([]byte("restrict "+line)) || !refuses([]byte(line[:40])) {
		t.Error("a line that is no key is accepted")
	}
}

// What cannot be read may revoke a key, so no list is read in part.
func TestDamagedListsAreRefused(t *testing.T) {
	sized := func(text string) string { return string(binary.BigEndian.AppendUint32(nil, uint32(len(text)))) + text }
	section := func(kind byte, text string) string { return string([]byte{kind}) + sized(text) }
	const serial = "\x00\x00\x00\x00\x00\x00\x00\x01"
	rest := serial + serial + serial + sized("") + sized("")
	header := magic + "\x00\x00\x00\x01" + rest
	certificates := func(parts string) string { return header + section(sectionCertificates, sized("")+sized("")+parts) }
	for name, text := range map[string]string{
		"another format":     magic + "\x00\x00\x00\x02" + rest,
		"a short header":     header[:len(header)-4],
		"an unknown section": header + section(99, ""),
		"no section":         header + string([]byte{sectionKeys}),
		"a cut section":      header + section(sectionKeys, sized("key"))[:5],
		"a short key":        header + section(sectionKeys, sized("key")[:5]),
		"no CA":              header + section(sectionCertificates, sized("")),
		"an unknown part":    certificates(section(99, "")),
		"no part":            certificates(string([]byte{partSerials})),
		"a short serial":     certificates(section(partSerials, serial[:7])),
		"half a range":       certificates(section(partRange, serial)),
		"no bitmap":          certificates(section(partBitmap, serial)),
		"a short ID":         certificates(section(partKeyIDs, sized("id")[:5])),
	} {
		if !refuses([]byte(text)) {
			t.Errorf("a list with %s is accepted", name)
		}
	}
	if refuses([]byte(certificates(section(partRange, serial+serial)))) {
		t.Error("a whole list is refused")
	}
}
