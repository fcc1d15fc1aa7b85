//go:build full

package units

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/corebox-os/corebox/scripts/internal/lab"
	"github.com/corebox-os/corebox/scripts/internal/sequence"
)

func TestMain(m *testing.M) { lab.Main(m) }

func TestGeneratedUnits(t *testing.T) {
	sequence.Run(t, sequence.Size{Seeds: 1, Steps: 14}, newWorld)
}

// The first repair rebinds the engine's sockets while it restarts a container. The second finds the engine stopped.
func TestARepairStopsContainersWhileTheEngineIsDown(t *testing.T) {
	sequence.Replay(t, newWorld, `
		set a gena0:engine:wanted:unit:plain:1 gena3:container:instance:image:plain:1 gena4:container:wanted:unit:plain:1
		repair a gena0:edit gena3:remove
		repair a gena4:edit engine:stop`)
}

// own is the layer of the node's own config. The other layers are the groups a and b.
const own = "own"

// A world is a cluster of one node. It goes on after a violation, because each step ends with a reboot.
type world struct {
	*lab.Lab
	sequence.Outcome
	node       *lab.Node
	publish    func(tag string)
	layers     map[string][]item // the configs that the node has accepted
	tried      []item            // of all configs so far
	steps      int
	violations []string
}

func newWorld(t *testing.T) sequence.World {
	w := &world{Lab: lab.NewOf(t, sequence.Build(t)), layers: map[string][]item{}}
	w.publish = serveRegistry(w.Lab)
	w.publish("base")
	w.node = addNode(w.Lab)
	w.Boot()
	w.FormCluster(1)
	w.node.Run("docker pull " + baseImage)
	return w
}

func (w *world) Kinds() []string { return []string{"apply", "set", "revert", "delete", "repair"} }

func (w *world) Next(random *rand.Rand) string {
	group := pick(random, []string{"a", "a", "b"})
	kind := pick(random, strings.Fields("apply apply set set set set revert delete repair"))
	items, exists := w.layers[group]
	switch {
	case kind == "apply":
		return "apply own " + formatItems(revised(random, own, w.layers[own]))
	case !exists:
		kind = "set"
	case kind == "delete":
		return "delete " + group
	case kind == "repair":
		step := "repair " + group
		for _, i := range items {
			step += " " + i.name + ":" + pick(random, strings.Fields("nothing stop disable mask override edit remove"))
		}
		return step + " engine:" + pick(random, strings.Fields("nothing nothing stop"))
	}
	return kind + " " + group + " " + formatItems(revised(random, group, items))
}

func (w *world) Do(step string) error {
	w.steps++
	began := time.Now()
	words := strings.Fields(step)
	kind, layer, operands := words[0], words[1], words[2:]
	if _, exists := w.layers[layer]; !exists && kind != "apply" && kind != "set" {
		w.Skipped()
		return nil
	}
	old := w.layers[layer]
	switch kind {
	case "delete":
		w.delete(layer)
	case "repair":
		w.repair(layer, operands)
	default:
		items, err := parseItems(operands)
		if err != nil {
			return err
		}
		w.change(kind, layer, items)
		w.tried = append(w.tried, items...)
	}
	changed := time.Now()
	before := look(w.Lab, w.node)
	w.reboot()
	after := look(w.Lab, w.node)
	w.T.Logf("the commands took %.0f s, and the oracle %.0f s for %d things", changed.Sub(began).Seconds(), time.Since(changed).Seconds(), len(after))
	all := slices.Concat(slices.Collect(maps.Values(w.layers))...)
	if found := slices.Concat(differences(before, after), after.outdated(all)); len(found) > 0 {
		w.violate("%s\n  the config before: %s\n  %s", step, formatItems(old), strings.Join(found, "\n  "))
	}
	return nil
}

func (w *world) violate(format string, args ...any) {
	text := fmt.Sprintf("step %d: ", w.steps) + fmt.Sprintf(format, args...)
	journal, _ := w.node.Try("journalctl --boot --output=short-precise --lines=150") // the violation counts without it too
	w.T.Log("violation in " + text + "\n" + journal)
	w.violations = append(w.violations, text)
}

func (w *world) Finish() error {
	if len(w.violations) == 0 {
		return nil
	}
	return sequence.Violated("the node does not run what its configs say", "\n"+strings.Join(w.violations, "\n"))
}

func (w *world) reboot() {
	w.node.ShutDown()
	w.node.PowerOn()
	w.node.Await("", "systemctl is-active noded.service")
	w.node.AwaitLines(1, "healthy +voter", "nodectl nodes")
}

