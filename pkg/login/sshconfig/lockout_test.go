package sshconfig

import (
	"crypto/ed25519"
	"errors"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/fstest"

	"golang.org/x/crypto/ssh"

	"github.com/corebox-os/corebox/pkg/base/account"
	"github.com/corebox-os/corebox/pkg/login/authorized"
)

func TestFindLockout(t *testing.T) {
	key, err := ssh.NewPublicKey(ed25519.NewKeyFromSeed(make([]byte, 32)).Public())
	if err != nil {
		t.Fatal(err)
	}
	root := fstest.MapFS{
		"etc/passwd":                     {Data: []byte("root:x:0:0::/root:/bin/sh\ncore:x:1000:1000::/home/core:/bin/sh\nops:x:1001:1001::/home/ops:/bin/sh\nkvd:x:995:995::/:/bin/false\n")},
		"etc/group":                      {Data: []byte("wheel:x:27:core\ncore:x:1000:\nops:x:1001:\nempty:x:5:\n")},
		"home/core/.ssh/authorized_keys": {Data: ssh.MarshalAuthorizedKey(key)},
		"etc/ssh/revoked":                {Data: ssh.MarshalAuthorizedKey(key)},
		"etc/ssh/ca.pub":                 {Data: ssh.MarshalAuthorizedKey(key)},
		"open":                           {Mode: fs.ModeDir | 0o777},
	}
	const admits Cause = -1
	for want, texts := range map[Cause][]string{
		admits: {
			"", "PermitRootLogin no", "AllowUsers c*", "AllowGroups wheel", "AllowUsers core@10.1.*", "AllowUsers core@fd00::/8",
			"AllowUsers core@10.0.0.0/8,!10.0.0.0/9", "DenyUsers *@*,!172.16.0.?", "PubkeyAcceptedAlgorithms ssh-ed25519",
			"PubkeyAuthentication no; Match Address 192.168.0.0/16 Group wheel; PubkeyAuthentication yes",
			"Port 22; Port 2222; Match LocalPort 22; RefuseConnection yes", "Match User ops; AuthenticationMethods password",
			"AuthorizedKeysFile none; TrustedUserCAKeys /etc/ssh/ca.pub", "AuthenticationMethods publickey,password publickey",
			"AuthorizedKeysFile none; AuthorizedKeysCommand /bin/keys; AuthorizedKeysCommandUser kvd",
		},
		BySettings: {
			"PubkeyAuthentication no", "AuthenticationMethods publickey,password", "DenyUsers *", "DenyGroups *", "MaxSessions 0",
			"AllowUsers root; PermitRootLogin no", "AllowUsers core; DenyUsers core", "PubkeyAcceptedAlgorithms ssh-rsa",
			"Match Address *; RefuseConnection yes", "PubkeyAuthentication no; Match LocalPort 2222; PubkeyAuthentication yes",
		},
		ByAccounts: {"AllowUsers cor", "AllowGroups empty", "AllowUsers ops; AllowGroups wheel"},
		ByKeys: {
			"AllowUsers ops", "AllowUsers kvd", "DenyGroups wheel", "AuthorizedKeysFile .ssh/other", "RevokedKeys /etc/ssh/revoked",
			"PubkeyAcceptedAlgorithms rsa-sha2-512", "AuthenticationMethods publickey,publickey", "ChrootDirectory /open",
			"AuthorizedKeysFile none; TrustedUserCAKeys /etc/ssh/ca.pub; AuthorizedPrincipalsFile /etc/ssh/principals/%u",
		},
	} {
		for _, text := range texts {
			c, _, err := load(strings.ReplaceAll(text, "; ", "\n"), "")
			if err != nil {
				t.Fatal(err)
			}
			got, lockout := admits, c.FindLockout(Host{Root: root, Files: root})
			if lockout != nil {
				got = lockout.Cause
			}
			if got != want {
				t.Errorf("%s: cause %d, want %d: %v", text, got, want, lockout)
			}
		}
	}
}

