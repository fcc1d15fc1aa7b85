package sshd

import (
	"bytes"
	"errors"
	"io/fs"
	"time"

	"golang.org/x/crypto/ssh"

	"github.com/corebox-os/corebox/pkg/account"
	"github.com/corebox-os/corebox/pkg/internal/sshconfig"
	"github.com/corebox-os/corebox/pkg/session"
	"github.com/corebox-os/corebox/pkg/sshd/authorized"
)

// A doorman checks who somebody is.
type doorman struct {
	*connection
	user  string // who they last said they are
	tried int    // keys
}

// An admission is what the doorman remembers of a key that fits.
type admission struct {
	person   session.Person
	rights   authorized.Rights
	login    sshconfig.Login
	settings sshconfig.Settings
}

// config allows nothing that a client of the last ten years could not do better.
func (d *doorman) config(keys []ssh.Signer) *ssh.ServerConfig {
	config := &ssh.ServerConfig{
		Config:                    d.server.transport(),
		MaxAuthTries:              d.server.config.Global().Number("maxauthtries", 6),
		PublicKeyAuthAlgorithms:   signatureAlgorithms(),
		ServerVersion:             "SSH-2.0-corebox",
		PublicKeyCallback:         d.check,
		VerifiedPublicKeyCallback: d.welcome,
	}
	for _, key := range keys {
		config.AddHostKey(key)
	}
	return config
}

func (s *Server) transport() ssh.Config {
	global := s.config.Global()
	return ssh.Config{
		KeyExchanges: global.Algorithms("kexalgorithms",
			ssh.KeyExchangeMLKEM768X25519, ssh.KeyExchangeCurve25519, "curve25519-sha256@libssh.org",
			ssh.KeyExchangeECDHP256, ssh.KeyExchangeECDHP384, ssh.KeyExchangeECDHP521,
		),
		Ciphers: global.Algorithms("ciphers",
			ssh.CipherAES128GCM, ssh.CipherAES256GCM, ssh.CipherChaCha20Poly1305,
			ssh.CipherAES128CTR, ssh.CipherAES192CTR, ssh.CipherAES256CTR,
		),
		MACs: global.Algorithms("macs", ssh.HMACSHA256ETM, ssh.HMACSHA512ETM),
	}
}

// check says whether a key belongs to a user, before its owner has shown that they have it.
func (d *doorman) check(client ssh.ConnMetadata, key ssh.PublicKey) (*ssh.Permissions, error) {
	d.user = client.User()
	d.tried++
	log := d.log.WithField("user", d.user).WithField("key", ssh.FingerprintSHA256(key))
	person, err := session.Find(d.server.files(), d.user)
	if err != nil {
		if !errors.Is(err, account.ErrUnknown) {
			log.WithError(err).Error("cannot look up a user")
		}
		return nil, err
	}
	login, err := d.login(person)
	if err != nil {
		return nil, err
	}
	a := admission{person: person, login: login, settings: d.server.config.For(login)}
	if certificate, ok := key.(*ssh.Certificate); ok {
		return d.checkCertificate(client, certificate, a)
	}
	text, err := d.server.readKeys(person.User, a.settings)
	if err != nil {
		log.WithError(err).Warn("ignored an authorized keys file")
	}
	a.rights, err = authorized.Find(text, key, d.from.Addr(), time.Now())
	if err != nil {
		if !errors.Is(err, authorized.ErrUnlisted) {
			log.WithError(err).Warn("refused a key that is listed")
		}
		return nil, err
	}
	return admit(&ssh.Permissions{}, a), nil
}

// checkCertificate lets in whom an authority in etc/ssh/user_ca.pub has signed for.
func (d *doorman) checkCertificate(client ssh.ConnMetadata, certificate *ssh.Certificate, a admission) (*ssh.Permissions, error) {
	authorities, _ := fs.ReadFile(d.server.files(), a.settings.Args("trustedusercakeys", defaultUserCA)[0])
	checker := ssh.CertChecker{
		SupportedCriticalOptions: []string{"force-command"},
		IsUserAuthority: func(signer ssh.PublicKey) bool {
			for rest := authorities; ; {
				key, _, options, more, err := ssh.ParseAuthorizedKey(rest)
				if err != nil {
					return false
				}
				if len(options) == 0 && bytes.Equal(key.Marshal(), signer.Marshal()) {
					return true
				}
				rest = more
			}
		},
	}
	signed, err := checker.Authenticate(client, certificate)
	if err != nil {
		d.log.WithField("user", d.user).WithError(err).Warn("refused a certificate")
		return nil, err
	}
	may := func(extension string) bool { _, ok := signed.Extensions[extension]; return ok }
	a.rights = authorized.Rights{
		Command:    signed.CriticalOptions["force-command"],
		Terminal:   may("permit-pty"),
		Forwarding: may("permit-port-forwarding"),
		Agent:      may("permit-agent-forwarding"),
	}
	return admit(signed, a), nil
}

type admissionKey struct{}

func admit(p *ssh.Permissions, a admission) *ssh.Permissions {
	return &ssh.Permissions{
		CriticalOptions: p.CriticalOptions, // the library holds source-address
		Extensions:      p.Extensions,
		ExtraData:       map[any]any{admissionKey{}: a},
	}
}

// welcome lets somebody in who has shown that the key is theirs.
func (d *doorman) welcome(client ssh.ConnMetadata, key ssh.PublicKey, p *ssh.Permissions, algorithm string) (*ssh.Permissions, error) {
	a := p.ExtraData[admissionKey{}].(admission)
	log := d.log.WithField("user", a.person.Name)
	if err := a.person.Refusal(d.server.files(), time.Now()); err != nil {
		log.WithError(err).Warn("refused a user with a valid key")
		return nil, &ssh.BannerError{Err: err, Message: err.Error() + "\n"}
	}
	rights, err := a.permit(key, algorithm)
	if err != nil {
		log.WithError(err).Warn("refused a valid key")
		return nil, err
	}
	d.person, d.rights, d.settings = a.person, rights, a.settings
	d.log = log
	log.WithField("key", ssh.FingerprintSHA256(key)).Info("logged in")
	return p, nil
}
