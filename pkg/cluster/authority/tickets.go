package authority

import (
	"context"
	"crypto/sha256"
	"fmt"
	"net/netip"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/token"
)

// A Ticket is the store's record of a join token.
type Ticket struct {
	ID        string    `json:"id"`
	Key       token.Key `json:"key,omitempty"`
	Expires   time.Time `json:"expires"`
	Uses      int       `json:"uses"`
	Used      int       `json:"used"`
	WatchOnly bool      `json:"watchOnly,omitempty"` // its nodes never get a replica

	Labels registry.Labels `json:"labels,omitempty"` // granted to its nodes
	// Name, if set, is the only name under which a node may join. That node is then admitted.
	Name string `json:"name,omitempty"`

	// As it was read; see spendable.
	spentAt int64  // the version of its key after the last use
	terms   string // its value, up to Used
}

// TicketOf returns the record of an unused token.
func TicketOf(t token.Token) *Ticket {
	return &Ticket{ID: t.ID(), Key: t.Key(), Expires: t.Expires, Uses: t.Uses}
}

// keepExpired is how long an expired token is remembered, to say why it is refused.
const keepExpired = 7 * 24 * time.Hour

// maxPruned bounds the deletions that one transaction takes along.
const maxPruned = 64

// NewToken returns a token with the Uses, WatchOnly, Labels and Name of terms.
// It returns when the firewall of a lone node admits its nodes.
func (a Authority) NewToken(ctx context.Context, ttl time.Duration, terms Ticket) (t token.Token, err error) {
	s, err := a.update(ctx, func(s *snapshot, c *change) error {
		peers := lists.Map(lists.InKeyOrder(s.settings.Replicas), netip.Addr.String)
		t, err = token.Founding(peers, terms.Uses, a.Now().Add(ttl))
		if err != nil {
			return err
		}
		t.CA = sha256.Sum256(s.ca.Cert.Raw)
		old, err := a.Tickets(ctx)
		for _, ticket := range old {
			if a.Now().Sub(ticket.Expires) > keepExpired && len(c.ops) < maxPruned {
				c.add(tokenKeys.At(ticket.ID).Delete())
			}
		}
		ticket := TicketOf(t)
		ticket.WatchOnly, ticket.Labels, ticket.Name = terms.WatchOnly, terms.Labels, terms.Name
		c.add(tokenKeys.At(ticket.ID).Put(ticket))
		return err
	})
	if err != nil {
		return t, err
	}
	return t, a.awaitPorts(ctx, s.settings)
}

// Tickets lists the tokens, without their keys.
func (a Authority) Tickets(ctx context.Context) ([]Ticket, error) {
	reply, err := a.Store.Get(ctx, layout.Tokens, clientv3.WithPrefix())
	if err != nil {
		return nil, err
	}
	tickets := []Ticket{}
	for _, kv := range reply.Kvs {
		ticket, err := decodeTicket(kv)
		if err != nil {
			return nil, err
		}
		ticket.Key, ticket.terms = nil, ""
		tickets = append(tickets, *ticket)
	}
	return tickets, nil
}

// ticket returns nil for a token that the cluster does not know.
func (a Authority) ticket(ctx context.Context, id string) (*Ticket, error) {
	reply, err := a.Store.Get(ctx, layout.Tokens+id)
	if err != nil || len(reply.Kvs) == 0 {
		return nil, err
	}
	return decodeTicket(reply.Kvs[0])
}

// RevokeToken ends a token now.
func (a Authority) RevokeToken(ctx context.Context, id string) error {
	_, err := a.update(ctx, func(s *snapshot, c *change) error {
		ticket, err := a.ticket(ctx, id)
		if err != nil {
			return err
		}
		if ticket == nil {
			return fmt.Errorf("no token has the ID %.40q; 'nodectl ticket --list' shows them", id)
		}
		a.revoke(s, id, ticket.Expires) // so that the nodes remember it for a restored store
		c.putTrust(s)
		ticket.Key = nil // a write, unlike a deletion, fails a join that is under way
		ticket.Expires = a.Now().UTC().Truncate(time.Second)
		c.add(tokenKeys.At(id).Put(ticket))
		return nil
	})
	return err
}
