package checkout

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/ProtonMail/go-crypto/openpgp"
	"github.com/ProtonMail/go-crypto/openpgp/armor"
	pgperrors "github.com/ProtonMail/go-crypto/openpgp/errors"
	"github.com/ProtonMail/go-crypto/openpgp/packet"
)

var errAhead = errors.New("the signer's clock is ahead, or the replica's is behind")

// verifyPGP accepts a signature only if no block revokes its key, and the newest copy of that key has not expired.
func verifyPGP(text io.Reader, armored string, blocks []string, now time.Time) error {
	packets, signatures, err := readBlock(armored)
	if err != nil || len(signatures) != 1 || signatures[0].IssuerKeyId == nil {
		return errors.New("its signature is damaged, or there are several")
	}
	signature, id := signatures[0], *signatures[0].IssuerKeyId
	keys, statements, err := readSigners(blocks)
	if err != nil {
		return err
	}
	copies := keys.KeysByIdUsage(id, packet.KeyFlagSign)
	if len(copies) == 0 {
		return fmt.Errorf("it is signed with the key %016X, which is not one of --signers; if that is a new subkey, export its key again", id)
	}
	key := slices.MaxFunc(copies, func(a, b openpgp.Key) int { return lastChange(a).Compare(lastChange(b)) })
	_, err = openpgp.CheckDetachedSignature(openpgp.EntityList{key.Entity}, text, bytes.NewReader(packets), &packet.Config{Time: func() time.Time { return now }})
	isRevoked := slices.ContainsFunc(statements, func(s *packet.Signature) bool { return revokes(s, key) })
	isOutOfTime := errors.Is(err, pgperrors.ErrSignatureExpired) || errors.Is(err, pgperrors.ErrKeyExpired)
	switch {
	case isRevoked, errors.Is(err, pgperrors.ErrKeyRevoked):
		return fmt.Errorf("it is signed with the key %016X, which is revoked", id)
	case err == nil:
		return nil
	case isOutOfTime && signature.CreationTime.After(now):
		return fmt.Errorf("its signature is dated %s: %w", signature.CreationTime.UTC().Format(time.RFC3339), errAhead)
	case errors.Is(err, pgperrors.ErrKeyExpired):
		return fmt.Errorf("it is signed with the key %016X, which has expired; if that was extended, export it again for --signers", id)
	}
	return fmt.Errorf("its signature is not valid: %w", err)
}

// lastChange tells the copies of a key apart. Its owner signs it again for each change.
func lastChange(key openpgp.Key) time.Time {
	primary, _ := key.Entity.PrimarySelfSignature()
	if primary != nil && primary.CreationTime.After(key.SelfSignature.CreationTime) {
		return primary.CreationTime
	}
	return key.SelfSignature.CreationTime
}

// revokes ignores a revocation's date and reason, because whoever has the key can backdate a commit.
func revokes(s *packet.Signature, key openpgp.Key) bool {
	switch s.SigType {
	case packet.SigTypeKeyRevocation:
		return key.Entity.PrimaryKey.VerifyRevocationSignature(s) == nil
	case packet.SigTypeSubkeyRevocation:
		return key.Entity.PrimaryKey.VerifySubkeyRevocationSignature(s, key.PublicKey) == nil
	}
	return false
}

// readSigners returns the keys and the signatures of all blocks. A damaged block is an error, because it may have had a revocation.
func readSigners(blocks []string) (keys openpgp.EntityList, statements []*packet.Signature, err error) {
	for i, block := range blocks {
		packets, signatures, err := readBlock(block)
		if err != nil {
			return nil, nil, fmt.Errorf("cannot read OpenPGP block %d of --signers: %w", i+1, err)
		}
		more, _ := openpgp.ReadKeyRing(bytes.NewReader(packets)) // a revocation certificate has no key
		keys, statements = append(keys, more...), append(statements, signatures...)
	}
	return keys, statements, nil
}

// readBlock returns the packets of an armored block, and the signatures among them. It skips the algorithms that are not supported.
func readBlock(armored string) (packets []byte, signatures []*packet.Signature, err error) {
	block, err := armor.Decode(strings.NewReader(armored))
	if err != nil {
		return nil, nil, err
	}
	packets, err = io.ReadAll(block.Body)
	if err != nil {
		return nil, nil, err
	}
	for reader := packet.NewReader(bytes.NewReader(packets)); ; {
		p, err := reader.Next()
		if errors.Is(err, io.EOF) {
			return packets, signatures, nil
		}
		if err != nil {
			return nil, nil, err
		}
		if signature, is := p.(*packet.Signature); is {
			signatures = append(signatures, signature)
		}
	}
}