// An earlier release took these files whatever their modes and owners. The health check of an update looks for this text.
func TestLockoutByStrictModes(t *testing.T) {
	key, err := ssh.NewPublicKey(ed25519.NewKeyFromSeed(make([]byte, 32)).Public())
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range []string{"etc/ssh/authorized_keys.d/core", "etc/ssh/user_ca.pub"} {
		for _, loose := range []string{file, path.Dir(file), "etc"} {
			for _, wrong := range []fstest.MapFile{{Mode: 0o020}, {Sys: &syscall.Stat_t{Uid: 7}}, {}} {
				root := fstest.MapFS{
					"etc/passwd": {Data: []byte("root:x:0:0::/root:/bin/sh\ncore:x:1000:1000::/home/core:/bin/sh\nops:x:1001:1001::/home/ops:/bin/sh\n")},
					"etc/group":  {},
					loose:        {Mode: fs.ModeDir},
				}
				root[file] = &fstest.MapFile{Data: ssh.MarshalAuthorizedKey(key)}
				root[loose].Mode |= wrong.Mode
				root[loose].Sys = wrong.Sys
				isLoose := wrong.Mode != 0 || wrong.Sys != nil
				for text, locks := range map[string]bool{"": isLoose, "StrictModes no": false} {
					c, _ := Load(Source{Root: root, File: "f", Text: text})
					lockout := c.FindLockout(Host{Root: root, Files: root})
					isFound := lockout != nil && errors.Is(lockout.Reason, ErrStrictModes)
					if warnings := c.CheckKeyFiles(root); isFound != locks || (len(warnings) == 1) != locks {
						t.Errorf("%s, %s %+v, %q: %v, %v", file, loose, wrong, text, lockout, warnings)
					}
				}
			}
		}
	}
}

// A node that is updated keeps its sshd, although `sshd -t` now refuses these.
func TestEarlierFilesStillStart(t *testing.T) {
	for _, text := range []string{
		"NoSuchKeyword yes", "LoginGraceTime soon", "X11Forwarding perhaps", "MACs umac-128-etm@openssh.com", "Ciphers aes256-ctr,rot13",
		"Match User a\nUseDNS no", "Subsystem sftp internal-sftp\nSubsystem sftp internal-sftp", "AuthorizedKeysCommand keys",
		"Subsystem sftp internal-sftp -Z", "ForceCommand internal-sftp -Z", "AuthorizedKeysFile %x", "AuthenticationMethods otp",
		"AuthenticationMethods publickey\nAuthenticationMethods any",
	} {
		c, problems := Load(Source{Root: fstest.MapFS{}, File: "f", Text: text})
		_, fatal := problems.Split(Fatal)
		_, invalid := problems.Split(Invalid)
		if fatal != nil || invalid == nil {
			t.Errorf("%q: %v", text, problems)
		}
		transport := c.Global().Transport()
		usesMAC := slices.Contains(transport.Ciphers, ssh.CipherAES256CTR)
		if len(transport.MACs) == 0 || strings.HasPrefix(text, "MACs") && usesMAC {
			t.Errorf("%q: %+v", text, transport)
		}
	}
}

func TestInvalidRestrictionRefusesItsLogins(t *testing.T) {
	c, _ := Load(Source{Root: fstest.MapFS{}, File: "f", Text: "Match User jailed\nChrootDirectory /srv/%x"})
	for user, isAdmitted := range map[string]bool{"jailed": false, "core": true} {
		login := Login{User: user}
		if _, err := c.For(login).Admit(login, false, authorized.Rights{}); (err == nil) != isAdmitted {
			t.Errorf("%s: %v", user, err)
		}
	}
}

