package nodectl

import (
	"errors"
	"os"
	"slices"
	"strings"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/applets/internal/contexts"
	"github.com/corebox-os/corebox/pkg/cluster/local"
)

var errNoNode = errors.New("cannot do this here: not a corebox node; log in to one, or start one with 'corebox vm up'")

// isNode reports whether this host runs corebox. A root directory of a test counts as a node.
func isNode() bool {
	if local.FindRoot() != "/" {
		return true
	}
	release, _ := os.ReadFile("/usr/lib/os-release") // a node has one
	return slices.Contains(strings.Fields(string(release)), "ID=corebox")
}

// requireNode makes the named verbs refuse other hosts, where they would report on a system that
// is not corebox, or change it.
func requireNode(app *ucli.App, names ...string) {
	for _, name := range names {
		command := app.Command(name)
		action := command.Action
		command.Action = func(ctx *ucli.Context) error {
			if !isNode() {
				return errNoNode
			}
			return action(ctx)
		}
	}
}

// onlyHere replaces the failure of a verb that concerns this node alone, if this host is none.
func onlyHere(err error) error {
	if err != nil && !isNode() {
		return errNoNode
	}
	return err
}

// explainHost replaces the advice to join a cluster, which only a node can follow.
func explainHost(err error) error {
	if errors.Is(err, local.ErrAlone) && !isNode() {
		if hasOnlyUnselectedContexts() {
			return errors.New("no context is selected; run 'nodectl context use NAME' with one from 'nodectl context list', or give --context NAME")
		}
		return errors.New("cannot do this here: not a corebox node; the commands for a cluster also work with --credentials DIR, or after 'nodectl context add NAME ssh://core@HOST'")
	}
	return err
}

func hasOnlyUnselectedContexts() bool {
	store, err := contexts.UserStore()
	if err != nil {
		return false
	}
	all, _ := store.List()        // damaged ones count too
	current, _ := store.Current() // the same as none
	return len(all) > 0 && current == ""
}
