package sshd

import (
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/account"
	"github.com/corebox-os/corebox/pkg/login/internal/standby"
	"github.com/corebox-os/corebox/pkg/login/sshconfig"
)

// Check is Configure for `sshd -t`. It also fails for what OpenSSH refuses, and if nobody could
// log in.
func (s *Server) Check() (warnings []error, err error) {
	problems := s.load()
	if _, err := problems.Split(sshconfig.Invalid); err == nil {
		problems = slices.Concat(problems, s.config.CheckKeyFiles(s.files()), s.findLockout())
	}
	return problems.Split(sshconfig.Invalid)
}

// findLockout reports a configuration that admits nobody. On a host that is not a node, the keys
// say nothing about that, and neither do the accounts if the file is meant for elsewhere.
func (s *Server) findLockout() (problems sshconfig.Problems) {
	_, err := fs.Stat(s.files(), "usr/lib/corebox")
	isNode := err == nil
	report := func(isCertain bool, err error) {
		severity := sshconfig.Warning
		if isCertain {
			severity = sshconfig.Invalid
		}
		problems = append(problems, sshconfig.Problem{Severity: severity, Text: err.Error(), Cause: err})
	}
	lockout := s.config.FindLockout(sshconfig.Host{Root: s.files(), Files: standby.New("/")})
	if lockout != nil {
		accountsCount := lockout.Cause == sshconfig.ByAccounts && s.File == ""
		report(isNode || accountsCount || lockout.Cause == sshconfig.BySettings, lockout)
	}
	endpoints, err := resolved(s.endpoints(s.service.address))
	if err != nil {
		report(true, err)
		return problems
	}
	if isNode {
		if err := s.checkReach(endpoints); err != nil {
			report(true, err)
		}
		if err := s.checkPortsAreFree(endpoints); err != nil {
			report(s.File == "", err)
		}
	}
	return problems
}

// Settings returns the lines of `sshd -T`. Each of connection is a part of its option -C, such
// as "user=core"; without any, no Match block applies.
func (s *Server) Settings(connection []string) ([]string, error) {
	settings := s.config.Global()
	if len(connection) > 0 {
		login, err := s.describedLogin(connection)
		if err != nil {
			return nil, err
		}
		settings = s.config.For(login)
	}
	keys, _ := settings.HostKeys(s.files()) // Check has reported the problems
	lines := settings.Dump()
	for _, name := range keys.Generated {
		lines = append(lines, "hostkey "+filepath.Join(s.HostKeys, name))
	}
	for _, path := range keys.Files {
		lines = append(lines, "hostkey "+path)
	}
	return lines, nil
}

func (s *Server) describedLogin(parts []string) (login sshconfig.Login, err error) {
	var local netip.Addr
	var port uint64
	for _, part := range parts {
		switch name, value, _ := strings.Cut(part, "="); name {
		case "user":
			login.User = value
		case "addr":
			login.From, err = parseAddress(value)
		case "laddr":
			local, err = parseAddress(value)
		case "lport":
			port, err = strconv.ParseUint(value, 10, 16)
		case "host": // no name is looked up, so Match Host sees the address
		default:
			err = errors.New("expected user=, host=, addr=, laddr= or lport=")
		}
		if err != nil {
			return login, fmt.Errorf("cannot use %q: %w", part, err)
		}
	}
	login.To = netip.AddrPortFrom(local, uint16(port))
	login.Groups, err = s.groupsOf(login.User)
	return login, err
}

// parseAddress also takes the name that hardening scripts give to -C.
func parseAddress(text string) (netip.Addr, error) {
	if text == "localhost" {
		text = "127.0.0.1"
	}
	return netip.ParseAddr(text)
}

// groupsOf returns the names of a user's groups. An unknown user has none.
func (s *Server) groupsOf(name string) ([]string, error) {
	db, err := account.Read(s.files())
	if err != nil {
		return nil, err
	}
	user, err := db.Find(name)
	if err != nil {
		return nil, nil
	}
	return sshconfig.GroupNames(db, user), nil
}