func TestLockoutDependsOnTheHost(t *testing.T) {
	const home, system = "home/core/.ssh/authorized_keys", "etc/ssh/authorized_keys.d/core"
	const withCA = "AuthorizedKeysFile none; AuthorizedPrincipalsFile /principals"
	plain, directory := string(ssh.MarshalAuthorizedKey(publicKey())), &fstest.MapFile{Mode: fs.ModeDir}
	file := func(text string) *fstest.MapFile { return &fstest.MapFile{Data: []byte(text)} }
	key, sticky := file(plain), &fstest.MapFile{Mode: fs.ModeDir | fs.ModeSticky | 0o777}
	for name, test := range map[string]struct {
		text             string
		files            fstest.MapFS
		mayGetKey, locks bool
	}{
		"no key to lose":               {text: "AuthorizedKeysFile none"},
		"a key that is yet to come":    {mayGetKey: true},
		"and no file for it":           {text: "AuthorizedKeysFile none", mayGetKey: true, locks: true},
		"a key that is refused":        {text: "PubkeyAcceptedAlgorithms rsa-*", files: fstest.MapFS{home: key}, mayGetKey: true, locks: true},
		"an administrator's key":       {text: "AuthorizedKeysFile none", files: fstest.MapFS{home: key, system: key}},
		"an invalid line":              {text: "AuthorizedKeysFile none", files: fstest.MapFS{home: key, system: file("no-fun " + plain)}, locks: true},
		"a file that cannot be read":   {text: "AuthorizedKeysFile none", files: fstest.MapFS{home: key, system: directory}},
		"only users without a shell":   {text: "AllowUsers kvd daemon", locks: true},
		"root under another name":      {text: "AllowUsers toor; PermitRootLogin no", locks: true},
		"only root has a key":          {text: "PermitRootLogin no", files: fstest.MapFS{"toor/.ssh/authorized_keys": key}, locks: true},
		"and it forces no command":     {text: "PermitRootLogin forced-commands-only", files: fstest.MapFS{"toor/.ssh/authorized_keys": key}, locks: true},
		"the key's user is denied":     {text: "DenyUsers core", files: fstest.MapFS{home: file(`from="10.9.9.9" ` + plain)}, locks: true},
		"a key for another address":    {files: fstest.MapFS{home: file(`from="10.9.9.9" ` + plain)}},
		"one algorithm of an RSA key":  {text: "PubkeyAcceptedAlgorithms rsa-sha2-512", files: fstest.MapFS{home: {Data: ssh.MarshalAuthorizedKey(rsaKey(2048))}}},
		"the other one":                {text: "PubkeyAcceptedAlgorithms rsa-sha2-256", files: fstest.MapFS{home: {Data: ssh.MarshalAuthorizedKey(rsaKey(2048))}}},
		"an open directory above home": {files: fstest.MapFS{home: key, "home": {Mode: fs.ModeDir | 0o777}, "toor/.ssh/authorized_keys": key}, text: "PermitRootLogin no"},
		"a key in a sticky directory":  {text: "AuthorizedKeysFile /tmp/key", files: fstest.MapFS{home: key, "tmp": sticky, "tmp/key": key}, locks: true},
		"a CA in a sticky directory":   {text: "AuthorizedKeysFile none; TrustedUserCAKeys /tmp/ca", files: fstest.MapFS{home: key, "tmp": sticky, "tmp/ca": key}},
		"a CA with principals":         {text: withCA, files: fstest.MapFS{home: key, "etc/ssh/user_ca.pub": key, "principals": file("core")}},
		"another local address":        {text: "ListenAddress 10.0.0.1; RefuseConnection yes; Match LocalAddress 10.0.0.2; RefuseConnection no", locks: true},
		"any local address":            {text: "ListenAddress 0.0.0.0; RefuseConnection yes; Match LocalAddress 10.0.0.2; RefuseConnection no"},
	} {
		root := fstest.MapFS{
			"etc/passwd": file("toor:x:0:0::/toor:/bin/sh\ncore:x:1000:1000::/home/core:/bin/sh\nkvd:x:9:9::/:/bin/false\ndaemon:x:8:8::/:/sbin/nologin\n"),
			"etc/group":  {},
		}
		maps.Copy(root, test.files)
		c, _ := parse(test.text)
		mayGetKey := func(user account.User) bool { return test.mayGetKey && user.Name == "core" }
		lockout := c.FindLockout(Host{Root: root, Files: root, MayGetKey: mayGetKey})
		if (lockout != nil) != test.locks {
			t.Errorf("%s: got %v", name, lockout)
		}
	}
}
