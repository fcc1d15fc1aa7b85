package nodectl

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/app/client/succession"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/openssh"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/takeover"
)

// A serverInstall makes the server NEW a node of the current cluster, unless it is one, and returns that node's name.
// It erases no server that cannot meet the demand.
type serverInstall func(demand succession.Capacity) (name string, err error)

// prepareInstall checks the options for the server, and connects to nothing. It returns nil if NEW names a node.
func (v *replaceVerb) prepareInstall() (serverInstall, error) {
	if !v.request.IsPending {
		return nil, nil
	}
	target, err := openssh.Parse(v.request.New)
	i := installVerb{inspectVerbs: inspectVerbs{v.Call}, ctx: v.ctx, answers: bufio.NewReader(v.In), applets: v.Applets, target: target}
	if err == nil {
		err = i.checkOptions()
	}
	if err != nil {
		return nil, cli.Usagef("%w", err)
	}
	request, err := i.request()
	if err != nil {
		return nil, err
	}
	return func(demand succession.Capacity) (name string, err error) {
		i.members, err = i.currentMembers()
		if err != nil {
			return "", err
		}
		i.fits = func(architecture string, disk, memory uint64) error {
			return demand.Check("it", succession.Capacity{Architecture: architecture, Disk: disk, Memory: memory})
		}
		i.enrolled = func(node takeover.Login) (err error) {
			name, err = v.nameOf(node)
			return err
		}
		if err := i.install(request); err != nil {
			return "", errors.New(ctl.OneLine(target.Host + ": " + err.Error()))
		}
		return name, nil
	}, nil
}

// nameOf asks a node, whose name may be neither its host name nor --name if it has joined earlier.
func (v *replaceVerb) nameOf(node takeover.Login) (string, error) {
	var state local.State
	text, err := node.AsRoot(v.ctx.Context, nil, "cat", local.StateFile)
	if err == nil {
		err = json.Unmarshal(text, &state)
	}
	if err != nil {
		return "", fmt.Errorf("cannot read its name: %w", err)
	}
	return state.Node.Name, nil
}
