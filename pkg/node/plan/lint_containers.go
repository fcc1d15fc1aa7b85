package plan

import (
	"errors"
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/box/commandline"
	"github.com/corebox-os/corebox/pkg/box/quadlet"
	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/internal/systemdconf"
	"github.com/corebox-os/corebox/pkg/node/toolboxrc"
)

// lintArguments checks a command of one of the image's programs that differ from their namesakes.
// An argument that is not known before the command runs has a "$".
func (p *planner) lintArguments(at position, program string, args []string) {
	name := path.Base(program)
	if !p.isOfImage(at, program) {
		return
	}
	switch {
	case commandline.IsClient(name):
		_, err := commandline.Parse(name, args)
		_, isUnknown := errors.AsType[commandline.UnknownVerbError](err)
		if err != nil && (!isUnknown || !p.mayHavePlugins()) {
			p.Warnf(at, "the command will fail: %v", err)
		}
	case name == "sshd" && slices.Contains(args, "-p"):
		p.Warnf(at, "the command will fail: sshd has no -p; use --listen :PORT, or a second Port in sshd_config")
	case name == "etcdctl" && len(args) > 0:
		const version2 = "set mk mkdir setdir update updatedir ls rm rmdir exec-watch cluster-health"
		if slices.Contains(strings.Fields(version2), args[0]) {
			p.Warnf(at, "the command will fail: 'etcdctl %s' is of etcd 2; use put, get or del, or the v2 API with curl", args[0])
		}
	}
}

// isOfImage reports whether a program is in /usr/bin, and not one that the config brings.
func (p *planner) isOfImage(at position, program string) bool {
	if path.IsAbs(program) {
		return slices.Contains([]string{"/bin", "/sbin", "/usr/bin", "/usr/sbin"}, path.Dir(program))
	}
	return !strings.Contains(program, "/") && p.lookup(at, "/var/usrlocal/bin/"+program).Kind == change.Absent
}

func (p *planner) mayHavePlugins() bool {
	for name := range p.origin {
		if strings.Contains(name, "/cli-plugins/") {
			return true
		}
	}
	return p.mentions("cli-plugins", "/run")
}

// lintContainerService checks a service, with its drop-ins, whose program is box by any of its names.
func (p *planner) lintContainerService(at position, all systemdconf.Settings) {
	p.lintClientUser(at, all)
	_, program, args := systemdconf.Command(all.Last("Service", "ExecStart"))
	if !commandline.IsClient(program) || !p.isOfImage(at, program) {
		return
	}
	command, err := commandline.Parse(path.Base(program), args)
	if err != nil { // see lintArguments
		return
	}
	kind := all.Last("Service", "Type")
	if strings.HasPrefix(kind, "notify") || kind == "forking" && all.Last("Service", "PIDFile") != "" {
		p.Warnf(at, "the unit will fail: with Type=%s, systemd waits for a process of the container, which runs outside the service; use a .container file", kind)
	}
	if !command.Runs() {
		return
	}
	p.lintLostLimits(at, all, "use --memory and --cpus, or a .container file")
	const coreOnFlatcar = "500"
	runsAsCore := slices.ContainsFunc(command.Values("--user", "-u"), func(user string) bool { return strings.HasPrefix(user+":", coreOnFlatcar+":") })
	usesFilesOfCore := slices.ContainsFunc(all, func(s systemdconf.Setting) bool {
		return strings.Contains(s.Value, "/home/core") || strings.Contains(s.Value, "core:core")
	})
	if core := p.passwd.Find("core"); runsAsCore && usesFilesOfCore && core != nil && core[fieldID] != coreOnFlatcar {
		p.Warnf(at, "the container runs with ID %s, as core does on Flatcar; here core has ID %s", coreOnFlatcar, core[fieldID])
	}
}

// lintLostLimits warns of limits that only reach the client, which starts the container.
func (p *planner) lintLostLimits(at position, all systemdconf.Settings, hint string) {
	for _, s := range all {
		if s.Section == "Service" && quadlet.ReachesContainer(s.Key) && s.Value != "" && s.Value != "infinity" {
			p.Warnf(at, "%s= does not apply to the container, which runs outside the service; %s", s.Key, hint)
		}
	}
}

// lintClientUser warns of a service whose user cannot reach boxd. podman would run a rootless container.
func (p *planner) lintClientUser(at position, all systemdconf.Settings) {
	user := all.Last("Service", "User")
	prefix, program, _ := systemdconf.Command(all.Last("Service", "ExecStart"))
	if user == "" || strings.ContainsAny(prefix, "+!") || !commandline.IsClient(program) || !p.isOfImage(at, program) {
		return
	}
	docker := p.group.Find("docker")
	if docker == nil {
		return
	}
	socket := change.Entry{Mode: 0o660, GID: number(docker[fieldID])}
	byUnit := slices.Contains(append(all.Words("Service", "SupplementaryGroups"), all.Last("Service", "Group")), "docker")
	mayJoinLater := p.mentions("usermod", "/run") || p.mentions("DOCKER_HOST", "/run")
	if !p.permits(user, socket, mayRead) && !byUnit && !mayJoinLater {
		p.Warnf(at, "the unit will fail: there are no rootless containers, and %s is not in the group docker, whose members are as powerful as root", user)
	}
}

func (p *planner) lintToolboxSettings(at position, name string, e change.Entry) {
	if err := new(toolboxrc.Settings).Add(name, e.Data); err != nil {
		p.Warnf(at, "toolbox will fail: %v", err)
	}
}
