package group

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/sirupsen/logrus"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/protobuf/proto"

	"github.com/corebox-os/corebox/pkg/cluster/internal/caller"
	"github.com/corebox-os/corebox/pkg/cluster/layout"
	"github.com/corebox-os/corebox/pkg/cluster/rollout"
)

// This file is the part of a Depot that writes for deployers. The store's policy knows only keys, and
// whoever may write a group's key could choose its selector, and so become root on any node.
// See docs/adr/0068-deployers.md.

const (
	// txnPath, below depotPath, takes an etcd TxnRequest and returns its TxnResponse.
	txnPath = "txn"
	maxTxn  = 2 * MaxDocument
)

// A denial is a refusal, as opposed to a failure of the store.
type denial string

func (d denial) Error() string { return "permission denied: " + string(d) }

func errNotAllowed(groups []string) error {
	return denial("these credentials can set only the group(s) " + strings.Join(groups, ", "))
}

// mayWrite returns nil if the client may set the group.
func (d *Depot) mayWrite(chain []*x509.Certificate, group string) error {
	groups := groupsOf(chain[0])
	switch {
	case groups == nil:
		return caller.Verify(chain, layout.Operator, d.Trust(), time.Now())
	case !slices.Contains(groups, group):
		return errNotAllowed(groups)
	}
	return caller.Verify(chain, layout.Deployer, d.Trust(), time.Now())
}

func (d *Depot) serveTxn(w http.ResponseWriter, r *http.Request) {
	chain := r.TLS.PeerCertificates
	if err := caller.Verify(chain, layout.Deployer, d.Trust(), time.Now()); err != nil {
		http.Error(w, err.Error(), http.StatusForbidden)
		return
	}
	request := new(pb.TxnRequest)
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxTxn))
	if err != nil || proto.Unmarshal(body, request) != nil {
		http.Error(w, "expected a transaction", http.StatusBadRequest)
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
	defer cancel()
	who := deployer{name: chain[0].Subject.CommonName, groups: groupsOf(chain[0]), store: d.Store}
	reply, err := who.carryOut(ctx, request)
	if err == nil {
		body, err = proto.Marshal(reply)
	}
	switch {
	case errors.As(err, new(denial)):
		d.Log.WithError(err).WithFields(logrus.Fields{"from": r.RemoteAddr, "user": who.name}).Debug("refused a deployer")
		http.Error(w, err.Error(), http.StatusForbidden)
	case err != nil:
		http.Error(w, err.Error(), http.StatusInternalServerError)
	default:
		_, _ = w.Write(body) // the client has gone
	}
}

// A deployer is the holder of a verified certificate.
type deployer struct {
	name   string
	groups []string
	store  *clientv3.Client // with the role operator
}

// owns reports whether a key or a range lies within the documents or the parts of one of its groups.
func (who deployer) owns(key, end []byte) bool {
	return slices.ContainsFunc(who.groups, func(group string) bool {
		return within(key, end, documentKey(group, "")) || within(key, end, partKey(group, ""))
	})
}

func within(key, end []byte, prefix string) bool {
	ends := len(end) == 0 || string(end) == clientv3.GetPrefixRangeEnd(prefix)
	return ends && strings.HasPrefix(string(key), prefix)
}

func (who deployer) carryOut(ctx context.Context, request *pb.TxnRequest) (*pb.TxnResponse, error) {
	for _, c := range request.Compare {
		if !who.owns(c.Key, c.RangeEnd) && !within(c.Key, c.RangeEnd, specsPrefix) {
			return nil, errNotAllowed(who.groups)
		}
	}
	isProbe := func(op *pb.RequestOp) bool { return string(op.GetRequestPut().GetKey()) == specsPrefix } // see Open
	request.Success = slices.DeleteFunc(request.Success, isProbe)
	for i, op := range slices.Concat(request.Success, request.Failure) {
		put := op.GetRequestPut()
		group, isSpec := strings.CutPrefix(string(put.GetKey()), specsPrefix)
		isPlain := put.GetLease() == 0 && !put.GetIgnoreValue()
		switch {
		case !isPlain:
			return nil, denial("a deployer uses no leases")
		case isSpec && i < len(request.Success) && slices.Contains(who.groups, group):
			condition, err := who.checkSpec(ctx, group, put.Value)
			if err != nil {
				return nil, err
			}
			request.Compare = append(request.Compare, condition)
		case who.owns(put.GetKey(), nil):
		case who.owns(op.GetRequestRange().GetKey(), op.GetRequestRange().GetRangeEnd()):
		case who.owns(op.GetRequestDeleteRange().GetKey(), op.GetRequestDeleteRange().GetRangeEnd()):
		default:
			return nil, errNotAllowed(who.groups)
		}
	}
	return pb.NewKVClient(who.store.ActiveConnection()).Txn(ctx, request)
}

// checkSpec accepts a group's next value, and returns the condition that the present one is still there.
func (who deployer) checkSpec(ctx context.Context, name string, value []byte) (*pb.Compare, error) {
	var old, next rollout.Group
	var state rollout.Rollout
	var revision int64
	reply, err := who.store.Get(ctx, specsPrefix+name)
	if err != nil {
		return nil, err
	}
	for _, kv := range reply.Kvs {
		revision = kv.ModRevision
		if err := json.Unmarshal(kv.Value, &old); err != nil {
			return nil, err
		}
	}
	if err := getJSON(ctx, who.store, rolloutsPrefix+name, &state); err != nil {
		return nil, err
	}
	if json.Unmarshal(value, &next) != nil || encode(next) != string(value) {
		return nil, denial("the revision has fields that this replica does not know")
	}
	condition := &pb.Compare{Key: []byte(specsPrefix + name), Target: pb.Compare_MOD, TargetUnion: &pb.Compare_ModRevision{ModRevision: revision}}
	return condition, who.checkRevisions(name, old, next, state)
}

// checkRevisions lets a deployer add one revision, and forget only those that are too old.
func (who deployer) checkRevisions(name string, old, next rollout.Group, state rollout.Rollout) error {
	added := next.Latest()
	if err := checkSelector(name, added, old, state); err != nil {
		return err
	}
	if added.Number != old.Latest().Number+1 {
		return denial(ErrStale.Error())
	}
	kept := next.Revisions[:len(next.Revisions)-1]
	for _, r := range old.Revisions {
		if len(kept) > 0 && reflect.DeepEqual(kept[0], r) {
			kept = kept[1:]
		} else if r.Number > added.Number-MaxHistory || r.Is(state.Stable) {
			return denial("a deployer cannot change a group's history")
		}
	}
	if len(kept) > 0 || added.Author != who.name {
		return denial("a deployer cannot change a group's history")
	}
	if err := new(Catalog{cache: &cache{}}).checkLimits(Draft{Group: name, Revision: added}); err != nil {
		return denial(err.Error())
	}
	return nil
}

// checkSelector accepts the selector that an operator has last given the group or, if that
// revision has failed, the one in effect.
func checkSelector(name string, r rollout.Revision, g rollout.Group, state rollout.Rollout) error {
	current := g.Latest()
	if current.Is(state.Target) {
		current = state.Limits()
	}
	switch {
	case current.Number == 0:
		return denial(fmt.Sprintf("only an operator can create group %s, because that chooses its nodes", name))
	case !slices.Equal(r.Selector, current.Selector):
		return denial(fmt.Sprintf("only an operator can change the selector of group %s, which is %q", name, current.Selector))
	}
	return nil
}
