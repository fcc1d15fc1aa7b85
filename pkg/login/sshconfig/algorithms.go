package sshconfig

import (
	"crypto/rsa"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/crypto/ssh"

	"github.com/corebox-os/corebox/pkg/login/authorized"
)

const certificateSuffix = "-cert-v01@openssh.com"

// A catalog has the algorithms that a keyword may name.
type catalog struct {
	standard []string // in use unless the keyword leaves them out
	foreign  []string // OpenSSH has them, and we do not
	patterns bool     // names may have wildcards
}

// SignatureAlgorithms are those accepted from users and CAs: none with SHA-1.
func SignatureAlgorithms() []string {
	return []string{
		ssh.KeyAlgoED25519, ssh.KeyAlgoSKED25519, ssh.KeyAlgoSKECDSA256,
		ssh.KeyAlgoECDSA256, ssh.KeyAlgoECDSA384, ssh.KeyAlgoECDSA521, ssh.KeyAlgoRSASHA512, ssh.KeyAlgoRSASHA256,
	}
}

// CertificateAlgorithm returns the name that a signature algorithm has for certificates.
func CertificateAlgorithm(plain string) string {
	return strings.TrimSuffix(strings.TrimSuffix(plain, certificateSuffix), "@openssh.com") + certificateSuffix
}

func withCertificates(plain ...string) []string {
	all := slices.Clone(plain)
	for _, name := range plain {
		all = append(all, CertificateAlgorithm(name))
	}
	return all
}

func catalogOf(key string) (c catalog, ok bool) {
	foreignKeys := withCertificates("ssh-rsa", "ssh-dss", "webauthn-sk-ecdsa-sha2-nistp256@openssh.com")
	switch key {
	case "ciphers":
		c.standard = []string{
			ssh.CipherAES128GCM, ssh.CipherAES256GCM, ssh.CipherChaCha20Poly1305, ssh.CipherAES128CTR, ssh.CipherAES192CTR, ssh.CipherAES256CTR,
		}
		c.foreign = strings.Fields("3des-cbc aes128-cbc aes192-cbc aes256-cbc")
	case "macs":
		c.standard = []string{ssh.HMACSHA256ETM, ssh.HMACSHA512ETM, ssh.HMACSHA256, ssh.HMACSHA512}
		c.foreign = strings.Fields(`hmac-sha1 hmac-sha1-96 hmac-md5 hmac-md5-96 umac-64@openssh.com umac-128@openssh.com
			hmac-sha1-etm@openssh.com hmac-sha1-96-etm@openssh.com hmac-md5-etm@openssh.com hmac-md5-96-etm@openssh.com
			umac-64-etm@openssh.com umac-128-etm@openssh.com`)
	case "kexalgorithms":
		c.standard = []string{
			ssh.KeyExchangeMLKEM768X25519, ssh.KeyExchangeCurve25519, "curve25519-sha256@libssh.org",
			ssh.KeyExchangeECDHP256, ssh.KeyExchangeECDHP384, ssh.KeyExchangeECDHP521,
		}
		c.foreign = strings.Fields(`diffie-hellman-group1-sha1 diffie-hellman-group14-sha1 diffie-hellman-group14-sha256
			diffie-hellman-group16-sha512 diffie-hellman-group18-sha512 diffie-hellman-group-exchange-sha1
			diffie-hellman-group-exchange-sha256 sntrup761x25519-sha512 sntrup761x25519-sha512@openssh.com`)
	case "pubkeyacceptedalgorithms", "hostkeyalgorithms", "hostbasedacceptedalgorithms":
		c = catalog{standard: withCertificates(SignatureAlgorithms()...), foreign: foreignKeys, patterns: true}
	case "casignaturealgorithms":
		c = catalog{standard: SignatureAlgorithms(), foreign: slices.Concat(foreignKeys, withCertificates(SignatureAlgorithms()...)), patterns: true}
	default:
		return c, false
	}
	return c, true
}

// splitAlgorithms takes a list apart. Its operator is "+", "-", "^" or empty.
func splitAlgorithms(list string) (operator string, names []string) {
	if strings.IndexAny(list, "+-^") == 0 {
		operator, list = list[:1], list[1:]
	}
	return operator, strings.Split(list, ",")
}

