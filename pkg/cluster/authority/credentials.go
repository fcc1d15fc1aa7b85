package authority

import (
	"context"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/span"
	"github.com/corebox-os/corebox/pkg/cluster/events"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// A Credential is the store's record of a client certificate.
type Credential struct {
	ID      string      `json:"id"`
	Name    string      `json:"name"`
	Role    layout.Role `json:"role"`
	Groups  string      `json:"groups,omitempty"` // of a deployer, separated by commas
	Expires time.Time   `json:"expires"`
	CA      string      `json:"ca"`               // the signer's fingerprint
	Status  string      `json:"status,omitempty"` // set by Review, and not stored
	// Lifetime is that of the first certificate. A stored record may lack it.
	Lifetime time.Duration `json:"lifetime,omitempty"`
	// Renewal is how long a renewed certificate lasts. It is zero until the first renewal.
	Renewal time.Duration `json:"renewal,omitempty"`
	// Host is the workstation whose context has asked for it, as that names itself.
	Host string `json:"host,omitempty"`
	// Route decides whether a lone node opens its ports for it.
	Route Route `json:"route,omitempty"`
}

// MaxCredentialTTL is the longest life of a client certificate.
const MaxCredentialTTL = 10 * 366 * 24 * time.Hour

// Issue returns new credentials for a person or an application.
func (a Authority) Issue(ctx context.Context, name string, role layout.Role, ttl time.Duration) (b local.Bundle, err error) {
	return a.issueForRole(ctx, Credential{Name: name, Role: role, Route: Direct}, ttl)
}

// IssueToHost is Issue for the context of a host that logs in over SSH.
func (a Authority) IssueToHost(ctx context.Context, name, host string, role layout.Role, ttl time.Duration) (b local.Bundle, err error) {
	return a.issueForRole(ctx, Credential{Name: name, Role: role, Host: fmt.Sprintf("%.64s", host), Route: OverSSH}, ttl)
}

func (a Authority) issueForRole(ctx context.Context, record Credential, ttl time.Duration) (local.Bundle, error) {
	if !slices.Contains([]layout.Role{layout.Operator, layout.Reader, layout.Application}, record.Role) {
		return local.Bundle{}, fmt.Errorf("invalid role %q: use operator, reader or application, or --group for a deployer", record.Role)
	}
	return a.issue(ctx, record, ttl)
}

// maxDeployerGroups keeps a certificate small. It is also how many groups a cluster may have.
const maxDeployerGroups = 64

// IssueDeployer returns new credentials that can set some groups, but not their selectors.
func (a Authority) IssueDeployer(ctx context.Context, name string, groups []string, ttl time.Duration) (local.Bundle, error) {
	return a.issueForGroups(ctx, name, layout.Deployer, groups, ttl)
}

// IssueDeployerWithExec is IssueDeployer for credentials that can also run commands in the groups' services.
func (a Authority) IssueDeployerWithExec(ctx context.Context, name string, groups []string, ttl time.Duration) (local.Bundle, error) {
	return a.issueForGroups(ctx, name, layout.Deployer+"+"+layout.Exec, groups, ttl)
}

func (a Authority) issueForGroups(ctx context.Context, name string, role layout.Role, groups []string, ttl time.Duration) (local.Bundle, error) {
	if len(groups) == 0 || len(groups) > maxDeployerGroups {
		return local.Bundle{}, fmt.Errorf("a deployer has 1 to %d groups", maxDeployerGroups)
	}
	for _, group := range groups {
		if err := registry.CheckName(group); err != nil {
			return local.Bundle{}, err
		}
	}
	return a.issue(ctx, Credential{Name: name, Role: role, Groups: strings.Join(groups, ","), Route: Direct}, ttl)
}

func (a Authority) issue(ctx context.Context, record Credential, ttl time.Duration) (b local.Bundle, err error) {
	if ttl < time.Second || ttl > MaxCredentialTTL {
		return b, fmt.Errorf("credentials last from 1s to %v, not %v", span.Format(MaxCredentialTTL), span.Format(ttl))
	}
	if err := registry.CheckName(record.Name); err != nil {
		return b, err
	}
	key, err := pki.NewKey()
	if err != nil {
		return b, err
	}
	record.Expires = a.Now().Add(ttl).UTC().Truncate(time.Second)
	record.Lifetime = ttl
	record.ID, err = pki.KeyID(&key.PublicKey)
	if err != nil {
		return b, err
	}
	ctx = events.With(ctx, events.Event{Detail: string(record.Role)})
	s, err := a.update(ctx, func(s *snapshot, c *change) error {
		record.CA = pki.Fingerprint(s.ca.Cert)
		old, err := a.Credentials(ctx)
		for _, o := range old {
			if o.isForgotten(a.Now()) && len(c.ops) < maxPruned {
				c.add(credentialKeys.At(o.ID).Delete())
			}
		}
		c.add(credentialKeys.At(record.ID).Put(record))
		return err
	})
	if err != nil {
		return b, err
	}
	if record.Route == Direct {
		if err := a.awaitPorts(ctx, s.settings); err != nil {
			return b, err
		}
	}
	b.CAs, b.Endpoints = s.trust.CAs, local.State{Settings: s.settings}.Endpoints()
	b.Key, err = pki.EncodeKey(key)
	if err != nil {
		return b, err
	}
	b.Cert, err = s.ca.Issue(pki.Subject{Name: record.Name, Role: record.Role, ID: record.ID, Groups: record.Groups}, &key.PublicKey, a.Now(), ttl)
	return b, err
}

// Credentials lists the client certificates that were not revoked.
func (a Authority) Credentials(ctx context.Context) ([]Credential, error) {
	return list(ctx, a.Store, credentialKeys)
}

// Review is Credentials, with a status that says whether each still works.
func (a Authority) Review(ctx context.Context) ([]Credential, error) {
	s, err := a.read(ctx)
	if err != nil {
		return nil, err
	}
	all, err := a.Credentials(ctx)
	all = slices.DeleteFunc(all, func(c Credential) bool { return s.revokes(c.ID) }) // a restore brings their records back
	for i, c := range all {
		all[i].Status = s.status(c, a.Now())
	}
	return all, err
}

const retiredCA = "retired-ca"

func (s *snapshot) status(c Credential, now time.Time) string {
	switch {
	case now.After(c.Expires):
		return "expired"
	case c.CA == pki.Fingerprint(s.ca.Cert):
		return "valid"
	case slices.ContainsFunc(pki.Certificates(s.trust.CAs), func(ca *x509.Certificate) bool { return pki.Fingerprint(ca) == c.CA }):
		return "previous-ca"
	}
	return retiredCA
}

// Revoke revokes all credentials with a name, or the one with an ID, and returns how many.
func (a Authority) Revoke(ctx context.Context, which string) (total int, err error) {
	ctx = events.With(ctx, events.Event{Target: "credentials/" + which}) // the keys have only the IDs
	for count := maxPruned; count == maxPruned; total += count {
		_, err = a.update(ctx, func(s *snapshot, c *change) error {
			all, err := a.Credentials(ctx)
			count = 0
			for _, record := range all {
				meant := record.Name == which || record.ID == which
				if meant && count < maxPruned {
					a.revoke(s, record.ID, record.Expires)
					c.add(credentialKeys.At(record.ID).Delete())
					count++
				}
			}
			if count > 0 {
				c.putTrust(s)
			}
			return err
		})
		if err != nil {
			return total, err
		}
	}
	if total == 0 {
		return 0, noSuchCredentials(which)
	}
	return total, nil
}

func noSuchCredentials(which string) error {
	return fmt.Errorf("no credentials have the name or ID %.80q; 'nodectl credentials --list' shows them", which)
}
