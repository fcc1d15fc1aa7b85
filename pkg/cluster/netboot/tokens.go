package netboot

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/authority"
	"github.com/corebox-os/corebox/pkg/model/token"
)

// tokenTTL is a token's lifetime. A host gets one that has at least half of it left.
const tokenTTL = time.Hour

// Tokens is the part of authority.Authority that a server uses.
type Tokens interface {
	NewToken(ctx context.Context, ttl time.Duration, terms authority.Ticket) (token.Token, error)
	Tickets(ctx context.Context) ([]authority.Ticket, error)
	RevokeToken(ctx context.Context, id string) error
}

// A Cluster connects as an operator for the duration of use, whose context has a deadline.
type Cluster func(ctx context.Context, use func(context.Context, Tokens) error) error

// ticketOf returns the cluster's record of a token. That of an unknown token has expired.
func ticketOf(tickets []authority.Ticket, text string) authority.Ticket {
	t, err := token.Parse(text)
	at := slices.IndexFunc(tickets, func(ticket authority.Ticket) bool { return ticket.ID == t.ID() })
	if err != nil || at < 0 {
		return authority.Ticket{}
	}
	return tickets[at]
}

// Revoke makes sure that a token admits nobody from now on, and reports whether it has been spent.
func Revoke(ctx context.Context, tokens Tokens, text string, now time.Time) (spent bool, err error) {
	tickets, err := tokens.Tickets(ctx)
	if err != nil {
		return false, err
	}
	ticket := ticketOf(tickets, text)
	// The clocks of a cluster may differ by 5 minutes.
	longExpired := now.Sub(ticket.Expires) > 5*time.Minute
	if ticket.Used > 0 || longExpired {
		return ticket.Used > 0, nil
	}
	if err := tokens.RevokeToken(ctx, ticket.ID); err != nil {
		return false, err
	}
	tickets, err = tokens.Tickets(ctx) // a join may have come in between
	return ticketOf(tickets, text).Used > 0, err
}

// tokenFor returns the host's token. One approval admits one node: a repeated download gets the
// same token, and a new one is made only after its predecessor has ended unspent.
func (s *Server) tokenFor(ctx context.Context, host record) (text string, err error) {
	s.issuing.Lock()
	defer s.issuing.Unlock()
	current, err := s.Dir.read(host.ID)
	if err != nil || current.Secret != host.Secret || !current.boots(s.Now()) {
		return "", errNoFile
	}
	err = s.Cluster(ctx, func(ctx context.Context, tokens Tokens) error {
		text, err = s.renew(ctx, tokens, current)
		return err
	})
	if err != nil {
		return "", fmt.Errorf("cannot make a join token: %w", err)
	}
	return text, nil
}

func (s *Server) renew(ctx context.Context, tokens Tokens, host record) (string, error) {
	if host.Token != "" {
		tickets, err := tokens.Tickets(ctx)
		if err != nil {
			return "", err
		}
		ticket := ticketOf(tickets, host.Token)
		if ticket.Used == 0 && ticket.Expires.Sub(s.Now()) > tokenTTL/2 {
			return host.Token, nil
		}
		spent, err := Revoke(ctx, tokens, host.Token, s.Now())
		if err != nil {
			return "", err
		}
		if spent {
			return "", errors.Join(errNoFile, s.retire(host, true))
		}
	}
	t, err := tokens.NewToken(ctx, tokenTTL, authority.Ticket{Uses: 1, WatchOnly: !host.Replica, Labels: host.Labels, Name: host.Name})
	if err != nil {
		return "", err
	}
	// If this fails, nobody ever learns the new token.
	err = s.Dir.change(host, func(r *record) error {
		if r.Token != host.Token || !r.boots(s.Now()) {
			return errors.New("the host's record has changed meanwhile")
		}
		r.Token = t.String()
		return nil
	})
	if err != nil {
		return "", err
	}
	return t.String(), nil
}

// followTokens notes which hosts have joined, and ends the tokens that no host will use.
func (s *Server) followTokens(ctx context.Context) error {
	s.issuing.Lock()
	defer s.issuing.Unlock()
	hosts, err := s.Dir.records()
	hosts = slices.DeleteFunc(hosts, func(r record) bool { return r.Token == "" })
	if err != nil || len(hosts) == 0 {
		return err
	}
	return s.Cluster(ctx, func(ctx context.Context, tokens Tokens) error {
		tickets, err := tokens.Tickets(ctx)
		if err != nil {
			return err
		}
		for _, host := range hosts {
			ticket := ticketOf(tickets, host.Token)
			usable := ticket.Used == 0 && s.Now().Before(ticket.Expires)
			if usable && host.State != Failed {
				continue
			}
			err := s.endToken(ctx, tokens, host, ticket)
			if err != nil && !errors.Is(err, errNotApproved) {
				return fmt.Errorf("%s: %w", host.ID, err)
			}
		}
		return nil
	})
}

// endToken revokes a host's token, and records what became of it.
func (s *Server) endToken(ctx context.Context, tokens Tokens, host record, ticket authority.Ticket) error {
	// The server may have been off since before the host joined.
	if ticket.ID == "" && host.State == Installed {
		return s.Dir.change(host, func(r *record) error {
			r.Token, r.Problem = "", problemUnknown
			return nil
		})
	}
	spent, err := Revoke(ctx, tokens, host.Token, s.Now())
	if err != nil {
		return err
	}
	return s.retire(host, spent)
}

// retire takes a token that is spent or has ended out of the host's record.
func (s *Server) retire(host record, spent bool) error {
	return s.Dir.change(host, func(r *record) error {
		if r.Token != host.Token {
			return nil
		}
		r.Token = ""
		switch {
		case spent && r.State == Failed:
			r.Problem += "; a node has joined with its token all the same"
		case spent:
			r.State, r.Problem = Joined, ""
			s.logOf(r.ID).Info("joined")
		case r.State == Installed:
			r.State, r.Problem = Failed, problemToken
			s.logOf(r.ID).Warn(r.Problem)
		}
		return nil
	})
}
