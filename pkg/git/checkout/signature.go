package checkout

import (
	"bytes"
	"errors"
	"fmt"
	"strings"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/object"
	"github.com/hiddeco/sshsig"
	"golang.org/x/crypto/ssh"

	"github.com/corebox-os/corebox/pkg/model/gitsource"
)

// verify accepts a commit that one of the signers has signed, and any commit if there are none.
func verify(commit *object.Commit, signers gitsource.Signers) error {
	switch {
	case signers.Count() == 0:
		return nil
	case commit.PGPSignature == "":
		return errors.New("it is not signed")
	case strings.HasPrefix(commit.PGPSignature, "-----BEGIN SSH SIGNATURE-----"):
		return verifySSH(commit, signers.SSH)
	}
	for _, keys := range signers.PGP {
		if _, err := commit.Verify(keys); err == nil {
			return nil
		}
	}
	return errors.New("it has no valid signature by one of --signers")
}

func verifySSH(commit *object.Commit, keys []string) error {
	signature, err := sshsig.Unarmor([]byte(commit.PGPSignature))
	if err != nil {
		return fmt.Errorf("its signature is damaged: %w", err)
	}
	signed := new(plumbing.MemoryObject)
	if err := commit.EncodeWithoutSignature(signed); err != nil {
		return err
	}
	text, err := signed.Reader()
	if err != nil {
		return err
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
