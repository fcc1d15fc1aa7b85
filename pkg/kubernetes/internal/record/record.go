// Package record keeps a Kubernetes cluster's spec, its progress and its nodes' reports in the store.
package record

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/cluster/secret"
	"github.com/corebox-os/corebox/pkg/kubernetes/internal/plan"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

const (
	specKey     keyspace.Key[plan.Spec]     = layout.KubernetesSpec
	progressKey keyspace.Key[plan.Progress] = layout.KubernetesProgress
	reportKeys  keyspace.Map[plan.Report]   = layout.KubernetesReports
	agentKeys   keyspace.Map[string]        = layout.KubernetesAgents

	// Lock names the mutex under which control-plane nodes change. The mutex adds the slash of layout.KubernetesLock.
	Lock = layout.KubernetesSetup + "lock"
)

// The cluster's secrets. A cluster that is adopted has them under these names, in these formats.
const (
	CASecret   = "kubernetes-ca"   // a gzipped tar of files in /etc/kubernetes/pki
	JoinSecret = "kubernetes-join" // the output of `kubeadm token create --print-join-command`
)

// ErrNotEnabled says that there is no spec.
var ErrNotEnabled = errors.New("this cluster has no Kubernetes; 'nodectl kubernetes enable' sets it up")

// Read returns the cluster. Without a spec, its Spec.ID is empty.
func Read(ctx context.Context, store clientv3.KV, options ...clientv3.OpOption) (c plan.Cluster, err error) {
	nodes, _, err := registry.List(ctx, store, options...)
	if err != nil {
		return c, err
	}
	reply, err := store.Get(ctx, layout.KubernetesSetup, append(options, clientv3.WithPrefix())...)
	if err != nil {
		return c, fmt.Errorf("cannot read the state of Kubernetes: %w", err)
	}
	c.Term = reply.Header.GetRaftTerm()
	reports, agents := map[string]plan.Report{}, map[string]bool{}
	for _, kv := range reply.Kvs {
		key := string(kv.Key)
		switch {
		case key == layout.KubernetesSpec:
			err = json.Unmarshal(kv.Value, &c.Spec)
		case key == layout.KubernetesProgress:
			err = json.Unmarshal(kv.Value, &c.Progress)
		case strings.HasPrefix(key, layout.KubernetesAgents):
			agents[strings.TrimPrefix(key, layout.KubernetesAgents)] = true
		case strings.HasPrefix(key, layout.KubernetesReports):
			var r plan.Report
			if json.Unmarshal(kv.Value, &r) == nil { // one node must not hide the others
				reports[strings.TrimPrefix(key, layout.KubernetesReports)] = r
			}
		}
		if err != nil {
			return c, fmt.Errorf("cannot decode %s: %w", key, err)
		}
	}
	for _, n := range nodes {
		report := reports[n.Name]
		delete(reports, n.Name)
		role, labelled := n.Labels[plan.Label]
		current := report.Cluster == c.Spec.ID && report.MachineID == n.MachineID
		if !labelled && current && report.Joined != "" {
			c.Strays = append(c.Strays, n.Name)
		}
		if !labelled {
			c.Others = append(c.Others, plan.Member{Name: n.Name, Address: n.Address})
			continue
		}
		m := plan.Member{Name: n.Name, Address: n.Address, Role: plan.Role(role), Granted: n.Granted[plan.Label] == role, Replica: n.Replica, Live: n.Status != nil}
		if current {
			m.Report = report
			m.Active = m.Live && agents[n.Name] && report.BootID == n.Status.BootID
		}
		c.Members = append(c.Members, m)
	}
	c.Departed = slices.Sorted(maps.Keys(reports))
	return c, nil
}

// Publish stores a node's report, and marks its agent as running for the duration of a lease.
func Publish(ctx context.Context, store clientv3.KV, name string, r plan.Report, lease clientv3.LeaseID) error {
	if err := keyspace.Commit(ctx, store, nil, reportKeys.At(name).Put(r), agentKeys.At(name).PutUnder(lease, "")); err != nil {
		return fmt.Errorf("cannot store the node's report: %w", err)
	}
	return nil
}

// Forget deletes what is left of a node that has gone.
func Forget(ctx context.Context, store clientv3.KV, name string) error {
	if err := reportKeys.At(name).Remove(ctx, store); err != nil {
		return fmt.Errorf("cannot delete the report of %s: %w", name, err)
	}
	return ChangeSpec(ctx, store, func(s *plan.Spec) error {
		if s.ID == "" {
			return ErrNotEnabled
		}
		isGone := func(leaving string) bool { return leaving == name }
		s.Leaving, s.Undrained = slices.DeleteFunc(s.Leaving, isGone), slices.DeleteFunc(s.Undrained, isGone)
		return nil
	})
}

// ChangeSpec edits the spec, or a zero one, by compare-and-swap.
func ChangeSpec(ctx context.Context, store clientv3.KV, edit func(*plan.Spec) error) error {
	return change(ctx, store, specKey, edit)
}

// ChangeProgress is ChangeSpec for the progress.
func ChangeProgress(ctx context.Context, store clientv3.KV, edit func(*plan.Progress)) error {
	return change(ctx, store, progressKey, func(p *plan.Progress) error {
		edit(p)
		return nil
	})
}

func change[T plan.Spec | plan.Progress](ctx context.Context, store clientv3.KV, key keyspace.Key[T], edit func(*T) error) error {
	return keyspace.Retry(func() error {
		e, err := key.Fetch(ctx, store)
		if err != nil {
			return fmt.Errorf("cannot read %s: %w", key, err)
		}
		if e.IsDamaged {
			return fmt.Errorf("cannot decode %s: %w", key, keyspace.ErrDamaged)
		}
		if err := edit(&e.Value); err != nil {
			return err
		}
		if err := keyspace.Commit(ctx, store, []keyspace.Condition{key.Unchanged(e.Revision)}, key.Put(e.Value)); err != nil {
			return fmt.Errorf("cannot write %s: %w", key, err)
		}
		return nil
	})
}

// Secret returns one of the cluster's secrets, whose Value is nil if it does not exist. It needs an operator.
func Secret(ctx context.Context, store *clientv3.Client, name string) (found secret.Secret, err error) {
	onlyReading := errors.New("only reading")
	_, err = secret.Set(ctx, store, name, time.Now(), func(s *secret.Secret) error {
		found = *s
		return onlyReading
	})
	if !errors.Is(err, onlyReading) {
		return found, fmt.Errorf("cannot read the secret %s: %w", name, err)
	}
	return found, nil
}

// Erase deletes Kubernetes' objects and secrets, and then all records.
func Erase(ctx context.Context, store *clientv3.Client) error {
	if _, err := store.Delete(ctx, layout.KubernetesKeys, clientv3.WithPrefix()); err != nil {
		return fmt.Errorf("cannot delete Kubernetes' objects: %w", err)
	}
	for _, name := range []string{JoinSecret, CASecret} {
		s, err := Secret(ctx, store, name)
		if err == nil && s.Value != nil {
			err = secret.Delete(ctx, store, name)
		}
		if err != nil {
			return err
		}
	}
	if _, err := store.Delete(ctx, layout.KubernetesSetup, clientv3.WithPrefix()); err != nil {
		return fmt.Errorf("cannot delete the state of Kubernetes: %w", err)
	}
	return nil
}
