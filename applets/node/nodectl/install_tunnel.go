package nodectl

import (
	"encoding/json"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/app/client/overview"
	"github.com/corebox-os/corebox/pkg/cluster/local"
)

// checkTunnel is for a further server. The warnings of its own `nodectl join` are not shown, and a repeated installation skips that.
// settings are those of settingsScript.
func (v installVerb) checkTunnel(hostname string, settings map[string]string) error {
	if len(v.members) == 0 {
		return nil
	}
	name := v.nodeName(hostname)
	var state local.State
	if json.Unmarshal([]byte(settings["state"]), &state) == nil { // it has joined earlier
		name = state.Node.Name
	}
	return ctl.WithStore(v.ctx, func(store *clientv3.Client) error {
		return overview.AwaitTunnel(v.ctx.Context, store, name, func(text string) { v.say(text) })
	})
}
