package sshconfig

import (
	"errors"
	"io/fs"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/fstest"

	"github.com/corebox-os/corebox/pkg/login/authorized"
)

// none is the severity of a text without problems.
const none Severity = -1

func worst(problems Problems) Severity {
	severity := none
	for _, p := range problems {
		severity = max(severity, p.Severity)
	}
	return severity
}

func TestHowBadALineIs(t *testing.T) {
	for want, texts := range map[Severity]string{
		none: `Port 65535 | ListenAddress [::1] | ListenAddress a.example:1 | ListenAddress ::1; AddressFamily inet6 | ListenAddress 10.0.0.1; AddressFamily inet
			LoginGraceTime 1w2d | MaxStartups 5:100:5 | MaxStartups 5 | PerSourceMaxStartups none | PerSourceNetBlockSize 32 | PerSourceNetBlockSize 0:128
			PerSourcePenalties no | PerSourcePenalties yes | VersionAddendum a ~ | RekeyLimit 1.5G none | RekeyLimit default | RekeyLimit 16 | RekeyLimit 0
			StreamLocalBindMask 777 | SetEnv A= | AcceptEnv A | IPQoS af43 255 | ChannelTimeout none | PermitTunnel no | SyslogFacility DAEMON
			AuthorizedKeysFile %h/%%x | AuthorizedKeysCommand /a %k; AuthorizedKeysCommandUser a | AuthenticationMethods any | ForceCommand internal-sftp -R
			Ciphers -unknown | Ciphers aes256-ctr,3des-cbc | Ciphers +aes256-ctr | PubkeyAcceptedKeyTypes ssh-ed* | Subsystem a b; Subsystem c d
			UseDNS no; Match Host a; Banner none | Match All; Port 1 | Match User a; PermitTTY no | PubkeyAuthOptions touch-required
			AuthenticationMethods publickey; AuthenticationMethods publickey | AuthenticationMethods publickey; Match User a; AuthenticationMethods any`,
		Warning: `Protocol 2 | XAuthLocation /a | X11Forwarding yes | Ciphers +3des-cbc | RekeyLimit 1G 1h | Match User a; RekeyLimit 1G
			PerSourcePenalties crash:1 | PubkeyAuthOptions verify-required | AuthenticationMethods password | GSSAPIKexAlgorithms gss-a
			AuthenticationMethods hostbased; HostbasedAuthentication yes | UseDNS yes; DenyUsers a@10.*,::1 b; Match Host 10.* User a; Banner a`,
		Invalid: `LoginGraceTime 1x | LoginGraceTime m | LoginGraceTime 9999w | MaxStartups 0 | MaxStartups 1:2 | MaxStartups 0:1:1 | MaxStartups 1:101:1
			MaxStartups 2:1:1 | PerSourceMaxStartups none 1 | PerSourceMaxStartups x | PerSourceNetBlockSize 33 | PerSourceNetBlockSize 33:1
			PerSourceNetBlockSize 1:129 | PerSourcePenalties x | PerSourcePenalties yes no | VersionAddendum é | RekeyLimit 15 | RekeyLimit 1e3 | RekeyLimit G | RekeyLimit 1G x
			RekeyLimit 1G 1h 1 | RekeyLimit 9999999999T | StreamLocalBindMask 8 | StreamLocalBindMask 1000 | SetEnv =a | AcceptEnv A=b | AcceptEnv A ""
			IPQoS x | IPQoS 1 2 3 | ChannelTimeout =1 | ChannelTimeout a= | PermitTunnel No | SyslogFacility x | GSSAPIKexAlgorithms a | StrictModes maybe
			AuthorizedKeysFile a% | AuthorizedKeysCommand /a | AuthorizedKeysCommand /a %s; AuthorizedKeysCommandUser a | Ciphers aes* | HostKeyAlgorithms x*
			ListenAddress ::1; AddressFamily inet | ListenAddress 10.0.0.1; AddressFamily inet6 | ListenAddress 10.1 | AuthenticationMethods any publickey
			AuthenticationMethods hostbased | AuthenticationMethods gssapi-keyex | AuthenticationMethods password; PasswordAuthentication no
			UseDNS yes; DenyUsers a@a.example | Match User a; StrictModes no`,
		Fatal: `Port 0 | Port 65536 | Port 1 2 | ListenAddress a:0 | ListenAddress a/b | ListenAddress [] | AddressFamily x | MaxAuthTries x | RequiredRSASize x
			AllowUsers @a | AllowUsers a@10.1 | DenyUsers a,b | AllowGroups a,b | DenyGroups a,b | RefuseConnection x | PubkeyAuthentication x | PermitTTY x
			PermitRootLogin x | TrustedUserCAKeys a b | AllowTcpForwarding x | AllowStreamLocalForwarding x | AllowAgentForwarding x | DisableForwarding x
			PermitOpen 80 | PermitListen a | Ciphers 3des-cbc | KexAlgorithms -* | MACs hmac-md5; Ciphers aes256-ctr | MACs a b | Subsystem sftp
			PubkeyAcceptedAlgorithms a b | CASignatureAlgorithms a b | =a | DenyUsers "" | Include [
			Match User | Match User "" | Match All User a | Match Address 10.1 | Match LocalAddress 10.1 | Match LocalPort x | Match Other a
			UseDNS yes; Match Host a.example; Banner a`,
	} {
		for text := range strings.FieldsFuncSeq(texts, func(r rune) bool { return r == '|' || r == '\n' }) {
			if _, problems := parse(text); worst(problems) != want {
				t.Errorf("%s: want the severity %d, got %d: %v", text, want, worst(problems), problems)
			}
		}
	}
}

