package ctl

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"time"

	ucli "github.com/urfave/cli/v2"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	grpcstatus "google.golang.org/grpc/status"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/model/errcode"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// CredentialsFlag belongs to every verb that calls withStore.
func CredentialsFlag() ucli.Flag {
	return &ucli.StringFlag{Name: "credentials", EnvVars: []string{"NODECTL_CREDENTIALS"}, Usage: "use the credentials in `DIR` instead of this node's"}
}

// WithStore connects to the cluster's store for the duration of use. Calls wait while the store
// is unreachable, so they need a deadline.
func WithStore(ctx *ucli.Context, use func(*clientv3.Client) error) error {
	access, err := FindAccess(ctx)
	if err != nil {
		return err
	}
	isRoot := ctx.String("credentials") == "" && access.Cert != ""
	if via := local.FindRoot().Report().Via; isRoot && via.IsValid() {
		access.Endpoints = []string{local.URL(via, layout.ClientPort)}
	}
	access.Interceptor, _ = ctx.Context.Value(interceptorKey{}).(grpc.UnaryClientInterceptor) // most commands have none
	return access.Use(ctx.Context, use)
}

// CallStore is WithStore for requests that must end within timeout. It explains the store's errors.
func CallStore(ctx *ucli.Context, timeout time.Duration, use func(context.Context, *clientv3.Client) error) error {
	return WithStore(ctx, func(store *clientv3.Client) error {
		call, cancel := context.WithTimeout(ctx.Context, timeout)
		defer cancel()
		return ExplainStore(ctx, use(call, store))
	})
}

type interceptorKey struct{}

// InterceptStore shows an interceptor the requests that the command makes through WithStore from now on.
func InterceptStore(ctx *ucli.Context, interceptor grpc.UnaryClientInterceptor) {
	ctx.Context = context.WithValue(ctx.Context, interceptorKey{}, interceptor)
}

// ExplainStore turns the store's errors into advice.
func ExplainStore(ctx *ucli.Context, err error) error {
	var failure interface{ GRPCStatus() *grpcstatus.Status }
	switch {
	case errors.As(err, &failure) && failure.GRPCStatus().Code() == codes.PermissionDenied:
		var code errcode.Code
		for _, detail := range failure.GRPCStatus().Details() {
			if info, isInfo := detail.(*errdetails.ErrorInfo); isInfo {
				code = errcode.Code(info.Reason)
			}
		}
		if reason := code.Received(failure.GRPCStatus().Message()); errors.Is(reason, errcode.Revoked) {
			return reason
		}
		return errors.New("permission denied: this needs the role operator; use sudo on a node with a replica, or --credentials")
	case !local.NoQuorum(err):
		return err
	case ctx.String("credentials") != "":
		access, err := FindAccess(ctx)
		if err != nil {
			return err
		}
		return access.Diagnose(ctx.Context)
	}
	report := local.FindRoot().Report()
	if report.Phase != local.Connected {
		return fmt.Errorf("this node is %s: %s", report.Phase, report.Reason)
	}
	if report.Via.IsValid() {
		return fmt.Errorf("%s; run the command again with sudo to use that replica too", report.Reason)
	}
	return errors.New("the store has no quorum, or did not respond in time; start the voters that are down; if one is gone for good, run 'nodectl replace --lost OLD NEW', and if several are, see 'nodectl recover --help' on a surviving replica")
}

// OperatorAccess spares other roles a refusal from every node. It is the nodes that decide.
func OperatorAccess(ctx *ucli.Context) (local.Access, error) { return accessAs(ctx) }

// accessAs is OperatorAccess for a request that some other roles may make too.
func accessAs(ctx *ucli.Context, others ...layout.Role) (local.Access, error) {
	denied := errors.New("permission denied: this needs the role operator; use sudo on a node with a replica, or --credentials")
	return accessIf(ctx, denied, func(leaf *x509.Certificate) bool { return pki.HasRole(leaf, others...) })
}

// accessIf returns the access of an operator or of a holder who is granted it, and otherwise denied.
func accessIf(ctx *ucli.Context, denied error, isGranted func(*x509.Certificate) bool) (local.Access, error) {
	access, err := FindAccess(ctx)
	if err != nil {
		return access, err
	}
	if access.Cert == "" {
		return access, denied
	}
	pair, err := access.Certificate()
	if err != nil {
		return access, err
	}
	if !pki.HasRole(pair.Leaf, layout.Operator) && !isGranted(pair.Leaf) {
		return access, denied
	}
	return access, nil
}

// Author is the name in the caller's certificate.
func Author(ctx *ucli.Context) string {
	if access, err := FindAccess(ctx); err == nil {
		if pair, err := access.Certificate(); err == nil {
			return pair.Leaf.Subject.CommonName
		}
	}
	return "unknown"
}
