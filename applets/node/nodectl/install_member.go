package nodectl

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/cluster/contexts"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/takeover"
)

// checkMember refuses a server that is in a cluster already, unless it is what the command would have made it.
// hasContext says that the context of its new cluster exists too. settings are those of settingsScript.
func (v installVerb) checkMember(node takeover.Login, settings map[string]string) (hasContext bool, err error) {
	hasOurConfig := v.ctx.IsSet("config") // it was installed with that, which may have named the cluster
	if v.ctx.Bool("no-cluster") && hasOurConfig {
		return false, nil
	}
	if settings["state"] == "" {
		return false, errors.New("it has not yet joined the cluster of its /etc/corebox/cluster.conf; see 'nodectl cluster' on it, and repeat this command")
	}
	var state local.State
	if err := json.Unmarshal([]byte(settings["state"]), &state); err != nil {
		return false, fmt.Errorf("cannot read which cluster it is in: %w", err)
	}
	if state.Expelled != "" {
		return false, fmt.Errorf("%s; run 'sudo nodectl leave' on it, and repeat this command", state.Expelled)
	}
	store, err := contexts.UserStore()
	if err != nil {
		return false, err
	}
	members, err := v.currentMembers() // it may have joined meanwhile
	if err != nil {
		return false, err
	}
	name, known := v.nodeName(node.Hostname), store.Trusting(state.Trust.CAs)
	wantsNew := len(members) == 0
	hasContext = slices.Contains(known, name)
	isBegun := hasOurConfig || (settings["unfinished"] != "" && name == state.Node.Name)
	isRepeat := (hasContext && settings["unfinished"] != "") || (isBegun && len(known) == 0)
	subnet, _ := parseSubnet(v.ctx.String("subnet")) // checkOptions has read it
	var conflict string
	switch {
	case v.ctx.Bool("no-cluster"):
		conflict = "--no-cluster does not take it out"
	case wantsNew && !isRepeat:
		conflict = "it cannot start a new cluster"
	case !wantsNew && !slices.ContainsFunc(members, func(e registry.Entry) bool { return e.ID == state.Node.ID }):
		conflict = "it belongs to another cluster than the current one"
	case v.ctx.IsSet("name") && name != state.Node.Name:
		conflict = "--name does not rename it"
	case subnet.IsValid() && !subnet.Contains(state.Node.Address):
		conflict = "--subnet does not change its address " + state.Node.Address.String()
	default:
		return hasContext && wantsNew, nil
	}
	if len(known) > 0 {
		return false, fmt.Errorf("it is already the node %s of the context %s, and %s", state.Node.Name, strings.Join(known, " and "), conflict)
	}
	return false, fmt.Errorf("it is already the node %s of a cluster, and %s; for access to its cluster, run 'nodectl context add NAME %s'",
		state.Node.Name, conflict, v.address(node.User))
}
