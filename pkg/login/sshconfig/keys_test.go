package sshconfig

import (
	"cmp"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/rsa"
	"encoding/pem"
	"fmt"
	"io/fs"
	"math/big"
	"slices"
	"syscall"
	"testing"
	"testing/fstest"

	"golang.org/x/crypto/ssh"

	"github.com/corebox-os/corebox/pkg/base/account"
)

// get is for calls that fail only if the test itself is broken.
func get[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func privateKey() ed25519.PrivateKey { return ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)) }

func publicKey() ssh.PublicKey { return get(ssh.NewPublicKey(privateKey().Public())) }

func rsaKey(bits uint) ssh.PublicKey {
	return get(ssh.NewPublicKey(&rsa.PublicKey{N: new(big.Int).Lsh(big.NewInt(1), bits-1), E: 65537}))
}

func TestWhichKeysAreAccepted(t *testing.T) {
	plain := publicKey()
	fido := get(ssh.ParsePublicKey(ssh.Marshal(struct{ Type, Key, Application string }{ssh.KeyAlgoSKED25519, string(make([]byte, 32)), "ssh:"})))
	certified := func(key ssh.PublicKey, format, extension string) ssh.PublicKey {
		return &ssh.Certificate{Key: key, Signature: &ssh.Signature{Format: format}, Permissions: ssh.Permissions{Extensions: map[string]string{extension: ""}}}
	}
	const ed, sk, sha2, touch, waiver = ssh.KeyAlgoED25519, ssh.KeyAlgoSKED25519, ssh.KeyAlgoRSASHA256, "PubkeyAuthOptions touch-required", "no-touch-required"
	for i, test := range []struct {
		text      string
		key       ssh.PublicKey
		algorithm string
		accepted  bool
	}{
		{"", rsaKey(1024), sha2, true},
		{"RequiredRSASize 512", rsaKey(1023), sha2, false},
		{"RequiredRSASize 3072", rsaKey(2048), sha2, false},
		{"RequiredRSASize 3072", certified(rsaKey(2048), ed, ""), sha2, false},
		{"PubkeyAcceptedAlgorithms +ssh-rsa", rsaKey(2048), ssh.KeyAlgoRSA, false},
		{"PubkeyAcceptedAlgorithms +ssh-rsa", plain, ed, true},
		{"PubkeyAcceptedAlgorithms -ssh-ed*", plain, ed, false},
		{"PubkeyAcceptedAlgorithms -ssh-ed*", fido, sk, true},
		{"PubkeyAcceptedAlgorithms ssh-ed25519", certified(plain, ed, ""), ed, false},
		{"", certified(plain, ssh.KeyAlgoRSA, ""), ed, false},
		{"CASignatureAlgorithms rsa-*", certified(plain, ed, ""), ed, false},
		{"CASignatureAlgorithms rsa-*", certified(plain, sha2, ""), ed, true},
		{"PubkeyAuthOptions verify-required", fido, sk, false},
		{"PubkeyAuthOptions verify-required", plain, ed, true},
		{touch, certified(fido, ed, waiver), sk, false},
		{touch, certified(fido, ed, ""), sk, true},
		{touch, certified(plain, ed, waiver), ed, true},
		{"", certified(fido, ed, waiver), sk, true},
	} {
		if err := settingsOf(t, test.text).CheckKey(test.key, test.algorithm); (err == nil) != test.accepted {
			t.Errorf("row %d, %s, %s: %v", i, test.text, test.key.Type(), err)
		}
	}
}

