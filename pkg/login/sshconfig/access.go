package sshconfig

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/login/authorized"
)

// Admit returns what is left of a key's rights, or why the login is refused.
func (s Settings) Admit(l Login, isRoot bool, rights authorized.Rights) (authorized.Rights, error) {
	user := func(pattern string) bool {
		name, hosts, ok := strings.Cut(pattern, "@")
		return authorized.MatchName(name, l.User) && (!ok || authorized.Matches(strings.Split(hosts, ","), l.From))
	}
	group := func(pattern string) bool { return matchAny(pattern, l.Groups) }
	for _, rule := range []struct {
		key     string
		refuses bool
	}{
		{"DenyUsers", slices.ContainsFunc(s.Args("denyusers"), user)},
		{"AllowUsers", s["allowusers"] != nil && !slices.ContainsFunc(s.Args("allowusers"), user)},
		{"DenyGroups", s["denygroups"] != nil && (len(l.Groups) == 0 || slices.ContainsFunc(s.Args("denygroups"), group))},
		{"AllowGroups", s["allowgroups"] != nil && !slices.ContainsFunc(s.Args("allowgroups"), group)},
		{"PermitRootLogin", isRoot && (s.Is("permitrootlogin", "no") || s.Is("permitrootlogin", "forced-commands-only") && rights.Command == "")},
		{"PubkeyAuthentication", s.Is("pubkeyauthentication", "no")},
		{"AuthenticationMethods", s.KeysNeeded() == 0},
		{"an invalid line", s[invalidKey] != nil},
		{"RefuseConnection", s.Is("refuseconnection", "yes")},
	} {
		if rule.refuses {
			return authorized.Rights{}, fmt.Errorf("refused by %s in sshd_config", rule.key)
		}
	}
	if s.Has("forcecommand") {
		rights.Command = s.Value("forcecommand")
	}
	forwarding := !s.Is("disableforwarding", "yes")
	rights.Terminal = rights.Terminal && !s.Is("permittty", "no")
	rights.Forwarding = rights.Forwarding && forwarding
	rights.Agent = rights.Agent && forwarding && !s.Is("allowagentforwarding", "no")
	return rights, nil
}

// A Direction of forwarding is that of ssh -L or of ssh -R.
type Direction string

// The directions, as AllowTcpForwarding spells them.
const (
	Local  Direction = "local"
	Remote Direction = "remote"
)

func (s Settings) forwards(key string, d Direction) bool {
	return s[key] == nil || s.Is(key, "yes") || s.Is(key, "all") || s.Is(key, string(d))
}

// targets returns PermitOpen or PermitListen, and whether that restricts anything.
func (s Settings) targets(d Direction) (list []string, restricted bool) {
	key := "permitopen"
	if d == Remote {
		key = "permitlisten"
	}
	return s.Args(key), s[key] != nil && !s.Is(key, "any")
}

// ForwardsPort reports whether a TCP port may be forwarded.
func (s Settings) ForwardsPort(d Direction, host, port string) bool {
	list, restricted := s.targets(d)
	rights := authorized.Rights{Forwarding: true, Open: list, Listen: list}
	return s.forwards("allowtcpforwarding", d) &&
		(!restricted || d == Local && rights.MayOpen(host, port) || d == Remote && rights.MayListen(host, port))
}

// ForwardsSocket reports whether Unix sockets may be forwarded. As in OpenSSH, any limit
// on TCP forwarding rules them out.
func (s Settings) ForwardsSocket(d Direction) bool {
	_, restricted := s.targets(d)
	return !restricted && s.forwards("allowtcpforwarding", d) && s.forwards("allowstreamlocalforwarding", d)
}

// KeysNeeded returns how many different keys a login needs, or 0 if keys are not enough.
func (s Settings) KeysNeeded() int { return keysNeeded(s.Args("authenticationmethods")) }

// A Subsystem is what serves a client's request for one.
type Subsystem struct {
	Command string // for the user's shell; empty if it is our SFTP server
	// Options are those of our SFTP server. NeedsShell says that it stands in for a program, which
	// the user's shell would have had to start.
	Options    []string
	NeedsShell bool
}

// Subsystem looks one up. SFTP is served unless the configuration says otherwise.
func (s Settings) Subsystem(name string) (Subsystem, bool) {
	for _, d := range s["subsystem"] {
		switch {
		case d.Args[0] != name:
		case isSFTPServer(d.Args[1]):
			return Subsystem{Options: d.Args[2:], NeedsShell: d.Args[1] != internalSFTP}, true
		default:
			return Subsystem{Command: strings.Join(d.Args[1:], " ")}, true
		}
	}
	return Subsystem{NeedsShell: true}, name == "sftp"
}

const internalSFTP = "internal-sftp"

func isSFTPServer(program string) bool {
	return program == internalSFTP || path.Base(program) == "sftp-server"
}

// InternalSFTP reports whether a forced command is internal-sftp, and returns its arguments.
func InternalSFTP(command string) (args []string, ok bool) {
	fields := strings.Fields(command)
	if len(fields) == 0 || fields[0] != internalSFTP {
		return nil, false
	}
	return fields[1:], true
}
