package sshd

import (
	"errors"
	"io/fs"
	"slices"
	"strings"
	"time"

	"golang.org/x/crypto/ssh"

	"github.com/corebox-os/corebox/pkg/base/account"
	"github.com/corebox-os/corebox/pkg/login/authorized"
	"github.com/corebox-os/corebox/pkg/login/session"
	"github.com/corebox-os/corebox/pkg/login/sshconfig"
)

// A doorman checks who somebody is.
type doorman struct {
	*connection
	preAuth  ssh.ServerPreAuthConn
	user     string // who they last said they are
	tried    int    // keys
	requests int    // for authentication that have been answered
	failures int
	offered  ssh.PublicKey   // the last key that they tried
	refusal  error           // of the last key
	proven   []ssh.PublicKey // keys that they have shown to have
}

// An admission is what the doorman remembers of a key that fits.
type admission struct {
	person   session.Person
	rights   authorized.Rights
	login    sshconfig.Login
	settings sshconfig.Settings
}

// config allows nothing that a client of the last ten years could not do better.
func (d *doorman) config() (*ssh.ServerConfig, error) {
	global := d.server.config.Global()
	config := &ssh.ServerConfig{
		Config:                    global.Transport(),
		MaxAuthTries:              -1, // count does that, for each user
		PublicKeyAuthAlgorithms:   sshconfig.SignatureAlgorithms(),
		ServerVersion:             "SSH-2.0-corebox",
		PreAuthConnCallback:       func(conn ssh.ServerPreAuthConn) { d.preAuth = conn },
		BannerCallback:            d.banner,
		PublicKeyCallback:         d.check,
		VerifiedPublicKeyCallback: d.welcome,
		AuthLogCallback:           d.count,
	}
	if global.Has("versionaddendum") {
		config.ServerVersion += " " + global.Value("versionaddendum")
	}
	keys, err := d.server.hostKeys.signers(global.Algorithms("hostkeyalgorithms"))
	if len(keys) == 0 { // which the daemon has reported
		keys, err = d.server.hostKeys.signers(sshconfig.SignatureAlgorithms())
	}
	for _, key := range keys {
		config.AddHostKey(key)
	}
	return config, err
}

// settingsOf returns the settings for whom a client claims to be, who need not exist.
func (d *doorman) settingsOf(client ssh.ConnMetadata) sshconfig.Settings {
	login, _ := d.login(client.User()) // check reports the error
	return d.server.config.For(login)
}

func (d *doorman) banner(client ssh.ConnMetadata) string {
	const maxBanner = 32 << 10 // what every client takes in a packet
	settings := d.settingsOf(client)
	d.server.applyLogLevel(settings)
	if !settings.Has("banner") {
		return ""
	}
	text, err := fs.ReadFile(d.server.files(), sshconfig.Below(settings.Value("banner")))
	if err != nil {
		d.log.WithError(err).Warn("cannot read the banner")
	}
	return string(text[:min(len(text), maxBanner)])
}

// count ends the connection after MaxAuthTries failures. A client's first request, which asks
// for the methods, is none.
func (d *doorman) count(client ssh.ConnMetadata, method string, err error) {
	d.requests++
	d.user = client.User()
	_, isPartial := errors.AsType[*ssh.PartialSuccessError](err)
	isInquiry := method == "none" && d.requests == 1
	if err == nil || isPartial || isInquiry {
		return
	}
	if method == "publickey" {
		d.refusal = err
	}
	d.failures++
	if d.failures >= d.settingsOf(client).Number("maxauthtries") {
		_ = d.preAuth.SendAuthBanner("too many authentication failures\n") // the client may be gone
		_ = d.socket.Close()
	}
}

