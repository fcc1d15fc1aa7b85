package authority

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/trust"
)

// A replica's disk keeps the CA's key when the replica is removed or demoted. So the same transaction makes a new CA,
// and the old one is retired as soon as that cuts nobody off (docs/adr/0046-leaked-disks.md).

// An Exposure says whose disks have the key of a CA that the cluster still trusts.
type Exposure struct {
	Nodes []string
	// Dependents name the credentials that do not renew themselves, and would end with that CA.
	Dependents []string
	// IsUnrecorded says that a replica has left without a rotation, so its name is unknown.
	IsUnrecorded bool
}

func (e Exposure) canEnd() bool { return len(e.Nodes) > 0 && len(e.Dependents) == 0 }

// replaceExposedCA is for the transaction that takes a node's replica away. The caller writes the trust.
func (a Authority) replaceExposedCA(s *snapshot, c *change, node string) error {
	c.add(exposedKeys.At(node).Put(fingerprint(trust.Signer(s.trust))))
	return a.rotate(s, c)
}

// judgeExposure takes the values below layout.Exposed by node.
func judgeExposure(t registry.Trust, exposed map[string]fingerprint, credentials []Credential, now time.Time) (e Exposure) {
	trusted := trust.Trusted(t)
	e.Nodes = lists.Filter(slices.Sorted(maps.Keys(exposed)), func(node string) bool { return slices.Contains(trusted, string(exposed[node])) })
	if len(e.Nodes) == 0 {
		// Only a replica is revoked for ever.
		hasLostReplica := slices.ContainsFunc(slices.Collect(maps.Values(t.Revoked)), time.Time.IsZero)
		return Exposure{IsUnrecorded: hasLostReplica && len(t.Retired) == 0}
	}
	earlier := lists.Map(pki.Certificates(t.CAs)[1:], pki.Fingerprint)
	for _, c := range credentials {
		_, isRevoked := t.Revoked[c.ID]
		works := !isRevoked && now.Before(c.Expires)
		renewsItself := c.Renewal > 0
		if works && !renewsItself && slices.Contains(earlier, c.CA) {
			e.Dependents = append(e.Dependents, c.Name)
		}
	}
	e.Dependents = trust.Union(e.Dependents, nil)
	return e
}

// ReadExposure works for every role.
func ReadExposure(ctx context.Context, store clientv3.KV, now time.Time, options ...clientv3.OpOption) (Exposure, error) {
	// What cannot be decoded counts as absent. The nodes report a damaged trust.
	var t keyspace.Entry[registry.Trust]
	var exposures []keyspace.Entry[fingerprint]
	var credentials []keyspace.Entry[Credential]
	queries := []keyspace.Query{registry.TrustKey.ToEntry(&t), exposedKeys.ToEntries(&exposures), credentialKeys.ToEntries(&credentials)}
	if _, err := keyspace.FetchAll(ctx, store, queries, options...); err != nil {
		return Exposure{}, fmt.Errorf("cannot read the CAs: %w", err)
	}
	return judgeExposure(t.Value, keyspace.Values(exposures), slices.Collect(maps.Values(keyspace.Values(credentials))), now), nil
}

// RetireExposed retires the earlier CAs if a former replica has the key of one, and no credentials depend on them.
// It first waits until the running nodes use the new CA, so the store stays available. Nodes that are down follow
// when they return. It returns the exposure that it has found, and the serial of the trust if it has ended that.
func (a Authority) RetireExposed(ctx context.Context) (found Exposure, serial int64, err error) {
	found, err = ReadExposure(ctx, a.Store, a.Now())
	if err != nil || !found.canEnd() {
		return found, 0, err
	}
	followed, err := a.read(ctx)
	if err != nil {
		return found, 0, err
	}
	if _, err := a.AwaitTrust(ctx, followed.trust.Serial); err != nil {
		return found, 0, err
	}
	s, err := a.update(ctx, func(s *snapshot, c *change) error {
		if trust.Signer(s.trust) != trust.Signer(followed.trust) {
			return errors.New("the CA has been rotated again meanwhile")
		}
		a.retireEarlier(s, c)
		return nil
	})
	if err != nil {
		return found, 0, err
	}
	return found, s.trust.Serial, nil
}
