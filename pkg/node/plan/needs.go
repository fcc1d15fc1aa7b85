package plan

import (
	"bytes"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/coreos/go-systemd/v22/unit"

	"github.com/corebox-os/corebox/pkg/base/account"
	"github.com/corebox-os/corebox/pkg/node/change"
)

const metadataUnit = "coreos-metadata.service"

// lintNeeds warns of the files, accounts and units without which a unit cannot start. name
// is a unit file, a drop-in or a Quadlet file.
func (p *planner) lintNeeds(at position, name string, e change.Entry) {
	options := unitOptions(e)
	dynamicUser := slices.ContainsFunc(options, func(o *unit.UnitOption) bool { return o.Name == "DynamicUser" })
	for _, o := range options {
		literal := o.Value != "" && !strings.ContainsAny(o.Value, `%*?[\`)
		ownsAccounts := o.Section == "Service" && !dynamicUser
		switch {
		case !literal:
		case o.Name == "EnvironmentFile" && path.IsAbs(o.Value):
			p.lintEnvironmentFile(at, name, o.Value)
		case o.Name == "User" && ownsAccounts:
			p.lintAccount(at, "user", p.passwd, o.Value)
		case o.Name == "Group" && ownsAccounts:
			p.lintAccount(at, "group", p.group, o.Value)
		case o.Name == "SupplementaryGroups" && o.Section == "Service":
			for group := range strings.FieldsSeq(o.Value) {
				p.lintAccount(at, "group", p.group, group)
			}
		}
	}
}

func (p *planner) lintAccount(at position, kind string, table account.Table, name string) {
	_, notNumeric := strconv.Atoi(name)
	createdLater := p.mentions("useradd", unitDir) || p.mentions("groupadd", unitDir)
	if notNumeric != nil && table.Find(name) == nil && !createdLater {
		p.Warnf(at, "the unit will not start: there is no %s %s", kind, name)
	}
}

func (p *planner) lintEnvironmentFile(at position, unitFile, file string) {
	if resolved, ok := p.resolveQuietly(file, true); !ok || p.lookup(at, resolved).Kind != change.Absent {
		return
	}
	isMetadata := slices.Contains([]string{"/run/metadata/afterburn", "/run/metadata/coreos", "/run/metadata/flatcar"}, file)
	switch {
	case p.writesAtRunTime(unitFile, file):
	case isMetadata && p.hasUnit(at, metadataUnit):
		if !p.startsMetadata() {
			p.Warnf(at, "the unit will not start: %s exists only after %s; add Requires= and After= for that", file, metadataUnit)
		}
	default:
		p.Warnf(at, "the unit will not start: nothing provides the EnvironmentFile= %s; add the file, or put '-' before its path", file)
	}
}

func (p *planner) startsMetadata() bool {
	return slices.ContainsFunc([]string{metadataUnit, "flatcar-metadata.service", "afterburn.service"}, func(name string) bool {
		return p.record.Enabled[name] || p.mentions(name, "/run")
	})
}

// writesAtRunTime reports whether another unit or a script of the config may create a file:
// it names the file other than as a setting that only reads it.
func (p *planner) writesAtRunTime(unitFile, file string) bool {
	writes := func(name string) bool { return name != unitFile && mayWrite(p.wanted[name].Data, file) }
	return p.anyFileWith([2]string{"writes " + file, unitFile}, "/"+path.Base(file), writes)
}

// mayWrite also takes a script that puts the path together from its directory and its name.
func mayWrite(text []byte, file string) bool {
	var namesDir, namesBase bool
	for line := range bytes.Lines(text) {
		line = bytes.TrimSpace(line)
		if bytes.HasPrefix(line, []byte("EnvironmentFile")) || bytes.HasPrefix(line, []byte("#")) {
			continue
		}
		namesDir = namesDir || bytes.Contains(line, []byte(path.Dir(file)))
		namesBase = namesBase || bytes.Contains(line, []byte("/"+path.Base(file)))
	}
	return namesDir && namesBase
}

// absentUnitHint says what does the work of a unit that other systems have.
func absentUnitHint(name string) string {
	switch strings.TrimSuffix(template(name), path.Ext(name)) {
	case "containerd", "podman", "crio":
		return "boxd runs containers, and is enabled"
	case "podman-auto-update":
		return "Pull=newer in a .container file updates the image at each start"
	case "sshd", "ssh":
		return "sshd.service listens itself, and is enabled"
	case "systemd-resolved":
		return "/etc/resolv.conf gets the DNS servers from systemd-networkd"
	case "ntpd", "chronyd", "chrony":
		return "systemd-timesyncd.service sets the clock"
	case "NetworkManager":
		return "systemd-networkd.service configures the network"
	case "iscsid", "iscsi", "open-iscsi":
		return "the extension iscsi has it, and enables it"
	case "wg-quick@":
		return "use a .netdev file in /etc/systemd/network"
	}
	if provider := extensionWith(name); provider != "" {
		return "the extension " + provider + " has it, but a config can enable it only with a link in a .wants directory"
	}
	return "give its contents, or remove it"
}

// warnAbsentUnit reports a unit that is enabled and does not exist. Ignition goes on too.
func (p *planner) warnAbsentUnit(at position, name string) {
	hint := absentUnitHint(name)
	if provider := extensionWith(name); provider != "" && !p.mayGetFrom(provider) {
		hint = nameExtensionHint(provider)
	}
	p.Warnf(at, "there is no unit %s; %s", name, hint)
}
