// Package policy authorizes clients by the roles in their certificates. Unlike package auth it
// keeps nothing in the store, and has a role for clients without credentials. A member checks
// requests before it proposes them, so all members need the same policy.
package policy

import (
	"bytes"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/corebox-os/corebox/pkg/kv/quota"
	"github.com/corebox-os/corebox/pkg/kv/v2store"
	"github.com/corebox-os/corebox/pkg/model/errcode"
)

// A Policy is the content of --access-policy-file. A role is an organization (O) in the subject
// of a client certificate.
type Policy struct {
	Format    int    `json:"format"`    // 1
	Admin     string `json:"admin"`     // the role that may do everything
	Anonymous string `json:"anonymous"` // the role of a client without TLS
	// A client with a Trusted role gets leases that only it and admins can revoke, renew or attach keys to.
	Trusted []string `json:"trusted"`
	Rules   []Rule   `json:"rules"`
	// Revoked lists values of the serialNumber attribute of subjects. Unlike the serial
	// number of a certificate, that stays the same across renewals.
	Revoked []string `json:"revoked,omitempty"`

	rights sync.Map // by subject
}

// A Rule covers the keys with a prefix. The longest prefix decides; without a rule, access is denied.
type Rule struct {
	Prefix string   `json:"prefix"`
	Read   []string `json:"read,omitempty"`
	Write  []string `json:"write,omitempty"`
	// Own roles may write one key: Prefix followed by their common name.
	Own []string `json:"own,omitempty"`
	// OwnBelow roles may write the keys Prefix + ANY/NAME/..., where NAME is their common name,
	// one key at a time.
	OwnBelow []string `json:"ownBelow,omitempty"`
}

// Parse reads a policy.
func Parse(data []byte) (*Policy, error) {
	p := &Policy{}
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(p); err != nil {
		return nil, err
	}
	if p.Format != 1 || p.Admin == "" {
		return nil, fmt.Errorf("it needs format 1 and an admin role, and has format %d and %q", p.Format, p.Admin)
	}
	slices.Sort(p.Revoked)
	return p, nil
}

// RepeatedPrefixes returns those that have several rules, of which the first decides. Parse accepts
// them, because a member must still start with a file that an earlier release has accepted.
func (p *Policy) RepeatedPrefixes() (repeated []string) {
	rules := map[string]int{}
	for _, rule := range p.Rules {
		rules[rule.Prefix]++
		if rules[rule.Prefix] == 2 {
			repeated = append(repeated, rule.Prefix)
		}
	}
	return repeated
}

// Revokes reports whether a certificate is revoked.
func (p *Policy) Revokes(cert *x509.Certificate) bool {
	_, found := slices.BinarySearch(p.Revoked, cert.Subject.SerialNumber)
	return found
}

// Rights returns what the holder of a verified certificate, or nil for none, may do.
func (p *Policy) Rights(cert *x509.Certificate) (*Rights, error) {
	name, roles, subject := "", []string{p.Anonymous}, []byte(nil)
	if cert != nil {
		name, roles, subject = cert.Subject.CommonName, cert.Subject.Organization, cert.RawSubject
		if p.Revokes(cert) {
			return nil, denied(errcode.Revoked, "the certificate of %s was revoked", name)
		}
	}
	if known, ok := p.rights.Load(string(subject)); ok {
		return known.(*Rights), nil
	}
	has := func(list []string) bool {
		return slices.ContainsFunc(list, func(role string) bool { return slices.Contains(roles, role) })
	}
	r := &Rights{who: "a client without a certificate", adminRole: p.Admin, admin: has([]string{p.Admin})}
	if cert != nil {
		r.who = fmt.Sprintf("%s (%s)", name, strings.Join(roles, ", "))
	}
	if has(p.Trusted) {
		r.leases = leaseRange(name)
	}
	if r.admin || r.Trusted() {
		r.protected = p.protected()
	}
	if !r.admin {
		r.unreadable = p.denied(name, func(rule Rule, _ string) bool { return has(rule.Read) })
		r.unwritable = p.denied(name, func(rule Rule, key string) bool {
			// A write can return the previous value.
			return has(rule.Read) && (has(rule.Write) || has(rule.Own) && key == rule.Prefix+name)
		})
		if r.unreadable.contain(span{}) {
			return nil, r.deny("use the store")
		}
		r.writer = !r.unwritable.contain(span{}) || slices.ContainsFunc(p.Rules, func(rule Rule) bool { return has(rule.OwnBelow) })
		indirect := p.indirect(has)
		r.unwritable = append(r.unwritable, indirect...)
		r.owns = func(key string) bool {
			rule := p.ruleFor(key)
			if rule == nil || !has(rule.Read) || !has(rule.OwnBelow) {
				return false
			}
			_, below, _ := strings.Cut(key[len(rule.Prefix):], "/")
			return strings.HasPrefix(below, name+"/") && !indirect.overlap(single(key))
		}
	}
	p.rights.Store(string(subject), r)
	return r, nil
}

// ruleFor returns the rule that decides on a key, or nil.
func (p *Policy) ruleFor(key string) (best *Rule) {
	for i, rule := range p.Rules {
		if strings.HasPrefix(key, rule.Prefix) && (best == nil || len(rule.Prefix) > len(best.Prefix)) {
			best = &p.Rules[i]
		}
	}
	return best
}

// denied returns the keys for which allow is false, as disjoint spans that do not touch.
func (p *Policy) denied(name string, allow func(rule Rule, key string) bool) (all spans) {
	edges := []string{""}
	for _, rule := range p.Rules {
		edges = append(edges, rule.Prefix, prefix(rule.Prefix).to, rule.Prefix+name, rule.Prefix+name+"\x00")
	}
	slices.Sort(edges)
	open := false
	for _, edge := range slices.Compact(edges) {
		best := p.ruleFor(edge)
		deny := best == nil || !allow(*best, edge)
		if deny && !open {
			all = append(all, span{from: edge})
		} else if !deny && open {
			all[len(all)-1].to = edge
		}
		open = deny
	}
	return all
}

// indirect returns the keys through which a client could affect others that it may not write:
// quotas, a v2 file in the place of a directory, and the marker of a v2 directory, whose
// expiry deletes everything below.
func (p *Policy) indirect(has func([]string) bool) spans {
	all := spans{prefix(quota.Space)}
	for _, rule := range p.Rules {
		if has(rule.Write) || !strings.HasPrefix(rule.Prefix, "/") {
			continue
		}
		all = append(all, prefix(v2store.Directories+rule.Prefix))
		for i := range len(rule.Prefix) {
			if parent := rule.Prefix[:i]; rule.Prefix[i] == '/' {
				all = append(all, single(parent), single(v2store.Directories+parent), single(v2store.Directories+parent+"/"))
			}
		}
	}
	return all
}
