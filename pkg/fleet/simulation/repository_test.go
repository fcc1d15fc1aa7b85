//go:build !client

package simulation

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/app/client/catalog"
	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/following"
	"github.com/corebox-os/corebox/pkg/control/keys"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/git/remote"
	"github.com/corebox-os/corebox/pkg/model/gitsource"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/testbed/kvtest"
)

// This file has the repository, whose commits go through the real plan, and the rules for following it.

// lockout is what a node says of a content that locks out.
const lockout = "takes sshd off port 22"

// A tree has the content of each group in a commit.
type tree map[string]content

// commit changes one group, or none for "".
func (f *fleet) commit(group string, c content) {
	f.edit(func() {
		next := tree{}
		maps.Copy(next, f.trees[f.head])
		c = f.name("commit", c)
		if group != "" {
			next[group] = c
		}
		f.head, f.contents[c.id], f.trees[c.id] = c.id, c, next
	})
}

func (f *fleet) configOf(group string, c content) []byte {
	if c.isInvalid {
		return []byte("{")
	}
	options := fmt.Sprintf("timeout: %v, settle: 2s, batch: %q", trialTimeout, f.batch)
	if f.canaries > 0 && group == base && c.id != "commit1" { // the first has none, to save time
		options += fmt.Sprintf(", canary: %d, soak: %v", f.canaries, soak)
	}
	return fmt.Appendf(nil, "# x-corebox: {%s}\nvariant: fcos\nversion: 1.5.0\nstorage: {files: [{path: /etc/%s}]}\n", options, c.id)
}

var idInConfig = regexp.MustCompile(`(commit|hand)\d+`)

func (f *fleet) readHead(remote.Repository, context.Context) (head string, _ error) {
	f.edit(func() { head = f.head })
	return head, nil
}

func noDrift(context.Context, *clientv3.Client, []string) (map[string][]string, error) {
	return nil, nil
}

func (f *fleet) fetch(ctx context.Context, r remote.Request) remote.Reply {
	if r.Dir == "" {
		return remote.Reply{IsAncestor: true}
	}
	clock.Sleep(ctx, 2*time.Second)
	var files tree
	f.edit(func() { files = f.trees[r.Head] })
	for group, c := range files {
		if err := os.WriteFile(filepath.Join(r.Dir, group+".bu"), f.configOf(group, c), 0o600); err != nil {
			return remote.Reply{Failure: err.Error()}
		}
	}
	if text := f.nodesOf(r.Head) + f.osOf(r.Head); text != "" {
		if err := os.WriteFile(filepath.Join(r.Dir, "corebox.yaml"), []byte(text), 0o600); err != nil {
			return remote.Reply{Failure: err.Error()}
		}
	}
	return remote.Reply{Commit: gitsource.Commit{ID: r.Head, Author: "ann@example.com"}}
}

// planners is the way to the nodes, which say only whether some configs would lock out.
type planners struct {
	nodeapi.Transport
	f *fleet
}

func (p planners) Call(_ context.Context, to registry.Node, r nodeapi.Request, each func(json.RawMessage) error) error {
	var configs map[string][]byte
	if strings.HasPrefix(r.Path, "/v1/losses") {
		if err := json.NewDecoder(r.Body).Decode(&configs); err != nil {
			return err
		}
	}
	p.f.mu.Lock()
	defer p.f.mu.Unlock()
	if !p.f.byName[to.Name].isReachable() {
		return errors.New("no route")
	}
	for _, text := range configs {
		if p.f.contents[idInConfig.FindString(string(text))].locksOut {
			return each(json.RawMessage(`{"ports": [22]}`))
		}
	}
	return each(json.RawMessage("{}"))
}

// approve consents to what users waits for.
func (f *fleet) approve() error {
	ctx, cancel := context.WithTimeout(f.ctx, 10*time.Second)
	defer cancel()
	s, err := following.Read(ctx, f.operator.Client)
	if err == nil {
		err = s.ReadDetails(ctx, f.operator.Client)
	}
	if err != nil || !slices.Contains(s.Waiting(s.Dossiers), users) {
		return err
	}
	next, _, err := s.Approve(s.Dossiers[users].ApprovalCode(users), s.Dossiers)
	if err != nil {
		return err
	}
	f.edit(func() { f.approved[f.trees[s.State.Results[users].Commit.ID][users].id] = true })
	next.Version++
	return s.SetSettings(ctx, f.operator.Client, next)
}

// changeByHand stands for a stop or a rollback of users.
func (f *fleet) changeByHand() error {
	var c content
	f.edit(func() {
		c = f.name("hand", c)
		f.contents[c.id] = c
	})
	ctx, cancel := context.WithTimeout(f.ctx, 10*time.Second)
	defer cancel()
	groups, err := catalog.Open(ctx, f.operator.Client, nil)
	if err != nil {
		return err
	}
	d, err := f.withOptions(groups.Draft(users, f.configOf(users, c)))
	if err == nil {
		_, _, err = catalog.Writer{Store: f.operator.Client}.Set(ctx, groups, d, "ann")
	}
	return err
}

// checkRevision is called under the store's lock, for each write.
func (f *fleet) checkRevision(c kvtest.Commit, e *mvccpb.Event) {
	group, isSpec := strings.CutPrefix(string(e.Kv.Key), layout.Specs)
	if !isSpec || group != base && group != users {
		return
	}
	before, _ := keys.Specs.At(group).Decode(e.PrevKv.GetValue())
	now, _ := keys.Specs.At(group).Decode(e.Kv.Value)
	state, _ := keys.FollowState.Decode(c.Get(layout.FollowState).GetValue())
	old, next := before.Latest(), now.Latest()
	switch {
	case old.Number == next.Number:
	case !gitsource.IsCommitAuthor(next.Author):
		f.changedDuring = state.Attempt.Head
	case group == users && f.changedDuring == state.Attempt.Head:
		f.violate("a retry has undone a change by hand")
	case old.Digest == next.Digest && len(old.Unchecked.Nodes) == 0:
		f.violate("the same content of " + group + " runs again")
	}
}

// unfollowed returns what the fleet lacks of the repository's head, or "". It is called with the lock.
func (f *fleet) unfollowed(s gitsource.State, groups map[string]rollout.Group, mustSucceed bool) string {
	if s.Read != f.head || s.Attempt.Outcome == gitsource.Applying {
		return "the repository's head is not applied"
	}
	for group, c := range f.trees[f.head] {
		outcome, latest := s.Results[group].Outcome, groups[group].Latest()
		isStored := latest.Digest == rollout.Digest(f.configOf(group, c))
		isByHand := !gitsource.IsCommitAuthor(latest.Author)
		switch {
		case c.isInvalid && outcome == gitsource.Invalid:
		case isByHand && outcome.IsFinal():
		case isStored && (outcome == gitsource.Applied || outcome == gitsource.Failed && !mustSucceed):
		default:
			return fmt.Sprintf("%s is %s, whatever the other group does", group, outcome)
		}
	}
	return ""
}
