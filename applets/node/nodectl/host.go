package nodectl

import (
	"errors"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/applets/internal/ctl"
)

var errNoNode = errors.New("cannot do this here: not a corebox node; log in to one, or start one with 'corebox vm up'")

// requireNode makes the named verbs refuse other hosts, where they would report on a system that
// is not corebox, or change it.
func requireNode(app *ucli.App, names ...string) {
	for _, name := range names {
		command := app.Command(name)
		action := command.Action
		command.Action = func(ctx *ucli.Context) error {
			if !ctl.IsNode() {
				return errNoNode
			}
			return action(ctx)
		}
	}
}

// onlyHere replaces the failure of a verb that concerns this node alone, if this host is none.
func onlyHere(err error) error {
	if err != nil && !ctl.IsNode() {
		return errNoNode
	}
	return err
}
