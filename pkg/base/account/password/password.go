// Package password checks and makes the password hashes of shadow (crypt(5)): yescrypt,
// which Debian makes, and SHA-512 and SHA-256, which provisioning tools make. It stands
// apart from package account because its libraries are heavier.
package password

import (
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"fmt"
	"strings"

	"github.com/go-crypt/crypt/algorithm/shacrypt"
	"github.com/go-crypt/x/yescrypt"
)

// MaxLength is the longest password that is hashed at all, as in libxcrypt.
const MaxLength = 511

// ErrUnsupported is the error for a hash of a kind that is not among ours.
var ErrUnsupported = errors.New("unsupported kind of password hash")

// Matches says whether a password belongs to a hash.
func Matches(hash, password string) (bool, error) {
	if len(password) > MaxLength {
		return false, nil
	}
	switch {
	case strings.HasPrefix(hash, "$y$"):
		got, err := yescrypt.Hash([]byte(password), []byte(hash))
		if err != nil {
			return false, err
		}
		return subtle.ConstantTimeCompare(got, []byte(hash)) == 1, nil
	case strings.HasPrefix(hash, "$6$"), strings.HasPrefix(hash, "$5$"):
		digest, err := shacrypt.Decode(hash)
		if err != nil {
			return false, err
		}
		return digest.MatchAdvanced(password)
	}
	return false, ErrUnsupported
}

// Hash makes a yescrypt hash at the cost that libxcrypt has as its default.
func Hash(password string) (string, error) {
	if len(password) > MaxLength {
		return "", fmt.Errorf("more than %d bytes", MaxLength)
	}
	salt := make([]byte, 16)
	rand.Read(salt)
	hash, err := yescrypt.Hash([]byte(password), append([]byte("$y$j9T$"), yescrypt.Encode64(salt)...))
	return string(hash), err
}
