// Package anchors reads the files that say which Git server and which signers a cluster trusts. `nodectl follow` calls it.
// It keeps only public keys and certificates, because every role can read the settings.
package anchors

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/crypto/ssh"

	"github.com/corebox-os/corebox/pkg/model/gitsource"
)

// CAs returns the certificates of a PEM file.
func CAs(text []byte) (string, error) {
	var kept []byte
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "CERTIFICATE" {
			continue
		}
		if _, err := x509.ParseCertificate(block.Bytes); err != nil {
			return "", err
		}
		kept = append(kept, pem.EncodeToMemory(block)...)
	}
	if kept == nil {
		return "", errors.New("it has no certificate in PEM")
	}
	return string(kept), nil
}

func lineOf(key ssh.PublicKey) string {
	return strings.TrimSpace(string(ssh.MarshalAuthorizedKey(key)))
}

const (
	pgpBegin = "-----BEGIN PGP PUBLIC KEY BLOCK-----"
	pgpEnd   = "-----END PGP PUBLIC KEY BLOCK-----"
)

// Signers takes public SSH keys, also as lines of git's allowed_signers file, and armored OpenPGP keys.
func Signers(text []byte) (all gitsource.Signers, err error) {
	block := "" // the OpenPGP keys that are being read
	for i, line := range strings.Split(string(text), "\n") {
		line = strings.TrimSpace(line)
		switch {
		case line == pgpEnd && block != "":
			block += line + "\n"
			if !hasPublicKeys(block) {
				return gitsource.Signers{}, fmt.Errorf("the block that ends in line %d is damaged, or has no public OpenPGP key", i+1)
			}
			all.PGP, block = append(all.PGP, block), ""
		case line == pgpBegin, block != "":
			block += line + "\n"
		case line != "" && !strings.HasPrefix(line, "#"):
			key, err := signerKey(line)
			if err != nil {
				return gitsource.Signers{}, fmt.Errorf("line %d %w", i+1, err)
			}
			all.SSH = append(all.SSH, key)
		}
	}
	if block != "" || all.Count() == 0 {
		return gitsource.Signers{}, errors.New("it has no public key, or only a part of one")
	}
	return all, nil
}

// signerKey refuses the options that would limit a key, because the cluster would not obey them.
func signerKey(line string) (string, error) {
	fields := strings.Fields(line)
	for at := range len(fields) - 1 {
		key, _, options, _, err := ssh.ParseAuthorizedKey([]byte(fields[at] + " " + fields[at+1]))
		if err != nil || len(options) > 0 {
			continue
		}
		limits := fields[:at]
		if at > 0 && !isOption(fields[0]) { // it has the principals
			limits = limits[1:]
		}
		if len(limits) > 0 && !slices.Equal(limits, []string{`namespaces="git"`}) {
			return "", errors.New(`has other options than namespaces="git", which are not supported`)
		}
		return lineOf(key), nil
	}
	return "", errors.New("has no public SSH key")
}

func isOption(field string) bool {
	return strings.Contains(field, `="`) || strings.HasPrefix(field, "@") || strings.HasPrefix(field, "cert-authority")
}
