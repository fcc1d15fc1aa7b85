//go:build !client

package provision

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/box/hostpath"
	"github.com/corebox-os/corebox/pkg/box/quadlet"
	"github.com/corebox-os/corebox/pkg/node/internal/unitset"
)

// This file looks at the volumes and networks whose Quadlet files change, and deletes those that are to be created again.

type foundObject struct {
	unitset.Found
	object unitset.Object
}

// mayAskEngine is false for an engine that has never run. A request would start it, perhaps just before its disk is mounted.
func (sw *unitSwitch) mayAskEngine() bool {
	hasRun := sw.node.exists("/var/lib/docker") || sw.node.mayHaveFiles("/var/lib/boxd")
	return sw.node.Output != nil && sw.Before.Unit("boxd.service") != nil && hasRun
}

// findOutdated returns the objects that the engine has with other settings, and notes their services as Recreated. A changed
// object that is missing counts too, because its service may create it with the old settings at any moment.
func (sw *unitSwitch) findOutdated() (outdated []foundObject, failed error) {
	if !sw.mayAskEngine() {
		return nil, nil
	}
	for _, o := range unitset.ChangedObjects(sw.Before, sw.After) {
		found, exists, err := sw.inspect(o)
		switch {
		case err != nil && o.Previous == nil: // the change may be the engine's repair
			sw.node.logf("warning: cannot tell whether the %s %s exists with other settings: %v", o.Kind, o.Name, err)
		case err != nil:
			failed = errors.Join(failed, fmt.Errorf("cannot inspect the %s %s: %w", o.Kind, o.Name, err))
		case exists && o.IsOutdated(found), !exists && o.Previous != nil:
			outdated = append(outdated, foundObject{found, o})
			sw.Recreated = append(sw.Recreated, o.Service)
		}
	}
	return outdated, failed
}

// engineCommand has a time limit, because the socket of an engine that cannot start accepts requests. No revert may wait for that.
func engineCommand(args ...string) []string { return append([]string{"timeout", "60", "box"}, args...) }

func (n *Node) askEngine(args ...string) (string, error) { return n.Output(engineCommand(args...)...) }

// inspected is what the engine says about a volume or a network.
type inspected struct {
	Driver, Mountpoint   string
	Options, Labels      map[string]string
	Internal, EnableIPv6 bool
	IPAM                 struct{ Config []struct{ Subnet string } }
}

func (sw *unitSwitch) inspect(o unitset.Object) (found unitset.Found, exists bool, err error) {
	n := sw.node
	names, err := n.askEngine(o.Kind, "ls", "--format={{.Name}}")
	if err != nil || !slices.Contains(strings.Fields(names), o.Name) {
		return found, false, err
	}
	text, err := n.askEngine(o.Kind, "inspect", "--format={{json .}}", "--", o.Name)
	if err != nil {
		return found, true, err
	}
	var i inspected
	if err := json.Unmarshal([]byte(text), &i); err != nil {
		return found, true, err
	}
	found = unitset.Found{Driver: i.Driver, Options: i.Options, Labels: i.Labels, Internal: i.Internal, EnableIPv6: i.EnableIPv6}
	for _, c := range i.IPAM.Config {
		found.Subnets = append(found.Subnets, c.Subnet)
	}
	// A device keeps its files. They count only if a service would lose sight of them, and did not have to do without them before.
	countsDevice := o.Previous != nil && !sw.isForced
	found.MayHaveData = o.Kind == unitset.Volume && n.mayHaveData(i, countsDevice)
	users, err := n.askEngine("ps", "--all", "--format={{.Names}}", "--filter="+o.Kind+"="+o.Name)
	found.Users = strings.Fields(users)
	return found, true, err
}

func (n *Node) mayHaveData(volume inspected, countsDevice bool) bool {
	device, options := volume.Options["device"], strings.Split(volume.Options["o"], ",")
	switch {
	case device == "":
		return n.mayHaveFiles(volume.Mountpoint)
	case !countsDevice, volume.Options["type"] == "tmpfs":
		return false
	case slices.Contains(options, "bind"), slices.Contains(options, "rbind"):
		return n.mayHaveFiles(device) || n.mayHaveFiles(hostpath.TopLevel+device) // where the engine has a path such as /data
	}
	return true
}

func (n *Node) mayHaveFiles(dir string) bool {
	f, err := os.Open(n.path(dir))
	if err != nil {
		return !errors.Is(err, fs.ErrNotExist)
	}
	defer func() { _ = f.Close() }() // it was only read
	_, err = f.Readdirnames(1)
	return !errors.Is(err, io.EOF)
}

// deleteOutdated comes AFTER the containers have stopped. It looks again, because they may have written until then.
func (sw *unitSwitch) deleteOutdated() (failed error) {
	for _, o := range sw.outdated {
		found, exists, err := sw.inspect(o)
		if obstacle := o.Obstacle(found, sw.Before, nil); err == nil && obstacle != "" {
			err = errors.New(obstacle)
		}
		if err == nil && exists {
			err = sw.node.Run(engineCommand(o.Kind, "rm", "--", o.Name)...)
		}
		if err != nil {
			failed = errors.Join(failed, fmt.Errorf("cannot create the %s %s again: %w", o.Kind, o.Name, err))
		}
	}
	return failed
}

// deleteScript takes the kind and the name of an object. It asks the engine whether a volume has files of its own, because
// the volume may not be as its file says. Containers that a power cut has left would prevent the deletion.
const deleteScript = `set -e
if [ "$0" = volume ]; then
	case $(box volume inspect --format '{{json .Options}}' -- "$1") in
	*'"device":"'[!\"]*) ;;
	*)
		dir=$(box volume inspect --format '{{.Mountpoint}}' -- "$1")
		files=$(ls -A -- "$dir")
		[ -z "$files" ] || { echo "the volume $1 keeps its settings, because it has data"; exit 1; }
	esac
fi
box container prune --force --filter=label=` + quadlet.UnitLabel + `
box "$0" rm -- "$1"`

// deleteInBoot is for a boot that has changed files, as when it undoes a trial. The engine does not run yet, so a unit deletes
// each object before its service starts.
func (s *script) deleteInBoot(changed []unitset.Object) {
	for _, o := range changed {
		if o.Previous != nil {
			s.run("systemd-run", "--quiet", "--collect", "--no-block", "--service-type=oneshot", "--property=Before="+o.Service,
				"--property=After=boxd.socket", "/usr/bin/sh", "-c", strings.ReplaceAll(deleteScript, "$", "$$"), o.Kind, o.Name)
		}
	}
}
