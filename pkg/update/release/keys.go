package release

import (
	"bytes"
	"cmp"
	"crypto"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/secure-systems-lab/go-securesystemslib/encrypted"
	"github.com/sigstore/sigstore/pkg/signature"
	"github.com/theupdateframework/go-tuf/v2/metadata"
)

// keyType is cosign's format: PKCS #8, encrypted with scrypt and NaCl's secretbox.
const keyType = "ENCRYPTED SIGSTORE PRIVATE KEY"

// A Cipher protects a key with a passphrase.
type Cipher interface {
	Encrypt(der, passphrase []byte) ([]byte, error)
	Decrypt(data, passphrase []byte) ([]byte, error)
}

type scrypt struct{}

func (scrypt) Encrypt(der, passphrase []byte) ([]byte, error) {
	return encrypted.Encrypt(der, passphrase)
}

func (scrypt) Decrypt(data, passphrase []byte) ([]byte, error) {
	return encrypted.Decrypt(data, passphrase)
}

const passphraseAttempts = 4

// Keys are the private keys at hand, one file each: an encrypted Ed25519 key, or the command
// that signs with an external one. A key is unlocked when it is first needed. Keys are not safe for concurrent use.
type Keys struct {
	// Dirs are searched in order. The first receives new keys, and holds the copy of
	// root.json against which the repository is verified before anything is signed.
	Dirs       []string
	Passphrase func(Prompt) ([]byte, error)
	Stderr     io.Writer // of external signers; may be nil
	Cipher     Cipher    // nil for that of keyType; only tests give another, because scrypt is slow by design

	unlocked map[string]signature.Signer // by key ID
}

// A Prompt asks for the passphrase of a key file.
type Prompt struct {
	Role  string
	File  string
	New   bool // the key is being created
	Retry bool // the last passphrase was wrong; returning it again gives up
}

// NewKeys returns the keys in one directory, all with one passphrase.
func NewKeys(dir, passphrase string) *Keys {
	return &Keys{Dirs: []string{dir}, Passphrase: func(Prompt) ([]byte, error) { return []byte(passphrase), nil }}
}

// KeyFile returns the name of a key's file.
func KeyFile(role, id string) string { return fmt.Sprintf("%s-%.12s.key", role, id) }

var errMissingKey = errors.New("missing key")

// signers unlocks as many of a role's keys as its threshold requires.
func (k *Keys) signers(root *rootMetadata, role string) ([]signature.Signer, error) {
	wanted := root.Signed.Roles[role]
	var signers []signature.Signer
	var missing []string
	var failure error
	for _, id := range wanted.KeyIDs {
		switch signer, err := k.unlock(role, id); {
		case errors.Is(err, errMissingKey):
			missing = append(missing, KeyFile(role, id))
		case err != nil:
			failure = err // the remaining keys may still reach the threshold
		default:
			signers = append(signers, signer)
		}
		if len(signers) == wanted.Threshold {
			return signers, nil
		}
	}
	if failure != nil {
		return nil, failure
	}
	err := fmt.Errorf("cannot sign the %s metadata with %d of %d required keys: %w %s in %s",
		role, len(signers), wanted.Threshold, errMissingKey, strings.Join(missing, " or "), strings.Join(k.Dirs, ", "))
	if role == metadata.ROOT {
		return nil, fmt.Errorf("%w; for keys on other hosts, use --request", err)
	}
	return nil, err
}

func (k *Keys) unlock(role, id string) (signature.Signer, error) {
	if signer := k.unlocked[id]; signer != nil {
		return signer, nil
	}
	for _, dir := range k.Dirs {
		file := filepath.Join(dir, KeyFile(role, id))
		data, err := os.ReadFile(file)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err == nil {
			err = k.decrypt(data, Prompt{Role: role, File: file})
		}
		if err == nil && k.unlocked[id] == nil {
			err = errors.New("it holds another key than its name says, or its signer now has another key")
		}
		if err != nil {
			return nil, fmt.Errorf("cannot unlock %s: %w", file, err)
		}
		return k.unlocked[id], nil
	}
	return nil, errMissingKey
}

