package authority

import (
	"bytes"
	"encoding/json"
	"fmt"
	"hash/crc32"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// Other changes fail if any node or token was written since they read the store. That would make
// every join conflict with every other, so a new watcher's join names what it depends on.
// See docs/adr/0048-reserve-and-joins.md.

// claimSlots bounds the keys below layout.Claims, which are never deleted. Two joins that share
// one by chance only repeat their decision.
const claimSlots = 4096

// claims returns a key for each property that no two nodes may share, other than the name.
func claims(n registry.Node) []string {
	key := func(property, value string) string {
		return fmt.Sprintf("%s%s/%03x", layout.Claims, property, crc32.ChecksumIEEE([]byte(value))%claimSlots)
	}
	return []string{key("address", n.Address.String()), key("machine", n.MachineID), key("key", n.ID)}
}

// claim makes the enrollment conflict with joins that want the same address, machine ID or key.
// If it is the join of a watcher and nothing else, it then needs to conflict with no others.
func (e *enrollment) claim() {
	if e.node.Address == e.stored.Address && e.node.ID == e.stored.ID {
		return
	}
	keys := claims(e.node)
	for _, key := range keys {
		e.c.add(keyspace.Key[string](key).Put(""))
	}
	joinsOnly := !e.known() && !e.request.Member && !e.settingsChanged && !e.trustChanged
	if !joinsOnly {
		return
	}
	e.c.guards = e.ticket.spendable()
	for _, key := range append(keys, layout.Nodes+e.node.Name, layout.Settings, layout.Trust, layout.CAKeys) {
		e.c.guards = append(e.c.guards, keyspace.Key[[]byte](key).NotAfter(e.s.revision))
	}
}

// decodeTicket also counts the uses. Each writes the record once, so its version is exact where
// Used lags, because two joins added one to the same number.
func decodeTicket(kv *mvccpb.KeyValue) (*Ticket, error) {
	t := &Ticket{}
	if err := json.Unmarshal(kv.Value, t); err != nil {
		return nil, fmt.Errorf("cannot decode %s: %w", kv.Key, err)
	}
	if revoked := t.Key == nil; !revoked {
		t.Used = max(t.Used, int(kv.Version)-1)
	}
	t.spentAt = kv.Version + int64(t.Uses-t.Used)
	terms, _, _ := bytes.Cut(kv.Value, []byte(usedField))
	t.terms = string(terms)
	return t, nil
}

const usedField = `,"used":`

// spendable returns the conditions that the token has a use left, and has not been revoked or
// deleted since it was read. Other joins may have used it meanwhile.
func (t *Ticket) spendable() []clientv3.Cmp {
	key := layout.Tokens + t.ID
	return []clientv3.Cmp{
		clientv3.Compare(clientv3.Version(key), "<", t.spentAt),
		// The value still begins with the terms.
		clientv3.Compare(clientv3.Value(key), ">", t.terms),
		clientv3.Compare(clientv3.Value(key), "<", t.terms+"\xff"),
	}
}
