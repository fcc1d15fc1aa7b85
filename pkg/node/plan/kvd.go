package plan

import (
	"slices"
	"strings"

	kvconfig "github.com/corebox-os/corebox/pkg/kv/config"
	"github.com/corebox-os/corebox/pkg/node/nodedconf"
)

const kvdEnvFile = "/etc/corebox/kvd.env"

// lintKvdEnv checks each variable with kvd's own parser. How the options combine is left to
// kvd, because the unit and its drop-ins set others.
func (p *planner) lintKvdEnv(at position, text string) {
	options := kvconfig.Options()
	for i, line := range strings.Split(text, "\n") {
		key, value, _ := strings.Cut(line, "=")
		key, value = strings.TrimSpace(key), strings.TrimSpace(value)
		if strings.HasPrefix(key, "export ") {
			p.Warnf(at, "%s:%d: systemd skips a line that begins with export", kvdEnvFile, i+1)
		}
		if p.Group != "" && nodedconf.Manages(key) {
			p.Errorf(at, "%s:%d: the cluster manages %s; remove that line", kvdEnvFile, i+1, key)
			continue
		}
		prefix, name, _ := strings.Cut(key, "_")
		forKvd := prefix == "KVD" || prefix == "ETCD"
		if !forKvd || value == "" || strings.HasPrefix(name, "EXPERIMENTAL_") {
			continue
		}
		name, value = strings.ReplaceAll(strings.ToLower(name), "_", "-"), unquote(value)
		switch n := slices.IndexFunc(options, func(o kvconfig.Option) bool { return o.Name == name }); {
		case n < 0:
			p.Warnf(at, "%s:%d: %s has no effect: kvd has no option --%s", kvdEnvFile, i+1, key, name)
		case value == "" || strings.ContainsAny(line, `\`) || strings.ContainsAny(value, `"'`): // systemd's own quoting
		default:
			if err := options[n].Set(value); err != nil {
				p.Errorf(at, "%s:%d: %s: %v", kvdEnvFile, i+1, key, err)
			}
		}
	}
}
