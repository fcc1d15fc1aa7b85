package events

import (
	"context"
	"crypto/x509"
	"crypto/x509/pkix"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

func TestANodeDrainsItselfBesideAReplicaWithoutAnInbox(t *testing.T) {
	leaf := &x509.Certificate{Subject: pkix.Name{CommonName: "n2", Organization: []string{string(layout.Node)}}}
	var sent [][]*pb.RequestOp
	replica := func(_ context.Context, _ string, request, _ any, _ *grpc.ClientConn, _ ...grpc.CallOption) error {
		ops := keyspace.AsTxn(request).Success
		sent = append(sent, ops)
		if strings.HasPrefix(writtenKey(ops[len(ops)-1]), layout.EventInbox) {
			return status.Error(codes.PermissionDenied, "permission denied")
		}
		return nil
	}
	intercept := Interceptor(func() *x509.Certificate { return leaf })
	require.NoError(t, intercept(t.Context(), "Put", &pb.PutRequest{Key: []byte(layout.Drains + "n2")}, new(pb.PutResponse), nil, replica))
	require.Len(t, sent, 2)
	require.Len(t, sent[1], 1)
}
