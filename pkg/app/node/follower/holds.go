//go:build !client

package follower

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/app/rollout"
	"github.com/corebox-os/corebox/pkg/app/store/blobstore"
	"github.com/corebox-os/corebox/pkg/app/store/keys"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/app/transfer"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file is a node's side of the moves, backups and restores.

// longHold is how long services may be held before that is a problem of the node.
const longHold = time.Minute

// GetImages is the node's preparation for services that no revision has given it yet. It replaces each
// that has an archive with one that has its files.
func GetImages(ctx context.Context, root local.Root, group string, services []project.Service) (err error) {
	p := preparation{Local: project.Local{Root: string(root), Group: group}}
	p.depots, err = blobstore.ReplicasOf(root, local.NodeFile)
	if err != nil {
		return err
	}
	for i, s := range services {
		if s.Archive == nil {
			continue
		}
		services[i], _, err = p.getArchive(ctx, s)
		if err != nil {
			return fmt.Errorf("cannot get the files of service %s: %w", s.Name, err)
		}
	}
	return p.prepareEngine(ctx, services)
}

// GetRepository returns a service with only what its repository needs, and gets restic's image. The replicas
// give out its part only if the node is to run it.
func GetRepository(ctx context.Context, root local.Root, group, part string) (s project.Service, err error) {
	if !records.IsHex(part, 32) {
		return s, errors.New("the ID of the service's definition is invalid")
	}
	p := preparation{Local: project.Local{Root: string(root), Group: group}}
	p.depots, err = blobstore.ReplicasOf(root, local.NodeFile)
	if err != nil {
		return s, err
	}
	packed, err := p.readPart(ctx, part)
	if err != nil {
		return s, err
	}
	s, err = project.ParseService(packed)
	if err != nil || s.Tasks().Backup == nil {
		return project.Service{}, err
	}
	s = s.OnlyRepository()
	return s, p.prepareEngine(ctx, []project.Service{s})
}

// GetBackupAccess returns the cluster's backups for a group, with their credentials. The replicas give them out only if the
// node has data of that group.
func GetBackupAccess(ctx context.Context, root local.Root, group string) (b project.Backup, err error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	depots, err := blobstore.ReplicasOf(root, local.NodeFile)
	if err != nil {
		return b, err
	}
	body, err := depots.Open(ctx, group+"/"+blobstore.Backups)
	if err != nil {
		return b, fmt.Errorf("cannot get the credentials for the cluster's backups: %w", err)
	}
	defer func() { _ = body.Close() }() // it was only read
	if json.NewDecoder(io.LimitReader(body, 2*project.MaxPart)).Decode(&b) != nil {
		return b, errors.New("cannot read the credentials for the cluster's backups") // json's error may quote them
	}
	return b, nil
}

// Settle is called by noded again and again. It ends what a move, a backup or a restore has left of a group on
// the node, and returns the problem if that takes long. If it reports a release, the caller repairs the group.
func Settle(ctx context.Context, l project.Local, store clientv3.KV, node string, log io.Writer) (released bool, problem error) {
	if _, err := os.Stat(l.Path(project.JournalFile)); err == nil {
		isIdle, _ := ifUnlocked(l.Path(project.DataLock), func() error { return nil }) // in doubt its operation goes on
		if isIdle {
			err := project.CleanUp(ctx, l, log)
			return err == nil, err
		}
	}
	h := l.Hold()
	if len(h.Services) == 0 {
		return false, h.Unreadable
	}
	var err error
	if h.Move != "" {
		released, err = settleMove(ctx, l, h, store, node)
	}
	info, gone := os.Stat(l.Path(project.HoldFile))
	if gone != nil || time.Since(info.ModTime()).Abs() < longHold {
		return released, nil
	}
	if err == nil {
		err = errors.New("their data is being copied")
	}
	return false, fmt.Errorf("these services are stopped: %s; %w", strings.Join(h.Services, ", "), err)
}

// settleMove waits until the move can no longer be stored. Then it releases each service that stays, or that the node has lost.
func settleMove(ctx context.Context, l project.Local, h project.Hold, store clientv3.KV, node string) (released bool, err error) {
	goal, claim, err := records.ReadGoal(ctx, store, l.Group)
	if err != nil {
		return false, errors.New("only a quorum of the store can tell whether they have moved")
	}
	if claim.ID == h.Move {
		return false, nil
	}
	a, err := l.Assignment()
	if err != nil {
		return false, err
	}
	isOnTrial := slices.Contains(project.GroupsOnTrial(l.Root), l.Group)
	rest := slices.DeleteFunc(slices.Clone(h.Services), func(name string) bool {
		isAssigned := slices.ContainsFunc(a.Services, func(s project.Assigned) bool { return s.Name == name })
		isGone := !isAssigned && !isOnTrial
		// A later revision may bring it back while it runs on the other node. The turns put the two instances in order.
		hasCaughtUp := goal.Digest == a.Document || isOnTrial
		stays := hasCaughtUp && records.Places(goal, name, node)
		return stays || isGone
	})
	if len(rest) == len(h.Services) {
		return false, errors.New("the group has changed, and the node waits for its turn")
	}
	return ifUnlocked(l.Path(project.TurnLock), func() error { return l.SetHold(project.Hold{Services: rest, Move: h.Move}) })
}

// ifUnlocked calls use with a file locked, unless another process has the lock.
func ifUnlocked(name string, use func() error) (called bool, err error) {
	file, err := os.OpenFile(name, os.O_CREATE|os.O_RDONLY, 0o600)
	if err != nil {
		return false, err
	}
	defer func() { _ = file.Close() }() // it was not written
	if unix.Flock(int(file.Fd()), unix.LOCK_EX|unix.LOCK_NB) != nil {
		return false, nil
	}
	return true, use()
}

// DefinitionOf returns what a snapshot records of the document that a node runs, without its services.
func DefinitionOf(ctx context.Context, store clientv3.KV, group, document string) (d transfer.Definition, err error) {
	var history rollout.Group
	if err := keys.GetJSON(ctx, store, keys.Specs+group, &history); err != nil {
		return d, err
	}
	for _, r := range history.Revisions {
		if r.Digest == document {
			d.Revision = r.Number
		}
	}
	text, err := keys.Get(ctx, store, keys.Document(group, document))
	if err != nil || text == nil { // a node may be far behind
		return d, err
	}
	d.Manifest, err = project.ParseManifest(text)
	return d, err
}
