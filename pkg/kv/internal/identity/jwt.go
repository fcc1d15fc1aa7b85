package identity

import (
	"crypto"
	"crypto/ed25519"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/corebox-os/corebox/pkg/kv/internal/auth"
)

// A signer makes and reads JSON Web Tokens with the claims that etcd uses: username,
// revision and exp.
type signer struct {
	method jwt.SigningMethod
	key    any // to sign with; nil when there is only a public key
	public any // to verify with
	ttl    time.Duration
}

var errVerifyOnly = status.Error(codes.Unknown, "auth: token signing attempted with verify-only key")

// newSigner takes the options of --auth-token=jwt: sign-method, pub-key, priv-key and ttl.
func newSigner(options string) (*signer, error) {
	given := map[string]string{"ttl": "5m"}
	for option := range strings.SplitSeq(options, ",") {
		name, value, ok := strings.Cut(option, "=")
		if !ok {
			return nil, fmt.Errorf("%q is not of the form option=value", option)
		}
		given[name] = value
	}
	s := &signer{method: jwt.GetSigningMethod(given["sign-method"])}
	if s.method == nil || s.method == jwt.SigningMethodNone {
		return nil, fmt.Errorf("sign-method %q is unknown; use for example RS256, ES256, EdDSA or HS256", given["sign-method"])
	}
	var err error
	if s.ttl, err = time.ParseDuration(given["ttl"]); err != nil {
		return nil, fmt.Errorf("ttl: %w", err)
	}
	private, err := read(given["priv-key"])
	if err != nil {
		return nil, err
	}
	public, err := read(given["pub-key"])
	if err != nil {
		return nil, err
	}
	return s, s.setKeys(private, public)
}

func read(path string) ([]byte, error) {
	if path == "" {
		return nil, nil
	}
	return os.ReadFile(path)
}

// setKeys reads the keys as the method wants them.
func (s *signer) setKeys(private, public []byte) error {
	if _, ok := s.method.(*jwt.SigningMethodHMAC); ok {
		if len(private) == 0 {
			return errors.New("priv-key has no key")
		}
		s.key, s.public = private, private
		return nil
	}
	if private != nil {
		key, err := s.parsePrivate(private)
		if err != nil {
			return fmt.Errorf("priv-key: %w", err)
		}
		s.key, s.public = key, key.Public()
	}
	if public != nil {
		key, err := s.parsePublic(public)
		if err != nil {
			return fmt.Errorf("pub-key: %w", err)
		}
		if s.key != nil && !key.Equal(s.public) {
			return errors.New("pub-key and priv-key are not a pair")
		}
		s.public = key
	}
	if s.public == nil {
		return errors.New("neither priv-key nor pub-key is given")
	}
	return nil
}

func (s *signer) parsePrivate(pem []byte) (crypto.Signer, error) {
	switch s.method.(type) {
	case *jwt.SigningMethodECDSA:
		return jwt.ParseECPrivateKeyFromPEM(pem)
	case *jwt.SigningMethodEd25519:
		key, err := jwt.ParseEdPrivateKeyFromPEM(pem)
		if err != nil {
			return nil, err
		}
		return key.(ed25519.PrivateKey), nil
	}
	return jwt.ParseRSAPrivateKeyFromPEM(pem)
}

func (s *signer) parsePublic(pem []byte) (interface{ Equal(crypto.PublicKey) bool }, error) {
	switch s.method.(type) {
	case *jwt.SigningMethodECDSA:
		return jwt.ParseECPublicKeyFromPEM(pem)
	case *jwt.SigningMethodEd25519:
		key, err := jwt.ParseEdPublicKeyFromPEM(pem)
		if err != nil {
			return nil, err
		}
		return key.(ed25519.PublicKey), nil
	}
	return jwt.ParseRSAPublicKeyFromPEM(pem)
}

type claims struct {
	Username string   `json:"username"`
	Revision *float64 `json:"revision"`
	jwt.RegisteredClaims
}

func (s *signer) sign(caller auth.Caller) (string, error) {
	if s.key == nil {
		return "", errVerifyOnly
	}
	revision := float64(caller.Revision)
	return jwt.NewWithClaims(s.method, claims{
		caller.Name, &revision, jwt.RegisteredClaims{ExpiresAt: jwt.NewNumericDate(time.Now().Add(s.ttl))},
	}).SignedString(s.key)
}

func (s *signer) verify(token string) (auth.Caller, error) {
	var c claims
	_, err := jwt.ParseWithClaims(token, &c, func(*jwt.Token) (any, error) { return s.public, nil }, jwt.WithValidMethods([]string{s.method.Alg()}))
	if err != nil {
		return auth.Caller{}, err
	}
	if c.Username == "" || c.Revision == nil || *c.Revision < 0 {
		return auth.Caller{}, errors.New("the token has no username or no revision")
	}
	return auth.Caller{Name: c.Username, Revision: uint64(*c.Revision)}, nil
}