// sshd starts with these lines, so each must refuse, or stay in force.
func TestAnInvalidRestrictionDoesNotLapse(t *testing.T) {
	for _, text := range []string{"PubkeyAuthOptions x", "AuthenticationMethods x", "AuthorizedPrincipalsFile %x", "RevokedKeys a b", "ChrootDirectory a b"} {
		c, _ := parse(text)
		if _, err := c.For(coreLogin()).Admit(coreLogin(), false, authorized.Rights{}); err == nil {
			t.Errorf("%s admits", text)
		}
	}
	for text, counts := range map[string]bool{
		"AuthorizedKeysFile %x": true, "ForceCommand internal-sftp -Z": true, "Subsystem sftp internal-sftp -Z": true,
		"Subsystem sftp": false, "StrictModes maybe": false, "Match User core; StrictModes no": false, "Unknown yes": false, "Protocol 2": false,
	} {
		if c, _ := parse(text); (len(c) == 1) != counts {
			t.Errorf("%s: got %v", text, c)
		}
	}
}

func TestQuotes(t *testing.T) {
	want := []string{"a b", `c"`, "d'e", "f g", `h\i`, "j#", `k\`}
	if got := settingsOf(t, `DenyUsers = "a b"	'c"' d\'e f\ g h\i j# k\`).Args("denyusers"); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestIncludes(t *testing.T) {
	deny := &fstest.MapFile{Data: []byte("Match Group wheel\nDenyUsers core")}
	for text, denies := range map[string]bool{
		"Include deny": true, "Include none /etc/ssh/d*": true, "Include .hidden": true, "Match User core\nInclude deny": true,
		"Include *hidden": false, "Match User ops\nInclude deny": false, "# Include deny": false,
	} {
		c, problems := Load(Source{Root: fstest.MapFS{"etc/ssh/sshd_config": {Data: []byte(text)}, "etc/ssh/deny": deny, "etc/ssh/.hidden": deny}})
		if _, err := c.For(coreLogin()).Admit(coreLogin(), false, authorized.Rights{}); (err != nil) != denies || problems != nil {
			t.Errorf("%q: %v, %v", text, err, problems)
		}
	}
	c, _ := Load(Source{Options: []string{"MaxSessions 1"}, File: "f", Text: "MaxSessions 2"})
	if got := c.Global().Number("maxsessions"); got != 1 {
		t.Errorf("an option gives way to the file: MaxSessions is %d", got)
	}
}

// A brokenFS fails to open one of its files.
type brokenFS struct {
	fs.FS
	name string
	err  error
}

func (b brokenFS) Open(name string) (fs.File, error) {
	if name == b.name {
		return nil, b.err
	}
	return b.FS.Open(name)
}

// What cannot be read may hold restrictions.
func TestAnUnreadableFileIsFatal(t *testing.T) {
	root := fstest.MapFS{"etc/ssh/sshd_config": {}, dropIns + "/a.conf": {}}
	for _, name := range []string{"etc/ssh/sshd_config", dropIns, dropIns + "/a.conf"} {
		if _, problems := Load(Source{Root: brokenFS{root, name, syscall.EIO}}); worst(problems) != Fatal {
			t.Errorf("%s: %v", name, problems)
		}
	}
	for _, missing := range []error{fs.ErrNotExist, syscall.ENOTDIR} {
		if _, problems := Load(Source{Root: brokenFS{root, dropIns, missing}}); problems != nil {
			t.Errorf("%v: %v", missing, problems)
		}
	}
	root["etc/ssh/sshd_config"].Data = []byte(strings.Repeat("#", maxSize+1))
	_, problems := Load(Source{Root: root})
	if _, err := problems.Split(Fatal); !errors.As(err, new(Problem)) {
		t.Error("a file that is too large is read in part")
	}
}

func TestDump(t *testing.T) {
	const text = "Port 1; Port 2; Ciphers aes256-ctr; PermitListen 80 a:1; PermitOpen A:1; LoginGraceTime 1m; RekeyLimit 1K; Banner Motd; " +
		"AllowTcpForwarding All; ForceCommand Run; SetEnv A=1 B=2; Subsystem other /a; HostKey /key; XAuthLocation /a"
	lines := settingsOf(t, text).Dump()
	for want := range strings.SplitSeq("port 2; listenaddress 0.0.0.0:1; listenaddress [::]:2; ciphers aes256-ctr; permitlisten *:80 a:1; permitopen A:1; "+
		"logingracetime 60; rekeylimit 1024 0; banner /Motd; revokedkeys none; allowtcpforwarding yes; forcecommand Run; setenv B=2; subsystem other /a; "+
		"subsystem sftp /usr/bin/sftp-server; maxstartups 64:30:64; unusedconnectiontimeout none; fingerprinthash SHA256", "; ") {
		if !slices.Contains(lines, want) {
			t.Errorf("%q is missing", want)
		}
	}
}
