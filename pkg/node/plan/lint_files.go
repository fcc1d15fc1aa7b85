package plan

import (
	"bytes"
	"path"
	"slices"
	"strings"

	"github.com/coreos/ignition/v2/config/v3_5/types"

	"github.com/corebox-os/corebox/pkg/base/account"
	"github.com/corebox-os/corebox/pkg/box/daemonconfig"
	"github.com/corebox-os/corebox/pkg/box/quadlet"
	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/internal/systemdconf"
)

// settingLines returns the first lines of a file that are neither blank nor comments.
func settingLines(text []byte) (lines []string) {
	const most = 1024 // bounds the work
	for line := range strings.Lines(string(text)) {
		line = strings.TrimSpace(line)
		if line != "" && line[0] != '#' && line[0] != ';' {
			lines = append(lines, line)
		}
		if len(lines) == most {
			break
		}
	}
	return lines
}

// lintSysctl checks a file of sysctl.d(5). A line "-KEY" excludes a key from patterns.
func (p *planner) lintSysctl(at position, name string, e change.Entry) {
	for _, s := range systemdconf.Parse(e.Data) {
		switch {
		case s.Key == "" && !strings.HasPrefix(s.Value, "-"):
			p.Warnf(at, "%s:%d: expected KEY=VALUE, found %.60q", path.Base(name), s.Line, s.Value)
			return
		case strings.ContainsAny(s.Key, " \t"):
			p.Warnf(at, "%s:%d: %.60q is not a kernel parameter such as vm.swappiness", path.Base(name), s.Line, s.Key)
			return
		}
	}
}

// lintTmpfiles warns of the lines of tmpfiles.d(5) that create something on the read-only root.
func (p *planner) lintTmpfiles(at position, e change.Entry) {
	for _, line := range settingLines(e.Data) {
		fields := strings.Fields(line)
		creates := len(fields) > 1 && strings.Contains("fFdDvqQpLcbC", fields[0][:1])
		if !creates || strings.Contains(fields[1], "%") {
			continue
		}
		name, ok := p.resolveQuietly(fields[1], false)
		readOnly := ok && !writable(name) && !within(name, "/dev", "/proc", "/sys", "/efi")
		if readOnly && p.lookup(at, name).Kind == change.Absent {
			p.Warnf(at, "%s cannot be created, because the root is read-only", fields[1])
		}
	}
}

// lintCertificate warns of a file that TLS clients will skip, such as a certificate in DER format.
func (p *planner) lintCertificate(at position, name string, e change.Entry) {
	if !bytes.Contains(e.Data, []byte("-----BEGIN ")) && !p.mentions(name, name) {
		p.Warnf(at, "nothing trusts %s: it is not in PEM format", name)
	}
}

// lintAccountFile warns of /etc/passwd or /etc/group if a file of the config has replaced the
// accounts that were planned.
func (p *planner) lintAccountFile(at position, name string, e change.Entry) {
	planned, final := p.passwd, account.ParseTable(string(e.Data))
	if name == "/etc/group" {
		planned = p.group
	}
	for _, entry := range planned {
		if final.Find(entry[fieldName]) == nil {
			p.Warnf(at, "this replaces %s, which loses %s; list accounts in the config's passwd section", name, entry[fieldName])
			return
		}
	}
}

// lintSetuid warns of a program that would not get its owner's rights. Other disks have mount
// options of their own.
func (p *planner) lintSetuid(at position, name string, e change.Entry) {
	const setuidOrSetgid = 0o6000
	if e.Mode&setuidOrSetgid == 0 {
		return
	}
	onOtherDisk := slices.ContainsFunc(p.config.Storage.Filesystems, func(f types.Filesystem) bool {
		where, ok := p.resolveQuietly(valueOr(f.Path, ""), true)
		return ok && within(name, where)
	})
	if !onOtherDisk {
		p.Warnf(at, "setuid and setgid have no effect on %s, because its filesystem is mounted nosuid; use a rule in /etc/sudoers.d", name)
	}
}

// checkSizes refuses the files of settings that are too large to be parsed at every boot.
func (p *planner) checkSizes() (ok bool) {
	const maxSettings = 1 << 20
	ok = true
	for name, at := range p.origin {
		isQuadlet := strings.HasPrefix(name, quadletDir) && slices.Contains(quadlet.Extensions, path.Ext(configuredBy(name)))
		isOwn := within(name, "/etc/corebox") && slices.Contains([]string{".conf", ".env"}, path.Ext(name))
		isOther := within(name, "/etc/ssh/sshd_config", "/etc/ssh/sshd_config.d", "/etc/sudoers", "/etc/sudoers.d", "/etc/sysctl.d", "/etc/fstab", daemonconfig.DefaultFile)
		isSettings := isQuadlet || isOwn || isOther || readerOf(name) != ""
		if isSettings && len(p.wanted[name].Data) > maxSettings {
			p.Errorf(at, "%s is larger than 1 MiB, the limit for a unit or a file of settings", name)
			ok = false
		}
	}
	return ok
}
