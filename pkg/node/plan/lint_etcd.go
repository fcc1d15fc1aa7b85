package plan

import (
	"slices"
	"strings"

	kvconfig "github.com/corebox-os/corebox/pkg/kv/config"
	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/internal/systemdconf"
)

// lintEtcdDropIn warns of the variables in a drop-in for etcd that kvd does not read.
func (p *planner) lintEtcdDropIn(at position, e change.Entry) {
	if text := string(e.Data); strings.Contains(text, "ETCD_OPTS") || strings.Contains(text, "ETCD_DATA_DIR") {
		p.Warnf(at, "kvd reads neither ETCD_OPTS nor ETCD_DATA_DIR; set a variable for each option, such as ETCD_NAME")
	}
	options := kvconfig.Options()
	for key := range systemdconf.Parse(e.Data).Environment() {
		name, forEtcd := strings.CutPrefix(key, "ETCD_")
		name = strings.ReplaceAll(strings.ToLower(name), "_", "-")
		isOption := slices.ContainsFunc(options, func(o kvconfig.Option) bool { return o.Name == name })
		if forEtcd && !isOption && name != "opts" && !strings.HasPrefix(name, "experimental-") {
			p.Warnf(at, "%s has no effect: kvd has no option --%s", key, name)
		}
	}
}
