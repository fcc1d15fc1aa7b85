package plan

import (
	"net"
	"net/netip"
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/login/sshconfig"
	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/internal/systemdconf"
)

// lintBlockedLogin warns of a file that turns away users whose keys are in order.
func (p *planner) lintBlockedLogin(at position, name string, e change.Entry) {
	unit := strings.TrimPrefix(name, unitDir)
	_, isOwnProfile := matchAbove("/var/home/*/.profile", name)
	isProfile := name == "/etc/profile" || path.Dir(name) == "/etc/profile.d" || isOwnProfile
	switch {
	case name == "/etc/nologin", name == "/run/nologin":
		p.Lockoutf(at, "nobody but root can log in while %s exists", name)
	case isMask(e) && unit == "systemd-user-sessions.service":
		p.Lockoutf(at, "nobody but root can log in: %s is what permits logins at each boot", unit)
	case isMask(e) && slices.Contains([]string{"multi-user.target", "basic.target", "sysinit.target", "corebox.target"}, unit):
		p.Lockoutf(at, "nobody can log in: the boot cannot reach sshd without %s", unit)
	case unit == "default.target" && slices.Contains([]string{"rescue.target", "emergency.target"}, path.Base(string(e.Data))):
		p.Lockoutf(at, "nobody can log in: %s starts no sshd", path.Base(string(e.Data)))
	case isProfile && e.Kind == change.File && endsLogin(e.Data):
		p.Warnf(at, "%s ends every login shell that reads it; use 'return' in place of 'exit'", name)
	case configuredBy(name) == unitDir+"sshd.service" && e.Kind == change.File:
		settings := systemdconf.Parse(e.Data)
		private := settings.Last("Service", "PrivateNetwork")
		isolated := private != "" && !systemdconf.IsNo(private)
		allowed := slices.DeleteFunc(settings.Words("Service", "IPAddressAllow"), isLoopback)
		deniesAll := slices.Contains(settings.Words("Service", "IPAddressDeny"), "any") && len(allowed) == 0
		if isolated || deniesAll {
			p.Lockoutf(at, "nobody can log in: this cuts sshd off from the network")
		}
	}
}

// endsLogin reports whether a script's last command is an unconditional exit.
func endsLogin(script []byte) bool {
	lines := settingLines(script)
	return len(lines) > 0 && slices.Contains([]string{"exit", "logout"}, strings.Fields(lines[len(lines)-1])[0])
}

// lintSSHDReach warns of settings with which sshd serves only the node itself.
func (p *planner) lintSSHDReach(at position, settings sshconfig.Config) {
	listensOnOwn := slices.ContainsFunc(settings.Global().Endpoints(), p.mayHaveAddress)
	users := settings.Every("allowusers")
	admitsOutside := len(users) == 0 || slices.ContainsFunc(users, func(user string) bool {
		_, hosts, _ := strings.Cut(user, "@")
		return !isLoopback(hosts)
	})
	switch {
	case !admitsOutside:
		p.Lockoutf(at, "nobody can log in from another host: AllowUsers has only loopback addresses")
	case !listensOnOwn:
		p.Lockoutf(at, "nobody can log in: the config gives the node none of the addresses of ListenAddress")
	case !slices.ContainsFunc(settings.Every("forcecommand"), isNotSFTP) && settings.Global().Is("forcecommand", "internal-sftp"):
		p.Lockoutf(at, "nobody gets a shell: ForceCommand applies to all users; put it below a Match line")
	}
}

func isNotSFTP(command string) bool { return command != "internal-sftp" }

// mayHaveAddress is false if the config gives the node only static addresses, and not that of an endpoint.
func (p *planner) mayHaveAddress(e sshconfig.Endpoint) bool {
	host, _, _ := net.SplitHostPort(e.Address) // Endpoints has joined them
	address, err := netip.ParseAddr(host)
	if err != nil || address.IsUnspecified() || address.IsLoopback() || !address.Is4() || !p.seesAll() {
		return true
	}
	usesDHCP := slices.ContainsFunc(p.networks, func(f networkFile) bool {
		return f.Last("Network", "DHCP") != "" && !systemdconf.IsNo(f.Last("Network", "DHCP"))
	})
	keepsDefault := !slices.ContainsFunc(p.networks, networkFile.takesFirstCard)
	return usesDHCP || keepsDefault || p.mentions(host, "/etc/ssh")
}

// isLoopback takes a host name, an address, a network or a pattern.
func isLoopback(host string) bool {
	host, _, _ = strings.Cut(host, "/")
	address, _ := netip.ParseAddr(host) // the zero value is not loopback
	return address.IsLoopback() || host == "localhost" || strings.HasPrefix(host, "127.")
}