func (k *Keys) decrypt(data []byte, prompt Prompt) error {
	block, _ := pem.Decode(data)
	if block != nil && block.Type == externalKeyType {
		return k.connect(block)
	}
	if block == nil || block.Type != keyType {
		return errors.New("it is not an encrypted private key")
	}
	var last []byte
	for range passphraseAttempts {
		passphrase, err := k.Passphrase(prompt)
		if err != nil {
			return err
		}
		if bytes.Equal(passphrase, last) {
			break
		}
		last, prompt.Retry = passphrase, true
		der, err := cmp.Or[Cipher](k.Cipher, scrypt{}).Decrypt(block.Bytes, passphrase)
		if err != nil {
			continue
		}
		key, err := x509.ParsePKCS8PrivateKey(der)
		private, ok := key.(ed25519.PrivateKey)
		if err != nil || !ok {
			return errors.New("it is not an Ed25519 key")
		}
		return k.rememberPrivate(private)
	}
	return errors.New("wrong passphrase, or the file is damaged")
}

func (k *Keys) rememberPrivate(private ed25519.PrivateKey) error {
	key, err := signature.LoadED25519Signer(private)
	if err != nil {
		return err
	}
	return k.remember(key)
}

func (k *Keys) remember(key signature.Signer) error {
	id, err := signerID(key)
	if err != nil {
		return err
	}
	if k.unlocked == nil {
		k.unlocked = map[string]signature.Signer{}
	}
	k.unlocked[id] = key
	return nil
}

func signerID(key signature.Signer) (string, error) {
	public, err := key.PublicKey()
	if err != nil {
		return "", err
	}
	return keyID(public)
}

// A newKey is a key file that is not written yet.
type newKey struct {
	file   string
	data   []byte
	public crypto.PublicKey
}

// replace gives each role new keys in root: those that are given, or else rootKeys generated
// ones for the root role and one for the others. It writes no file before it has every passphrase.
func (k *Keys) replace(root *rootMetadata, roles []string, rootKeys int, given map[string][]crypto.PublicKey) error {
	if err := checkGiven(root, given); err != nil {
		return err
	}
	var generated []newKey
	for _, role := range roles {
		for _, id := range slices.Clone(root.Signed.Roles[role].KeyIDs) {
			if err := root.Signed.RevokeKey(id, role); err != nil {
				return err
			}
		}
		count := 1
		if role == metadata.ROOT {
			count = rootKeys
		}
		publicKeys := slices.Clone(given[role])
		for len(publicKeys) < count {
			key, err := k.generate(role)
			if err != nil {
				return fmt.Errorf("cannot create a %s key: %w", role, err)
			}
			generated, publicKeys = append(generated, key), append(publicKeys, key.public)
		}
		for _, public := range publicKeys {
			key, err := metadata.KeyFromPublicKey(public)
			if err != nil {
				return err
			}
			if err := root.Signed.AddKey(key, role); err != nil {
				return err
			}
		}
	}
	return k.store(generated...)
}

// checkGiven refuses a key that would count twice, or survive its own revocation. Only a root
// key may stay, so that one holder can be replaced without the others.
func checkGiven(root *rootMetadata, given map[string][]crypto.PublicKey) error {
	seen := map[string]bool{}
	for role, keys := range given {
		for _, public := range keys {
			id, err := keyID(public)
			if err != nil {
				return err
			}
			stays := role == metadata.ROOT && slices.Contains(root.Signed.Roles[role].KeyIDs, id)
			inUse := root.Signed.Keys[id] != nil && !stays
			if seen[id] || inUse {
				return fmt.Errorf("cannot give the key %.12s to %s: it is named twice, or is in use already", id, role)
			}
			seen[id] = true
		}
	}
	return nil
}

func (k *Keys) generate(role string) (newKey, error) {
	public, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		return newKey{}, err
	}
	id, err := keyID(public)
	if err != nil {
		return newKey{}, err
	}
	file := filepath.Join(k.Dirs[0], KeyFile(role, id))
	passphrase, err := k.Passphrase(Prompt{Role: role, File: file, New: true})
	if err != nil {
		return newKey{}, err
	}
	if len(passphrase) == 0 {
		return newKey{}, errors.New("the passphrase is empty")
	}
	der, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		return newKey{}, err
	}
	sealed, err := cmp.Or[Cipher](k.Cipher, scrypt{}).Encrypt(der, passphrase)
	if err != nil {
		return newKey{}, err
	}
	return newKey{file: file, data: pem.EncodeToMemory(&pem.Block{Type: keyType, Bytes: sealed}), public: public}, k.rememberPrivate(private)
}
