package plan

import (
	"errors"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/box/daemonconfig"
	"github.com/corebox-os/corebox/pkg/box/image/signature"
	"github.com/corebox-os/corebox/pkg/node/internal/systemdconf"
)

const policyFile = "/etc/containers/policy.json"

// lintEngine checks boxd's command line, with DOCKER_OPTS, and its daemon.json, as boxd reads them.
func (p *planner) lintEngine() {
	c := daemonconfig.New()
	warn := func(at position) {
		for _, warning := range c.Engine.Warnings {
			p.Warnf(at, "%s", warning)
		}
		c.Engine.Warnings = nil
	}
	dropIns := slices.Concat(p.dropInsOf(unitDir+"boxd.service"), p.dropInsOf(unitDir+"docker.service"))
	slices.SortFunc(dropIns, func(a, b string) int { return strings.Compare(path.Base(a), path.Base(b)) })
	at, hasFile := p.origin[daemonconfig.DefaultFile]
	unitAt := at
	if len(dropIns) > 0 {
		unitAt = p.origin[dropIns[len(dropIns)-1]]
	} else if !hasFile {
		return
	}
	if args, known := p.engineArguments(unitAt, dropIns); known {
		// A file that a flag names may be on the node only.
		if _, err := c.CheckFlags(args); err != nil && !errors.Is(err, fs.ErrNotExist) && !strings.Contains(err.Error(), "no such file") {
			p.Errorf(unitAt, "boxd will not start: %v", err)
		}
		warn(unitAt)
	}
	if hasFile {
		if err := c.Parse(daemonconfig.DefaultFile, p.wanted[daemonconfig.DefaultFile].Data); err != nil && !errors.Is(err, fs.ErrNotExist) {
			p.Errorf(at, "%v", err)
		}
		warn(at)
	} else {
		at = unitAt
	}
	if p.FailedAt(at) || p.FailedAt(unitAt) {
		return
	}
	if err := c.CheckValues(); err != nil {
		p.Errorf(at, "boxd will not start: %v", err)
	}
	warn(at)
	for _, address := range c.OpenHosts() {
		p.Warnf(at, "boxd will listen on %s without authentication, so whoever reaches that port is root; use tcp://127.0.0.1, or set tlsverify", address)
	}
}

// engineArguments returns the flags that systemd will start boxd with, unless some come from elsewhere.
func (p *planner) engineArguments(at position, dropIns []string) (args []string, known bool) {
	all := p.settingsOf(at, append([]string{imageUnitDir + "boxd.service"}, dropIns...)...)
	variables := all.Environment()
	for _, file := range all.Values("Service", "EnvironmentFile") {
		name, ok := p.resolveQuietly(strings.TrimPrefix(file, "-"), true)
		if _, ours := p.origin[name]; ok && ours {
			maps.Copy(variables, systemdconf.EnvironmentFile(p.wanted[name].Data))
		}
	}
	command := all.Last("Service", "ExecStart")
	for _, name := range slices.Sorted(maps.Keys(variables)) {
		if strings.HasPrefix(name, "DOCKER_OPT") && variables[name] != "" && !strings.Contains(command, name) {
			p.Warnf(at, "nothing reads %s; boxd's ExecStart= must have $%[1]s", name)
		}
	}
	words, known := systemdconf.Expand(command, variables)
	if !known || len(words) == 0 || path.Base(words[0]) != "boxd" {
		return nil, false
	}
	return daemonconfig.AsDockerd(words[1:], variables["DOCKER_OPTS"]), true
}

// lintPolicy checks the signature policy, without which boxd pulls no image.
func (p *planner) lintPolicy(at position, text []byte) {
	policy, err := signature.Parse(text)
	if err != nil {
		p.Errorf(at, "boxd would refuse every image: %s: %v", policyFile, err)
		return
	}
	needs := slices.Concat(slices.Collect(maps.Values(policy.Transports["docker"]))...)
	for _, need := range append(needs, policy.Default...) {
		if !need.Supported() {
			p.Warnf(at, "boxd refuses the images that need %.40q; use sigstoreSigned or notationSigned", need.Type)
		}
		for _, key := range append(need.KeyPaths, need.KeyPath) {
			if p.neverExists(at, key) {
				p.Warnf(at, "boxd refuses the images that need the key %s, which nothing provides", key)
			}
		}
	}
}
