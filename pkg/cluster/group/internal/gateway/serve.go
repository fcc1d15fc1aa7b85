//go:build !client

package gateway

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/sirupsen/logrus"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"github.com/corebox-os/corebox/pkg/cluster/group/internal/keys"
	"github.com/corebox-os/corebox/pkg/cluster/rollout"
)

// Serve handles a request for Path.
func (who Deployer) Serve(w http.ResponseWriter, r *http.Request, log *logrus.Entry) {
	request := new(pb.TxnRequest)
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, 2*int64(who.Limits.Document)))
	if err != nil || proto.Unmarshal(body, request) != nil {
		http.Error(w, "expected a transaction", http.StatusBadRequest)
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), keys.Timeout)
	defer cancel()
	reply, err := who.CarryOut(ctx, request)
	if err == nil {
		body, err = proto.Marshal(reply)
	}
	switch {
	case errors.As(err, new(Denial)):
		log.WithError(err).WithFields(logrus.Fields{"from": r.RemoteAddr, "user": who.Name}).Debug("refused a deployer")
		http.Error(w, err.Error(), http.StatusForbidden)
	case err != nil:
		http.Error(w, err.Error(), http.StatusInternalServerError)
	default:
		_, _ = w.Write(body) // the client has gone
	}
}

// CarryOut runs a transaction, unless it returns a Denial.
func (who Deployer) CarryOut(ctx context.Context, request *pb.TxnRequest) (*pb.TxnResponse, error) {
	for _, c := range request.Compare {
		if !who.owns(c.Key, c.RangeEnd) && !within(c.Key, c.RangeEnd, keys.Specs) {
			return nil, NotAllowed(who.Groups)
		}
	}
	isProbe := func(op *pb.RequestOp) bool { return string(op.GetRequestPut().GetKey()) == keys.Specs } // see group.Open
	request.Success = slices.DeleteFunc(request.Success, isProbe)
	for i, op := range slices.Concat(request.Success, request.Failure) {
		put := op.GetRequestPut()
		group, isSpec := strings.CutPrefix(string(put.GetKey()), keys.Specs)
		isPlain := put.GetLease() == 0 && !put.GetIgnoreValue()
		switch {
		case !isPlain:
			return nil, Denial("a deployer uses no leases")
		case isSpec && i < len(request.Success) && slices.Contains(who.Groups, group):
			condition, err := who.checkSpec(ctx, group, put.Value)
			if err != nil {
				return nil, err
			}
			request.Compare = append(request.Compare, condition)
		case who.owns(put.GetKey(), nil):
		case who.owns(op.GetRequestRange().GetKey(), op.GetRequestRange().GetRangeEnd()):
		case who.owns(op.GetRequestDeleteRange().GetKey(), op.GetRequestDeleteRange().GetRangeEnd()):
		default:
			return nil, NotAllowed(who.Groups)
		}
	}
	return pb.NewKVClient(who.Store.ActiveConnection()).Txn(ctx, request)
}

// checkSpec accepts a group's next value, and returns the condition that the present one is still there.
func (who Deployer) checkSpec(ctx context.Context, name string, value []byte) (*pb.Compare, error) {
	var old, next rollout.Group
	var state rollout.Rollout
	var revision int64
	reply, err := who.Store.Get(ctx, keys.Specs+name)
	if err != nil {
		return nil, err
	}
	for _, kv := range reply.Kvs {
		revision = kv.ModRevision
		if err := json.Unmarshal(kv.Value, &old); err != nil {
			return nil, err
		}
	}
	if err := keys.GetJSON(ctx, who.Store, keys.Rollouts+name, &state); err != nil {
		return nil, err
	}
	err = json.Unmarshal(value, &next)
	known, _ := json.Marshal(next) // no field can fail
	if err != nil || !bytes.Equal(known, value) {
		return nil, Denial("the revision has fields that this replica does not know")
	}
	condition := &pb.Compare{Key: []byte(keys.Specs + name), Target: pb.Compare_MOD, TargetUnion: &pb.Compare_ModRevision{ModRevision: revision}}
	return condition, who.CheckRevisions(name, old, next, state)
}
