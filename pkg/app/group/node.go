//go:build !client

package group

import (
	"context"
	"io"

	"github.com/sirupsen/logrus"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/app/node/follower"
	"github.com/corebox-os/corebox/pkg/app/replica/autoupdate"
	"github.com/corebox-os/corebox/pkg/app/replica/depot"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/app/transfer"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/model/project"
	"github.com/corebox-os/corebox/pkg/node/provision"
)

type (
	// A Depot runs on each replica. It gives the definitions of services to the nodes that run them, and keeps the images that no registry has.
	Depot = depot.Depot
	// A Machine changes a node's files and units. An error means that the outcome is unknown, and that the request should be repeated.
	Machine = follower.Machine
	// A Request is for a Machine.
	Request = follower.Request
	// A Reply is a Machine's response.
	Reply = follower.Reply
	// A Verb is what a Machine is asked to do.
	Verb = follower.Verb
)

// The verbs.
const (
	Try     = follower.Try
	Confirm = follower.Confirm
	Revert  = follower.Revert
)

// Follow takes the node's turns until ctx ends. It leaves the node as it is while the store is unreachable.
func Follow(ctx context.Context, store *clientv3.Client, node string, machine Machine, log *logrus.Entry) {
	follower.Follow(ctx, store, node, machine, log)
}

// Helper returns a Machine that starts a process for each request.
func Helper(root local.Root) Machine { return follower.Helper(root) }

// Serve is the other side of Helper.
func Serve(ctx context.Context, node *provision.Node, in io.Reader, out io.Writer) error {
	return follower.Serve(ctx, node, in, out)
}

// Repair applies project.Recreate or project.Repair to a group. It first gets back the images that were pruned.
func Repair(ctx context.Context, root local.Root, verb project.Verb, name string, log io.Writer) (project.Verdict, error) {
	return follower.Repair(ctx, root, verb, name, log)
}

// Settle ends what a move, a backup or a restore has left of a group on the node, and returns the problem if that takes long.
func Settle(ctx context.Context, l project.Local, store clientv3.KV, node string, log io.Writer) (released bool, problem error) {
	return follower.Settle(ctx, l, store, node, log)
}

// GetImages prepares the node for services that no revision has given it yet.
func GetImages(ctx context.Context, root local.Root, group string, services []project.Service) error {
	return follower.GetImages(ctx, root, group, services)
}

// GetRepository returns a service with only what its repository needs, and gets restic's image.
func GetRepository(ctx context.Context, root local.Root, group, part string) (project.Service, error) {
	return follower.GetRepository(ctx, root, group, part)
}

// GetBackupAccess returns the cluster's backups for a group that has data on the node, with their credentials.
func GetBackupAccess(ctx context.Context, root local.Root, group string) (project.Backup, error) {
	return follower.GetBackupAccess(ctx, root, group)
}

// Belongs asks a quorum whether a service that a node has is still that node's.
func Belongs(ctx context.Context, store clientv3.KV, group, service, node string) (bool, error) {
	return records.Belongs(ctx, store, group, service, node)
}

// HasData asks a quorum whether a node has the data of a deployed service, even if it does not run that now.
func HasData(ctx context.Context, store clientv3.KV, group, service, node string) (bool, error) {
	return records.HasData(ctx, store, group, service, node)
}

// TakesBackups asks a quorum whether it falls to a node to back up a deployed service: it has the service's data, or
// runs the whole group.
func TakesBackups(ctx context.Context, store clientv3.KV, group, service, node string) (bool, error) {
	return records.IsHomeOrSole(ctx, store, group, service, node)
}

// DefinitionOf returns what a snapshot records of the document that a node runs, without its services.
func DefinitionOf(ctx context.Context, store clientv3.KV, group, document string) (transfer.Definition, error) {
	return follower.DefinitionOf(ctx, store, group, document)
}

// AutoUpdate follows the tags of the services that ask for it, until ctx ends. It runs on every replica, with the operator role.
func AutoUpdate(ctx context.Context, store clientv3.KV, node string) {
	nodes := nodeapi.DialerOf(local.FindRoot().Access(local.OperatorFile))
	autoupdate.Run(ctx, store, nodes, node, logrus.NewEntry(logrus.StandardLogger()))
}