// choose returns the algorithms that a list leaves. It is never nil.
func (c catalog) choose(list string) []string {
	operator, names := splitAlgorithms(list)
	chosen := []string{}
	for _, name := range c.standard {
		isChosen := matchList(names, name)
		switch operator {
		case "-":
			isChosen = !isChosen
		case "+", "^":
			isChosen = true
		}
		if isChosen {
			chosen = append(chosen, name)
		}
	}
	return chosen
}

// Algorithms returns those that a keyword such as "ciphers" leaves. It is never nil.
func (s Settings) Algorithms(key string) []string {
	c, _ := catalogOf(key)
	if s[key] == nil {
		return c.standard
	}
	return c.choose(s.Value(key))
}

func checkAlgorithmNames(d Directive) error {
	c, ok := catalogOf(d.Key)
	if !ok {
		return nil
	}
	operator, names := splitAlgorithms(d.Args[0])
	if operator == "-" {
		return nil
	}
	known := slices.Concat(c.standard, c.foreign)
	for _, name := range names {
		isPattern := c.patterns && matchAny(name, known)
		if !isPattern && !slices.Contains(known, name) {
			return fmt.Errorf("unknown algorithm %q", name)
		}
	}
	return nil
}

// unsupportedAlgorithms warns of those that a directive adds in vain. A whole list may name
// them beside ours, as hardening guides do.
func unsupportedAlgorithms(d Directive) string {
	c, _ := catalogOf(d.Key)
	operator, names := splitAlgorithms(d.Args[0])
	names = slices.DeleteFunc(names, func(name string) bool { return !slices.Contains(c.foreign, name) })
	if len(names) == 0 || operator == "" || operator == "-" {
		return ""
	}
	return "not supported: " + strings.Join(names, ", ")
}

// CheckKey says why a key or certificate is not accepted with a signature algorithm, or is nil.
func (s Settings) CheckKey(key ssh.PublicKey, algorithm string) error {
	isFIDO := strings.HasPrefix(key.Type(), "sk-")
	options := s.Args("pubkeyauthoptions")
	if isFIDO && containsFold(options, "verify-required") {
		return fmt.Errorf("cannot check verify-required for a key of type %s", key.Type())
	}
	if certificate, ok := key.(*ssh.Certificate); ok {
		_, waivesTouch := certificate.Extensions["no-touch-required"]
		if isFIDO && waivesTouch && containsFold(options, "touch-required") {
			return fmt.Errorf("the certificate %q waives the touch that PubkeyAuthOptions requires", certificate.KeyId)
		}
		if format := certificate.Signature.Format; !slices.Contains(s.Algorithms("casignaturealgorithms"), format) {
			return fmt.Errorf("the CA signed with %s, which is not accepted", format)
		}
		key, algorithm = certificate.Key, CertificateAlgorithm(algorithm)
	}
	if !slices.Contains(s.Algorithms("pubkeyacceptedalgorithms"), algorithm) {
		return fmt.Errorf("%s is not in PubkeyAcceptedAlgorithms", algorithm)
	}
	return s.checkRSASize(key)
}

func (s Settings) checkRSASize(key ssh.PublicKey) error {
	plain, ok := key.(ssh.CryptoPublicKey)
	if !ok {
		return nil
	}
	least := max(s.Number("requiredrsasize"), 1024)
	if key, ok := plain.CryptoPublicKey().(*rsa.PublicKey); ok && key.N.BitLen() < least {
		return fmt.Errorf("the RSA key has fewer than %d bits", least)
	}
	return nil
}

// algorithmsOf returns the signature algorithms of a plain key.
func algorithmsOf(key ssh.PublicKey) []string {
	if key.Type() == ssh.KeyAlgoRSA {
		return []string{ssh.KeyAlgoRSASHA512, ssh.KeyAlgoRSASHA256}
	}
	return []string{key.Type()}
}

func matchAny(pattern string, names []string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return authorized.MatchName(pattern, name) })
}
