package drainer

import (
	"context"
	"net/url"
	"strconv"
	"sync"
	"time"

	"github.com/corebox-os/corebox/pkg/base/clock"
)

// The routes of Socket for the node's permit. All take ?purpose=PURPOSE.
const (
	PermitPaths   = "/permit/"
	AskPath       = PermitPaths + "ask"       // &repair=BOOL; returns a Refusal, or null
	RenewPath     = PermitPaths + "renew"     // returns true
	ReturnPath    = PermitPaths + "return"    // likewise
	MigrationPath = PermitPaths + "migration" // returns a string
)

// askTimeout allows for a look at all containers of a busy node, and for the coordinator's response.
const askTimeout = 45 * time.Second

// A Permit is the cluster's consent to disrupt the node for one purpose. Package asker has the rules.
type Permit struct {
	Noded   Client
	Purpose string // a permit.Purpose
}

// A Refusal is a permit.Refusal.
type Refusal struct {
	Reason string `json:"reason"` // follows "waits"
	Passes bool   `json:"passes,omitempty"`
}

// Ask returns nil twice if the node may be disrupted now, which a node in no cluster always may. An error says that noded
// or the coordinator has not responded. A grant lapses after five minutes without Ask or Renew.
func (p Permit) Ask(ctx context.Context, isRepair bool) (*Refusal, error) {
	if !p.Noded.InCluster() {
		return nil, nil
	}
	return post[*Refusal](ctx, p.Noded, p.route(AskPath)+"&repair="+strconv.FormatBool(isRepair), askTimeout)
}

// Renew keeps a grant from lapsing.
func (p Permit) Renew(ctx context.Context) {
	_, _ = post[bool](ctx, p.Noded, p.route(RenewPath), SettleTimeout) // a noded that is down has no grant
}

// During renews a grant for as long as some work takes.
func (p Permit) During(ctx context.Context, work func() error) error {
	var renewer sync.WaitGroup
	defer renewer.Wait()
	working, cancel := context.WithCancel(ctx)
	defer cancel()
	renewer.Go(func() {
		for clock.Sleep(working, time.Minute) {
			p.Renew(working)
		}
	})
	return work()
}

// Return gives a grant back, even if ctx has ended.
func (p Permit) Return(ctx context.Context) {
	_, _ = post[bool](context.WithoutCancel(ctx), p.Noded, p.route(ReturnPath), SettleTimeout) // otherwise it lapses
}

func (p Permit) route(path string) string { return path + "?purpose=" + url.QueryEscape(p.Purpose) }

// Migration names a migration that runs on the node, or returns "". It needs no store.
func (c Client) Migration(ctx context.Context) (string, error) {
	return post[string](ctx, c, MigrationPath, SettleTimeout)
}