// check says whether a key belongs to a user, before its owner has shown that they have it.
func (d *doorman) check(client ssh.ConnMetadata, key ssh.PublicKey) (*ssh.Permissions, error) {
	d.user = client.User()
	d.tried++
	d.offered = key
	log := d.log.WithField("user", d.user).WithFields(keyFields(key))
	person, err := session.Find(d.server.files(), d.user)
	if err != nil {
		if !errors.Is(err, account.ErrUnknown) {
			log.WithError(err).Error("cannot look up a user")
		}
		return nil, err
	}
	login, err := d.login(person.Name)
	if err != nil {
		return nil, err
	}
	a := admission{person: person, login: login, settings: d.server.config.For(login)}
	if err := d.checkUnspent(key, a.settings); err != nil {
		log.WithError(err).Warn("refused a key")
		return nil, err
	}
	if certificate, ok := key.(*ssh.Certificate); ok {
		permissions, err := d.checkCertificate(client, certificate, a)
		if err != nil {
			log.WithError(err).Warn("refused a certificate")
		}
		return permissions, err
	}
	a.rights, err = d.findListed(key, a)
	if err != nil {
		if !errors.Is(err, authorized.ErrUnlisted) {
			log.WithError(err).Warn("refused a key that is listed")
		}
		return nil, err
	}
	permissions := &ssh.Permissions{}
	needsTouch := slices.ContainsFunc(a.settings.Args("pubkeyauthoptions"), func(option string) bool { return strings.EqualFold(option, "touch-required") })
	if a.rights.NoTouch && !needsTouch {
		permissions.Extensions = map[string]string{noTouch: ""}
	}
	return admit(permissions, a), nil
}

func (d *doorman) attempt(a admission) authorized.Login {
	return authorized.Login{User: a.person.Name, From: d.from.Addr(), Now: time.Now(), UseDNS: a.settings.AsksForDNS()}
}

// findListed asks the sources of keys in OpenSSH's order: files, TrustedUserCAKeys, AuthorizedKeysCommand.
func (d *doorman) findListed(key ssh.PublicKey, a admission) (authorized.Rights, error) {
	files, err := d.server.readKeys(a.person.User, a.settings)
	if err != nil {
		d.log.WithField("user", d.user).WithError(err).Warn("ignored an authorized keys file")
	}
	rights, err := findIn(files, d.attempt(a), key)
	certificate, isCertificate := key.(*ssh.Certificate)
	if err != nil && isCertificate && d.trusts(a, certificate.SignatureKey) {
		return d.findPrincipal(certificate, a)
	}
	if errors.Is(err, authorized.ErrUnlisted) && a.settings.Has("authorizedkeyscommand") {
		text, runErr := d.runKeyCommand("authorizedkeyscommand", a, key)
		if runErr != nil {
			d.log.WithField("user", d.user).WithError(runErr).Warn("cannot use AuthorizedKeysCommand")
			return authorized.Rights{}, authorized.ErrUnlisted
		}
		rights, err = findIn([]keyFile{{"AuthorizedKeysCommand", text}}, d.attempt(a), key)
	}
	if errors.Is(err, authorized.ErrUnlisted) && isCertificate {
		err = errors.New("the CA is neither in TrustedUserCAKeys nor on a cert-authority line")
	}
	return rights, err
}

// checkUnspent refuses a key that is revoked, or that has served for this login already.
func (d *doorman) checkUnspent(key ssh.PublicKey, settings sshconfig.Settings) error {
	revoked, err := settings.Revoked(d.server.files())
	if err != nil {
		return err
	}
	if revoked.Revokes(key) {
		return errors.New("the key is revoked")
	}
	if slices.ContainsFunc(d.proven, func(proven ssh.PublicKey) bool { return encode(plainKey(proven)) == encode(plainKey(key)) }) {
		return errors.New("AuthenticationMethods asks for another key")
	}
	return nil
}

// plainKey returns a key, or the one that it certifies.
func plainKey(key ssh.PublicKey) ssh.PublicKey {
	if certificate, ok := key.(*ssh.Certificate); ok {
		return certificate.Key
	}
	return key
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
	log := d.log.WithField("user", a.person.Name).WithFields(keyFields(key))
	if err := a.person.Refusal(d.server.files(), time.Now()); err != nil {
		log.WithError(err).Warn("refused a user with a valid key")
		return nil, &ssh.BannerError{Err: err, Message: err.Error() + "\n"}
	}
	rights, err := a.permit(key, algorithm)
	if err == nil && len(d.proven) > 0 {
		rights, err = rights.Intersect(d.rights)
	}
	if err != nil {
		log.WithError(err).Warn("refused a valid key")
		return nil, err
	}
	d.person, d.rights, d.settings = a.person, rights, a.settings
	d.proven = append(d.proven, key)
	if len(d.proven) < a.settings.KeysNeeded() {
		log.Info("accepted one of several keys")
		return nil, &ssh.PartialSuccessError{Next: ssh.ServerAuthCallbacks{PublicKeyCallback: d.check}}
	}
	d.log = d.log.WithField("user", a.person.Name)
	log.Info("logged in")
	return p, nil
}
