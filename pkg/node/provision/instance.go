//go:build !client

package provision

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/base/jsonfile"
	"github.com/corebox-os/corebox/pkg/disk/sealed/handover"
	"github.com/corebox-os/corebox/pkg/node/change"
	"github.com/corebox-os/corebox/pkg/node/internal/network"
	"github.com/corebox-os/corebox/pkg/node/plan"
	"github.com/corebox-os/corebox/pkg/node/source"
)

const (
	// instanceFile has source.Data.Instance. corebox-instance.service has a condition on it.
	instanceFile = stateDir + "/instance-id"
	machineFile  = stateDir + "/machine.json"
	// copyFile says that a requested identity is for a copy, which keeps its config, and not for a template.
	copyFile = stateDir + "/copied"

	// Either of cloud-init's files makes a node ignore a new instance ID.
	manualCleanFile   = "/var/lib/cloud/instance/manual-clean"
	cloudDisabledFile = "/etc/cloud/cloud-init.disabled"
)

// A machine is what tells a VM from its copies. Any part may be unknown.
type machine struct {
	UUID string   `json:"uuid,omitempty"`
	MACs []string `json:"macs,omitempty"`
}

func (n *Node) machine() machine {
	const qemuDefaultMAC = "52:54:00:12:34:" // every VM that was given no address has one of these
	m := machine{UUID: n.Host.MachineUUID()}
	for _, card := range n.cards() {
		if address := card.MAC.String(); !strings.HasPrefix(address, qemuDefaultMAC) {
			m.MACs = append(m.MACs, address)
		}
	}
	return m
}

// compare uses the best evidence that both have. Some hypervisors give a copy new cards, and the same UUID.
func (m machine) compare(other machine) (same, known bool) {
	hasUUIDs, hasMACs := m.UUID != "" && other.UUID != "", len(m.MACs) > 0 && len(other.MACs) > 0
	shared := slices.ContainsFunc(m.MACs, func(address string) bool { return slices.Contains(other.MACs, address) })
	switch {
	case !hasUUIDs:
		return shared, hasMACs
	case m.UUID != other.UUID:
		return false, true
	}
	same = shared || !hasMACs
	return same, same
}

// onOwnMachine compares this machine with the one that the node has got its identity on.
func (n *Node) onOwnMachine() (same, known bool) {
	var earlier machine
	_ = jsonfile.Read(n.path(machineFile), &earlier) // it may be missing; what cannot be read is not known
	return earlier.compare(n.machine())
}

func (n *Node) instance() (id string, found bool) {
	text, err := os.ReadFile(n.path(instanceFile))
	return string(text), err == nil
}

// recordInstance comes before anything of a first boot that may fail. That boot starts over, so the
// offer of a template goes.
func (n *Node) recordInstance(data source.Data) error {
	if err := os.RemoveAll(n.path(offerFile)); err != nil {
		return err
	}
	if data.Instance() == "" || !n.exists(stateDevice) || n.exists(stateLost) {
		return os.RemoveAll(n.path(instanceFile))
	}
	return n.saveIdentity(data.Instance())
}

// saveIdentity says that the machine ID and the host keys are those of this machine and this instance.
func (n *Node) saveIdentity(instance string) error {
	text, err := json.Marshal(n.machine())
	if err != nil {
		return err
	}
	for _, file := range [][2]string{{machineFile, string(text)}, {instanceFile, instance}} {
		old, _ := os.ReadFile(n.path(file[0])) // it may be absent
		if string(old) == file[1] {
			continue
		}
		if err := atomicfile.Write(n.path(file[0]), []byte(file[1]), 0o600); err != nil {
			return err
		}
	}
	return nil
}

// CheckInstance looks at the config drive or the cloud again if that names another instance, and
// applies what has changed there. A copy of a node then reboots into an identity of its own.
func (n *Node) CheckInstance(ctx context.Context) error {
	earlier, err := os.ReadFile(n.path(instanceFile))
	if err != nil {
		return err
	}
	if n.state().Pending() && !n.exists(firstBootFlag) { // the next boot is a first one, and reads the source anyway
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, bootLimit)
	defer cancel()
	n.settle()
	current, isNew, err := n.Host.CurrentInstance(ctx, string(earlier))
	if err != nil {
		n.logf("warning: cannot read the instance ID: %v", err) // the node works without its source
		return nil
	}
	b := &boot{Node: n}
	defer func() { n.logf("%s", &b.report) }()
	return n.locked(func() error {
		if isNew {
			return b.changeInstance(ctx, current)
		}
		return b.keepInstance(ctx, string(earlier), current)
	})
}

// checkFollowsPlatform says why a node takes neither an identity nor a config from a new instance.
func (n *Node) checkFollowsPlatform() error {
	for _, file := range []string{manualCleanFile, cloudDisabledFile} {
		if n.exists(file) {
			return fmt.Errorf("%s exists", file)
		}
	}
	switch {
	case n.exists(stateLost), !n.exists(stateDevice):
		return errors.New("STATE is not mounted")
	case n.exists(handover.PartitionLink):
		return errors.New("STATE is encrypted, and whoever attaches a config drive must not get in")
	case n.undoLog().Open():
		return errOnTrial
	}
	return nil
}