func TestFilesOfAUser(t *testing.T) {
	user := account.User{Name: "core", UID: 1000, Home: "/home/core"}
	for text, want := range map[string]string{
		"":                        "[/home/core/.ssh/authorized_keys] ",
		"AuthorizedKeysFile none": "[] ",
		"AuthorizedKeysFile ~/a /b/%u%% %h/%U; ChrootDirectory /srv/%u": "[/home/core/a /b/core% /home/core/1000] /srv/core",
	} {
		s := settingsOf(t, text)
		if got := fmt.Sprint(s.KeyFiles(user), " ", s.Chroot(user)); got != want {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}

func TestRevokedKeysMustBeReadable(t *testing.T) {
	root := fstest.MapFS{"list": {Data: ssh.MarshalAuthorizedKey(publicKey())}, "damaged": {Data: []byte("x")}}
	for name, want := range map[string]Severity{"none": none, "/list": none, "/damaged": Invalid, "/missing": Invalid} {
		c, _ := parse("RevokedKeys " + name)
		list, err := c.Global().Revoked(root)
		if (err == nil) != (want == none) || list.Revokes(publicKey()) != (name == "/list") || worst(c.CheckFiles(root)) != want {
			t.Errorf("%s: %v, %v", name, err, c.CheckFiles(root))
		}
	}
	c, _ := parse("Banner /list; TrustedUserCAKeys /missing")
	if problems := c.CheckFiles(root); len(problems) != 1 || worst(problems) != Warning {
		t.Errorf("a missing CA: %v", problems)
	}
}

func TestWhoMayChangeAFile(t *testing.T) {
	const dir, sticky = fs.ModeDir, fs.ModeSticky
	for name, test := range map[string]struct {
		mode                     fs.FileMode
		owner                    uint32
		rootOwned, strict, forCA bool
	}{
		"root's":         {dir | 0o755, 0, true, true, true},
		"the user's":     {dir | 0o755, 1000, false, true, true},
		"another user's": {dir | 0o755, 7, false, false, false},
		"a group's":      {dir | 0o775, 0, false, false, false},
		"everybody's":    {dir | 0o757, 0, false, false, false},
		"sticky":         {dir | sticky | 0o777, 0, false, false, true},
		"a sticky file":  {sticky | 0o666, 0, false, false, false},
	} {
		root := fstest.MapFS{".": {Mode: dir}, "a": {Mode: test.mode, Sys: &syscall.Stat_t{Uid: test.owner}}, "a/b": {Mode: dir}}
		stat := func(name string) (fs.FileInfo, error) { return root.Stat(cmp.Or(Below(name), ".")) }
		info := get(stat("a"))
		got := [3]bool{CheckRootOwned("/a/b", stat) == nil, CheckMode(info, "a", 1000, false) == nil, CheckMode(info, "a", 1000, true) == nil}
		if got != [3]bool{test.rootOwned, test.strict, test.forCA} || CheckRootOwned("/missing", stat) == nil {
			t.Errorf("%s: got %v", name, got)
		}
	}
}

func TestWhichHostKeysAreUsed(t *testing.T) {
	private := pem.EncodeToMemory(get(ssh.MarshalPrivateKey(privateKey(), "")))
	certificate := func(kind uint32) *fstest.MapFile {
		c := &ssh.Certificate{Key: publicKey(), CertType: kind, ValidPrincipals: []string{"a"}}
		if err := c.SignCert(rand.Reader, get(ssh.NewSignerFromKey(privateKey()))); err != nil {
			t.Fatal(err)
		}
		return &fstest.MapFile{Data: ssh.MarshalAuthorizedKey(c)}
	}
	root := fstest.MapFS{
		"key": {Data: private, Mode: 0o600}, "etc/ssh/ssh_host_ecdsa_key": {Data: private, Mode: 0o640}, "damaged": {},
		"host": certificate(ssh.HostCert), "user": certificate(ssh.UserCert),
	}
	const onlyCertificates = "; HostKeyAlgorithms ssh-ed25519-cert*"
	both, generated := GeneratedHostKeys(), GeneratedHostKeys()[:1]
	for text, want := range map[string]struct {
		keys     []string
		severity Severity
	}{
		"":                                                  {both, none},
		"HostKeyAlgorithms ecdsa-*":                         {both, none},
		"HostKey /key":                                      {[]string{"/key"}, none},
		"HostKey /key; HostKey /damaged":                    {[]string{"/key"}, Warning},
		"HostKey /key; HostKeyAlgorithms rsa*":              {[]string{"/key"}, Invalid},
		"HostKey /etc/ssh/ssh_host_ecdsa_key":               {both, Invalid},
		"HostKey /etc/ssh/missing":                          {both, Invalid},
		"HostKey /ssh_host_ed25519_key":                     {both, Invalid},
		"HostKey /etc/ssh/ssh_host_ed25519_key":             {generated, none},
		"HostKey /var/lib/corebox/ssh/ssh_host_ed25519_key": {generated, none},
		"HostCertificate /damaged":                          {both, Warning},
		"HostCertificate /host" + onlyCertificates:          {both, none},
		"HostCertificate /user" + onlyCertificates:          {both, Invalid},
	} {
		keys, problems := settingsOf(t, text).HostKeys(root)
		if !slices.Equal(slices.Concat(keys.Generated, keys.Files), want.keys) || worst(problems) != want.severity {
			t.Errorf("%s: got %q and %q, %v", text, keys.Generated, keys.Files, problems)
		}
	}
}
