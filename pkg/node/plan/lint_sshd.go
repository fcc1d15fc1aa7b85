package plan

import (
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/account"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/login/sshconfig"
	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/config"
)

// lintSSHD checks sshd's configuration as a whole, as `sshd -t` will on the node, if the config
// writes a part of it.
func (p *planner) lintSSHD() {
	if !slices.ContainsFunc(slices.Collect(maps.Keys(p.origin)), func(name string) bool { return within(name, "/etc/ssh") }) {
		return
	}
	files := p.plannedFiles()
	settings, problems := sshconfig.Load(sshconfig.Source{Root: files})
	own := lists.Filter(files.opened, func(name string) bool { // the files of this config that sshd reads
		_, isOwn := p.origin[name]
		return isOwn
	})
	for _, name := range slices.Sorted(maps.Keys(p.origin)) {
		isDropIn := path.Dir(name) == "/etc/ssh/sshd_config.d" && p.wanted[name].Kind == change.File
		if isDropIn && !slices.Contains(own, name) && !p.mentions(name, name) {
			p.Warnf(p.origin[name], "nothing reads %s; sshd reads the files that end in .conf", name)
		}
	}
	p.lintKeyFiles(settings, files)
	if len(own) == 0 {
		return
	}
	first := p.origin[own[0]]
	_, invalid := problems.Split(sshconfig.Invalid)
	p.reportSSHD(problems, first, p.Errorf)
	if invalid != nil {
		return
	}
	p.lintSSHDPrograms(settings)
	p.lintSSHDReach(first, settings)
	// A group's config, or one with parts that were not fetched, sees only some of the node.
	seesAll := p.Group == "" && !p.config.Partial
	complain := p.Warnf
	if seesAll {
		complain = p.Errorf
	}
	_, keyProblems := settings.Global().HostKeys(files)
	p.reportSSHD(slices.Concat(keyProblems, settings.CheckFiles(files)), first, complain)
	// The platform may bring a key for the default user, and a unit may fetch one for anybody.
	mayGetKey := func(user account.User) bool {
		fromPlatform := user.Name == config.DefaultUser && !p.InService
		return len(p.config.Systemd.Units) > 0 || fromPlatform
	}
	lockout := settings.FindLockout(sshconfig.Host{Root: files, Files: files, MayGetKey: mayGetKey})
	if lockout == nil {
		return
	}
	if lockout.Cause == sshconfig.BySettings {
		complain = p.Errorf
	}
	complain(first, "%v", lockout)
}

// lintKeyFiles warns of the config's files of keys that sshd would ignore.
func (p *planner) lintKeyFiles(settings sshconfig.Config, files *plannedFiles) {
	for _, problem := range settings.CheckKeyFiles(files) {
		if at, isOwn := p.origin[problem.File]; isOwn {
			p.Warnf(at, "%v", problem)
		}
	}
}

// lintSSHDPrograms warns of the programs that the config's settings name and the node lacks.
func (p *planner) lintSSHDPrograms(settings sshconfig.Config) {
	for _, d := range settings {
		at, isOwn := p.origin[d.File]
		command := strings.Fields(strings.Join(d.Args, " "))
		switch d.Key {
		case "authorizedkeyscommand", "authorizedprincipalscommand", "forcecommand":
		case "subsystem":
			command = command[min(1, len(command)):]
		default:
			continue
		}
		if !isOwn || len(command) == 0 {
			continue
		}
		isBuiltIn := slices.Contains([]string{"none", "internal-sftp", "sftp-server"}, path.Base(command[0]))
		if !isBuiltIn {
			p.lintShell(at, []byte(strings.Join(command, " ")))
		}
	}
}

// reportSSHD reports problems at the files that have them. Those in files that the config does not
// write are not its fault, unless they keep sshd from starting.
func (p *planner) reportSSHD(problems sshconfig.Problems, elsewhere position, complain func(position, string, ...any)) {
	for _, problem := range problems {
		at, isOwn := p.origin[problem.File]
		switch {
		case isOwn && problem.Severity == sshconfig.Warning:
			p.Warnf(at, "%v", problem)
		case isOwn:
			complain(at, "%v", problem)
		case problem.Severity == sshconfig.Fatal:
			p.Errorf(elsewhere, "%v", problem)
		}
	}
}