// prepare provides the images and directories that items refer to.
func (w *world) prepare(items ...item) {
	for _, i := range items {
		switch i.carrier {
		case "image":
			w.publish(i.stamp())
		case "volume":
			w.Check(os.MkdirAll(w.node.Dir+dataDir+i.stamp(), 0o755))
		}
	}
}

// store writes a config into a directory of its own, and returns the directory's path on the node.
func (w *world) store(layer string, c *config) string {
	dir := "/var/configs/" + layer
	w.Write(w.node.Dir+dir+"/"+layer+".bu", c.butane())
	return dir
}

// change gives a layer a new config. For a revert, that has one more unit, which fails.
func (w *world) change(kind, layer string, items []item) {
	w.prepare(items...)
	c := configOf(items...)
	if kind == "revert" {
		c.addUnit(unit{Name: "gen" + layer + "-broken.service", Enabled: true, Contents: lines("[Service]", "ExecStart=/usr/bin/false", "[Install]", "WantedBy=multi-user.target")})
	}
	command := "nodectl group set " + layer + " --yes -f "
	if layer == own {
		command = "nodectl config apply "
	}
	output, err := w.node.Try(command + w.store(layer, c) + "/" + layer + ".bu")
	switch {
	case err == nil && kind == "revert":
		w.violate("a revision with a unit that fails is rolled out: %s", output)
		w.layers[layer] = items
	case err == nil:
		w.layers[layer] = items
	case kind == "revert":
		w.awaitRevert(layer)
	case slices.ContainsFunc(items, w.mayBeRefused):
		w.T.Logf("refused: %v", err)
		w.Refused()
		w.awaitRevert(layer)
	default:
		w.violate("a config that works is refused: %v", err)
		w.Refused()
		w.awaitRevert(layer)
	}
}

// mayBeRefused reports whether the node may still have an item's volume, network or mount with other options.
func (w *world) mayBeRefused(i item) bool {
	return i.holdsState() && slices.ContainsFunc(w.tried, func(old item) bool {
		return old.name == i.name && old.kind == i.kind && old.carrier == i.carrier && old.version != i.version
	})
}

func (w *world) awaitRevert(layer string) {
	if layer != own {
		_, _ = w.node.Try("nodectl group status --wait " + layer) // it fails for a rollout that has halted
	}
}

func (w *world) delete(group string) {
	if _, err := w.node.Try("nodectl group delete --yes " + group); err != nil {
		w.violate("a group cannot be deleted: %v", err)
		w.Refused()
		w.awaitRevert(group)
		return
	}
	delete(w.layers, group)
}

// repair makes changes by hand, each written as ITEM:HOW, and then applies the group's config again.
func (w *world) repair(group string, drifts []string) {
	for _, i := range w.layers[group] {
		for _, drift := range drifts {
			if how, isMeant := strings.CutPrefix(drift, i.name+":"); isMeant {
				w.drift(i, how)
			}
		}
	}
	if slices.Contains(drifts, "engine:stop") {
		w.node.Run("systemctl stop boxd.path boxd.service")
	}
	if _, err := w.node.Try("nodectl apply --yes " + w.store(group, configOf(w.layers[group]...))); err != nil {
		w.violate("drift is not repaired: %v", err)
		w.Refused()
		w.awaitRevert(group)
	}
}

func (w *world) drift(i item, how string) {
	write := func(name, text string) { w.Write(fmt.Sprintf("/proc/%d/root%s", w.node.Pid(), name), text) }
	name := i.mainUnit()
	script := "systemctl daemon-reload; systemctl try-restart " + name
	edited := i
	edited.version = editedVersion
	switch {
	case how == "nothing", i.start == "masked", i.start == "required": // systemd would stop the target too
		return
	case how == "stop":
		script = "systemctl stop " + name
	case how == "disable", how == "mask":
		script = "systemctl " + how + " --now " + name
	case how == "remove":
		script = "rm " + strings.Join(slices.Sorted(maps.Keys(configOf(i).texts())), " ") + "; systemctl daemon-reload"
	case i.holdsState():
		return
	case how == "override" && i.kind == "container":
		write(unitDir+name+".d/zz.conf", lines("[Service]", "ExecStart=", "ExecStart=/usr/bin/sleep 99999"))
	case how == "override":
		write(unitDir+name+".d/zz.conf", edited.setting())
	case how == "edit":
		w.prepare(edited)
		for name, text := range configOf(edited).texts() {
			write(name, text)
		}
	}
	if _, err := w.node.Try(script); err != nil {
		w.T.Logf("by hand: %v", err) // systemd refuses some of them, such as a mask in the place of a file
	}
}
