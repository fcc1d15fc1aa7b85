package checkout

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/object"
	"github.com/hiddeco/sshsig"
	"golang.org/x/crypto/ssh"

	"github.com/corebox-os/corebox/pkg/model/gitsource"
)

// verify accepts a commit that one of the signers has signed, and any commit if there are none.
func verify(commit *object.Commit, signers gitsource.Signers, now time.Time) error {
	switch {
	case signers.Count() == 0:
		return nil
	case commit.PGPSignature == "":
		return errors.New("it is not signed")
	}
	signed := new(plumbing.MemoryObject)
	if err := commit.EncodeWithoutSignature(signed); err != nil {
		return err
	}
	text, err := signed.Reader()
	if err != nil {
		return err
	}
	switch kind, _, _ := strings.Cut(commit.PGPSignature, "\n"); strings.TrimSpace(kind) {
	case "-----BEGIN SSH SIGNATURE-----":
		return verifySSH(text, commit.PGPSignature, signers.SSH)
	case "-----BEGIN SIGNED MESSAGE-----":
		return errors.New("it has an X.509 signature, and only SSH and OpenPGP are supported")
	}
	return verifyPGP(text, commit.PGPSignature, signers.PGP, now)
}

func verifySSH(text io.Reader, armored string, keys []string) error {
	signature, err := sshsig.Unarmor([]byte(armored))
	if err != nil {
		return fmt.Errorf("its signature is damaged: %w", err)
	}
	for _, line := range keys {
		key, _, _, _, err := ssh.ParseAuthorizedKey([]byte(line))
		if err != nil || !bytes.Equal(key.Marshal(), signature.PublicKey.Marshal()) {
			continue
		}
		if err := sshsig.Verify(text, signature, key, signature.HashAlgorithm, "git"); err != nil {
			return fmt.Errorf("its signature is not valid: %w", err)
		}
		return nil
	}
	return fmt.Errorf("it is signed with the key %s, which is not one of --signers", ssh.FingerprintSHA256(signature.PublicKey))
}