// keepInstance brings the records up to date, and finishes an offer that was not taken in full.
// current differs from earlier only in that a cloud's ID was not known yet.
func (b *boot) keepInstance(ctx context.Context, earlier, current string) error {
	last, _, err := b.offer()
	if err != nil {
		return err
	}
	if last.Instance == earlier && current != earlier {
		last.Instance = current
		if err := b.saveOffer(last); err != nil {
			return err
		}
	}
	// A copy that has the original's drive so far must still look like one when it gets its own.
	same, known := b.onOwnMachine()
	mayBeCopy := known && !same && current == earlier
	if !mayBeCopy {
		err = b.saveIdentity(current)
	}
	if err != nil {
		return err
	}
	if last.Instance == current || b.checkFollowsPlatform() != nil {
		return nil
	}
	data, found := b.readOffer(ctx, current)
	if !found {
		return nil
	}
	if last.Instance != "" {
		return b.reportOffer(b.takeOffer(ctx, data, current, false))
	}
	files, err := b.networkFiles(ctx, data)
	if err == nil {
		err = b.adoptOffer(ctx, data, files)
	}
	if err != nil {
		b.logf("warning: cannot record the platform's config, so its next change will not be applied: %v", err)
	}
	return nil
}

// readOffer finds nothing if another source than that of the instance has come to be the first.
func (b *boot) readOffer(ctx context.Context, instance string) (data source.Data, found bool) {
	data, err := b.Host.Find(ctx)
	if err != nil {
		b.logf("warning: cannot read the platform's config: %v", err)
	}
	fromCloud := source.NamesMachine(instance) && source.NamesMachine(data.Instance())
	isSameSource := fromCloud || data.Instance() == instance
	return data, err == nil && isSameSource
}

func (b *boot) changeInstance(ctx context.Context, current string) error {
	if err := b.checkFollowsPlatform(); err != nil {
		b.logf("warning: the instance ID has changed, but the node keeps its identity and its config: %v", err)
		return nil
	}
	data, found := b.readOffer(ctx, current)
	if !found {
		return nil
	}
	last, _, err := b.offer()
	if err != nil {
		return err
	}
	isCopy := b.isCopy(current, data, last)
	if obstacle := b.checkClonable(); isCopy && obstacle != nil {
		b.logf("warning: this node looks like a copy, but keeps its identity and its config: %v", obstacle)
		return nil
	}
	if isCopy {
		b.logf("this node is a copy, with the instance ID %q: it gets a machine ID and host keys of its own", current)
		// This comes FIRST: once the new instance is recorded, nothing shows that the node is a copy.
		err = b.requestIdentity(true)
	} else {
		b.logf("the instance ID has changed to %q on the same machine: the node keeps its identity", current)
	}
	if err != nil {
		return err
	}
	var failure error
	if last.Instance == "" {
		failure = b.takeFirstOffer(ctx, data, current, isCopy)
	} else {
		failure = b.takeOffer(ctx, data, current, isCopy)
	}
	failure = b.reportOffer(failure) // it does not cost a copy its identity
	err = errors.Join(failure, b.saveIdentity(current))
	if !isCopy {
		return err
	}
	return errors.Join(err, b.shutDown("reboot.target"))
}

// takeFirstOffer is for a node that has no earlier offer to compare with. Anything in this one may be
// what the owner has removed or corrected. Only a copy takes the network, which it cannot do without.
func (b *boot) takeFirstOffer(ctx context.Context, data source.Data, instance string, isCopy bool) error {
	b.logf("warning: the platform's earlier config is not known, so its keys and files are not applied")
	files, err := b.networkFiles(ctx, data)
	if err == nil && isCopy {
		err = b.replaceNetwork(files)
	}
	if err != nil {
		return err
	}
	if err := b.saveIdentity(instance); err != nil {
		return err
	}
	if err := b.adoptOffer(ctx, data, files); err != nil {
		return err
	}
	return b.doubtMissingKeys()
}

// replaceNetwork deletes no drop-in, which the owner may have added.
func (b *boot) replaceNetwork(files []network.File) error {
	changes, err := b.networkChanges(files)
	if err != nil {
		return err
	}
	changes = slices.DeleteFunc(changes, func(c change.Change) bool { return c.New.Kind == change.Absent && strings.Contains(c.Path, ".d/") })
	sw := b.forceSwitch(changes, nil)
	if err := sw.begin(func() error { return b.commit(changes) }); err != nil {
		return err
	}
	b.warn(sw.finish())
	return nil
}

// isCopy decides whether a new instance is another machine.
func (b *boot) isCopy(instance string, data source.Data, last offer) bool {
	if source.NamesMachine(instance) {
		return true
	}
	if same, known := b.onOwnMachine(); known {
		return !same
	}
	// All that is left to go by is the name that the platform gives the node.
	record, _ := b.planOffline(b.document(data))
	was, is := offeredName(last.Record, last.Files), offeredName(record, sideFiles(data.Hostname, nil))
	return was != "" && is != "" && was != is
}

func offeredName(config, files plan.Record) string {
	return cmp.Or(config.Written[hostnameFile], files.Written[hostnameFile])
}

// reportOffer makes `nodectl health` fail while the platform's config is not applied in full.
func (b *boot) reportOffer(failure error) error {
	if failure == nil {
		return nil
	}
	failure = fmt.Errorf("cannot apply the changes to the platform's config: %w", failure)
	if err := b.writeNotice(failure.Error()); err != nil {
		return errors.Join(failure, err)
	}
	return errors.Join(failure, b.failHealth(refusedCheck))
}
