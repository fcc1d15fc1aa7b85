//go:build !client

package gateway

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/sirupsen/logrus"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/cluster/events"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// Serve handles a request for Path.
func (who Deployer) Serve(w http.ResponseWriter, r *http.Request, log *logrus.Entry) {
	request := new(pb.TxnRequest)
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, 2*int64(rollout.MaxDocument)))
	if err != nil || proto.Unmarshal(body, request) != nil {
		http.Error(w, "expected a transaction", http.StatusBadRequest)
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), keyspace.Timeout)
	defer cancel()
	reply, err := who.CarryOut(events.With(ctx, events.Event{Verb: eventVerb(r.URL.Query().Get(verbParameter))}), request)
	if err == nil {
		body, err = proto.Marshal(reply)
	}
	switch {
	case errors.As(err, new(Denial)):
		log.WithError(err).WithFields(logrus.Fields{"from": r.RemoteAddr, "user": who.Name}).Debug("refused a deployer")
		http.Error(w, err.Error(), http.StatusForbidden)
	case err != nil:
		w.Header().Set(errcode.Header, string(errcode.Of(err)))
		http.Error(w, err.Error(), http.StatusInternalServerError)
	default:
		_, _ = w.Write(body) // the client has gone
	}
}

// eventVerb believes a deployer only the commands with which it can add a revision.
func eventVerb(claimed string) string {
	if slices.Contains([]string{"rollback", "stop", "start", "scale", "rm", "apply", "group set", "group rollback", "group delete"}, claimed) {
		return claimed
	}
	return "deploy"
}

// CarryOut runs a transaction, unless it returns a Denial. It is the replica that adds the event, with the deployer's name.
func (who Deployer) CarryOut(ctx context.Context, request *pb.TxnRequest) (*pb.TxnResponse, error) {
	ctx = events.With(ctx, events.Event{Author: who.Name, Role: events.Deployer})
	for _, c := range request.Compare {
		if !who.owns(c.Key, c.RangeEnd) && !within(c.Key, c.RangeEnd, layout.Specs) {
			return nil, NotAllowed(who.Groups)
		}
	}
	isProbe := func(op *pb.RequestOp) bool { return string(op.GetRequestPut().GetKey()) == layout.Specs } // see group.Open
	request.Success = slices.DeleteFunc(request.Success, isProbe)
	for i, op := range slices.Concat(request.Success, request.Failure) {
		put := op.GetRequestPut()
		group, isSpec := strings.CutPrefix(string(put.GetKey()), layout.Specs)
		isPlain := put.GetLease() == 0 && !put.GetIgnoreValue()
		switch {
		case !isPlain:
			return nil, Denial("a deployer uses no leases")
		case isSpec && i < len(request.Success) && slices.Contains(who.Groups, group):
			condition, old, err := who.checkSpec(ctx, group, put)
			if err != nil {
				return nil, err
			}
			request.Compare = append(request.Compare, condition)
			var next rollout.Group
			_ = json.Unmarshal(put.Value, &next) // checkSpec has read it
			if changesOnlyOptions(old, next) {   // no rollout follows, so the event has its result
				ctx = records.WithOptions(ctx, next.Latest())
			} else {
				ctx = records.WithRevision(ctx, next.Latest())
			}
		case who.owns(put.GetKey(), nil):
		case who.owns(op.GetRequestRange().GetKey(), op.GetRequestRange().GetRangeEnd()):
		case who.owns(op.GetRequestDeleteRange().GetKey(), op.GetRequestDeleteRange().GetRangeEnd()):
		default:
			return nil, NotAllowed(who.Groups)
		}
	}
	reply, err := pb.NewKVClient(who.Store.ActiveConnection()).Txn(ctx, request)
	if status.Code(err) == codes.ResourceExhausted { // the response exceeds the 4 MiB that a replica passes on
		err = errcode.TooLarge.Mark(err)
	}
	return reply, err
}

// checkSpec accepts and completes a group's next value, and returns the present value with the condition that it is still there.
func (who Deployer) checkSpec(ctx context.Context, name string, put *pb.PutRequest) (_ *pb.Compare, old rollout.Group, _ error) {
	var next rollout.Group
	present, err := keys.Specs.At(name).Fetch(ctx, who.Store)
	if present.IsDamaged {
		err = fmt.Errorf("cannot read group %s: %w", name, keyspace.ErrDamaged)
	}
	if err != nil {
		return nil, old, err
	}
	old = present.Value
	state, err := keys.Rollouts.At(name).Get(ctx, who.Store)
	if err != nil {
		return nil, old, err
	}
	err = json.Unmarshal(put.Value, &next)
	known, _ := json.Marshal(next)                                                           // no field can fail
	addsUnknown := !bytes.Equal(next.Unknown, old.Unknown) || next.Latest().HasUnknownKeys() // which a deployer may not be allowed to set
	if err != nil || !bytes.Equal(known, put.Value) || addsUnknown {
		return nil, old, Denial("the revision has fields that this replica does not know")
	}
	condition := &pb.Compare{Key: []byte(layout.Specs + name), Target: pb.Compare_MOD, TargetUnion: &pb.Compare_ModRevision{ModRevision: present.Revision}}
	if err := who.CheckRevisions(name, old, next, state); err != nil {
		return nil, old, err
	}
	if routes := next.Latest().Routes; len(routes) > 0 { // then no group at all may have changed
		condition = &pb.Compare{
			Key: []byte(layout.Specs), RangeEnd: []byte(clientv3.GetPrefixRangeEnd(layout.Specs)),
			Target: pb.Compare_MOD, Result: pb.Compare_LESS, TargetUnion: &pb.Compare_ModRevision{ModRevision: present.ReadAt + 1},
		}
		return condition, old, who.checkRoutes(ctx, name, routes)
	}
	return condition, old, nil
}

func (who Deployer) checkRoutes(ctx context.Context, name string, routes []project.Route) error {
	groups, err := keys.Specs.FetchValues(ctx, who.Store) // a damaged group has no names
	if err != nil {
		return err
	}
	states, err := keys.Rollouts.FetchValues(ctx, who.Store)
	if err != nil {
		return err
	}
	if err := CheckRoutes(name, routes, groups, states); err != nil {
		return Denial(err.Error())
	}
	return nil
}
