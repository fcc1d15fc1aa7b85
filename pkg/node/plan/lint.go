package plan

import (
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/box/daemonconfig"
	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/hostname"
	"github.com/corebox-os/corebox/pkg/node/nodedconf"
	"github.com/corebox-os/corebox/pkg/node/toolboxrc"
	updateconfig "github.com/corebox-os/corebox/pkg/update/config"
)

// lint looks at what the config writes, for settings that would not do what they say.
func (p *planner) lint() {
	if !p.checkSizes() {
		return
	}
	p.indexTexts()
	updateText := ""
	var updateAt position
	for _, name := range slices.Sorted(maps.Keys(p.origin)) {
		at, e := p.origin[name], p.wanted[name]
		p.lintUnread(at, name)
		p.lintFlatcarOwner(at, name, e)
		p.lintBlockedLogin(at, name, e)
		if e.Kind == change.File {
			p.lintSuffix(at, name)
			p.lintSetuid(at, name, e)
		}
		switch {
		case e.Kind == change.Symlink:
			p.lintLink(at, name, e)
		case e.Kind != change.File || len(e.Data) == 0: // or remote, and not fetched
		case within(name, "/etc/corebox/update.conf", path.Dir(updateDropIn)):
			updateText, updateAt = updateText+string(e.Data)+"\n", at
			if path.Ext(name) != ".conf" {
				p.Errorf(at, "the updater reads only files that end in .conf")
			}
		default:
			p.lintFile(at, name, e)
		}
	}
	if err := updateconfig.CheckText("update settings", updateText); err != nil {
		p.Errorf(updateAt, "%v", err)
	}
	p.lintSystemd()
	p.lintNetwork()
	p.lintDevices()
	p.lintSSHD()
	p.lintSudoers()
	p.lintFirewall()
	p.lintEngine()
	p.lintQuadlets()
	p.lintTemplates()
	p.lintLocks()
	p.lintUnmounted()
	p.lintLockout()
}

func (p *planner) lintLink(at position, name string, e change.Entry) {
	target, unit := linkTarget(name, e), path.Base(name)
	zoneOfTheImage := name == "/etc/localtime" && !writable(target)
	switch {
	case strings.HasPrefix(target, zoneDir), zoneOfTheImage:
		if kind := p.lookup(at, target).Kind; kind != change.File && kind != change.Symlink {
			p.Errorf(at, "unknown time zone %s; use a name such as Europe/Berlin", strings.TrimPrefix(target, zoneDir))
		}
	case strings.HasPrefix(name, unitDir) && path.Ext(path.Dir(name)) == ".wants":
		if !isMask(e) && !isUpdater(unit) && !p.hasUnit(at, unit) && !p.mayGetFrom(extensionWith(unit)) {
			p.warnAbsentUnit(at, unit)
		}
	}
}

func (p *planner) lintFile(at position, name string, e change.Entry) {
	switch {
	case name == "/etc/hostname":
		if host := Hostname(e.Data); !hostname.Valid(host) {
			p.Errorf(at, "%.80q is not a host name: up to 64 letters, digits, hyphens and dots", host)
		} else if host != hostname.Parse(string(e.Data)) {
			p.Warnf(at, "systemd drops underscores from a host name, so it will be %s", host)
		}
	case within(name, "/etc/sudoers", "/etc/sudoers.d"): // see lintSudoers
	case name == nodedconf.JoinFile:
		p.lintClusterConfig(at, e)
	case within(name, "/etc/ssh/sshd_config", "/etc/ssh/sshd_config.d"): // see lintSSHD
	case name == daemonconfig.DefaultFile: // see lintEngine
	case name == policyFile:
		p.lintPolicy(at, e.Data)
	case name == toolboxrc.SystemFile, path.Base(name) == toolboxrc.UserFile:
		p.lintToolboxSettings(at, name, e)
	case path.Dir(name) == "/etc/profile.d" && path.Ext(name) == ".sh":
		p.lintSyntax(at, e.Data)
		p.lintShell(at, e.Data)
	case strings.HasSuffix(name, "/.ssh/authorized_keys"):
		p.checkKeys(at, string(e.Data))
	case strings.HasPrefix(name, quadletDir) && slices.Contains([]string{".pod", ".kube", ".artifact"}, path.Ext(name)):
		p.Errorf(at, "not supported: %s files; use .container files that share a .network", path.Ext(name))
	case within(name, rootlessDir):
		p.Warnf(at, "there are no rootless containers, so nothing reads %s; put it in %s, or set 'rootful: true'", name, path.Clean(quadletDir))
	case strings.HasPrefix(name, quadletDir) && readerOf(unitDir+path.Base(name)) != "":
		p.Warnf(at, "nothing reads %s; systemd's own units belong in %s", name, path.Clean(unitDir))
	case p.isMisplacedQuadlet(name, e):
		p.Warnf(at, "nothing reads %s; Quadlet files belong in %s", name, path.Clean(quadletDir))
	case within(name, nodedconf.DNSFile, nodedconf.File, nodedconf.ServicesDir, nodedconf.TemplatesDir):
		if err := nodedconf.CheckFile(name, string(e.Data)); err != nil {
			p.Errorf(at, "%s: %v", name, err)
		}
	case within(name, "/etc/corebox/pre-reboot.d", "/etc/corebox/post-reboot.d") && e.Mode&0o100 == 0:
		p.Errorf(at, "a hook that is not executable would hold up every update: give %s the mode 0755", name)
	case path.Dir(name) == "/etc/corebox/health.d":
		p.lintHealthCheck(at, e.Data)
	case path.Dir(name) == extensionsDir:
		p.lintExtensions(at, name, e)
	case name == kvdEnvFile:
		p.lintKvdEnv(at, string(e.Data))
	case name == "/etc/fstab":
		p.lintFstab(at, e)
	case path.Dir(name) == "/etc/modules-load.d":
		p.lintModules(at, e)
	case name == "/etc/sysctl.conf", path.Dir(name) == "/etc/sysctl.d":
		p.lintSysctl(at, name, e)
	case path.Dir(name) == "/etc/tmpfiles.d":
		p.lintTmpfiles(at, e)
	case path.Dir(name) == "/etc/ssl/certs":
		p.lintCertificate(at, name, e)
	case name == "/etc/passwd", name == "/etc/group":
		p.lintAccountFile(at, name, e)
	case strings.HasPrefix(name, quadletDir):
		p.lintNeeds(at, name, e)
	case strings.HasPrefix(name, unitDir) && isMountUnit(name):
		p.lintUnit(at, name, e)
		p.lintMountUnit(at, name, e)
	case strings.HasPrefix(name, unitDir):
		p.lintUnit(at, name, e)
	case !p.isInVolume(name): // a container has programs of its own
		p.lintScript(at, e.Data)
	}
}

func (p *planner) lintClusterConfig(at position, e change.Entry) {
	if _, err := nodedconf.ParseJoin(string(e.Data)); err != nil {
		p.Errorf(at, "%v", err)
	} else if e.Mode&0o044 != 0 {
		p.Warnf(at, "every user of the node can read the join token; set the mode to 0600")
	}
}

// Hostname returns the name that systemd makes of the text of /etc/hostname.
func Hostname(text []byte) string { return strings.ReplaceAll(hostname.Parse(string(text)), "_", "") }
