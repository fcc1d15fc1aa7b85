package network

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"

	api "github.com/moby/moby/api/types/network"
	"go.etcd.io/bbolt"
)

// While the default network is on a bridge of the host, it is noted apart from the other networks,
// where earlier releases do not look; see overrideBridge.
const hostBridgeBucket, hostBridgeKey = "host-bridge", "network"

// readHostBridge returns the note, or nil.
func (n *Networks) readHostBridge() (noted []byte) {
	_ = n.db.View(func(tx *bbolt.Tx) error { // it fails only if the database is closed
		if b := tx.Bucket([]byte(hostBridgeBucket)); b != nil {
			noted = bytes.Clone(b.Get([]byte(hostBridgeKey)))
		}
		return nil
	})
	return noted
}

// keepHostBridge leaves the default network on the host's bridge that running containers are on, although
// the setting has changed. They would have no firewall rules otherwise. It is called BEFORE their ports
// are published again. The caller holds mu.
func (n *Networks) keepHostBridge() {
	last := &api.Network{}
	if json.Unmarshal(n.readHostBridge(), last) != nil {
		return
	}
	now := n.all[last.ID]
	if now != nil && Device(last) != Device(now) && n.hasMembers(last) {
		n.all[last.ID], n.hostBridge = last, true
		n.warnings = append(n.warnings, bridgeInUse)
	}
}

// hasMembers reports whether a container has an address in a network's subnets.
func (n *Networks) hasMembers(one *api.Network) bool {
	for _, m := range n.members {
		s := m.plugs[one.ID]
		if s != nil && slices.ContainsFunc(one.IPAM.Config, func(c api.IPAMConfig) bool { return c.Subnet.Contains(s.IPAddress) }) {
			return true
		}
	}
	return false
}

// noteHostBridge notes the default network for the next engine, or clears the note.
func (n *Networks) noteHostBridge(one *api.Network) (err error) {
	var note []byte
	if one.Options[optionKeep] != "" {
		note, err = json.Marshal(one)
	}
	if err != nil || bytes.Equal(note, n.readHostBridge()) {
		return err
	}
	err = n.db.Update(func(tx *bbolt.Tx) error {
		b, err := tx.CreateBucketIfNotExists([]byte(hostBridgeBucket))
		if err != nil {
			return err
		}
		return b.Put([]byte(hostBridgeKey), note)
	})
	if err != nil {
		return fmt.Errorf("cannot store the default bridge: %w", err)
	}
	return nil
}
