package decide

import (
	"fmt"
	"path"

	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/app/reconcile/state"
)

// checkRedis refuses settings under which Redis or Valkey would ignore the file that has its keys. It would start empty,
// or with older keys, and overwrite that file later.
func (p *planner) checkRedis(s spec.Service) {
	change, isRedis := p.facts.Redis[s.Name]
	isOverridden := s.Consent.EmptyVolumes || s.Consent.Arriving
	if !isRedis || isOverridden || !p.request.changes(s) {
		return
	}
	if !losesKeys(change, len(p.containers.activeOf(s.Name)) > 0) {
		return
	}
	p.report.refusef(s.Name, "%s, and deploy again; to start without its keys, add --empty-volumes %s", wayToKeepKeys(change, p.facts.Local.Group, s.Name), s.Name)
}

// losesKeys takes whether the server runs, and so may have keys that it writes only at its stop.
func losesKeys(c state.RedisChange, runs bool) bool {
	now, wanted := c.Now, c.Wanted
	hasKeys := now.SnapshotOnNode != "" && !now.IsCache() && (runs || !now.Written.IsZero())
	if !hasKeys || now.RedisStorage == wanted.RedisStorage { // losses.go guards its mounts
		return false
	}
	keepsLog := now.AppendOnly && wanted.AppendOnly && wanted.LogOnNode == now.LogOnNode
	keepsSnapshot := now.Saves && !wanted.AppendOnly && wanted.SnapshotOnNode == now.SnapshotOnNode // which it writes at its stop
	isPrepared := !wanted.Written.IsZero() && !wanted.Written.Before(now.Written)
	isLeftOver := wanted.AppendOnly && !now.AppendOnly && wanted.Written.Equal(now.Written) // from a stop that has written both
	return !keepsLog && !keepsSnapshot && (!isPrepared || isLeftOver)
}

func wayToKeepKeys(c state.RedisChange, group, service string) string {
	now, wanted := c.Now, c.Wanted
	client := fmt.Sprintf("'appctl exec -p %s %s redis-cli", group, service)
	staysInDir := path.Dir(now.SnapshotOnNode) == path.Dir(wanted.SnapshotOnNode)
	switch {
	case wanted.AppendOnly && !now.AppendOnly && staysInDir:
		const format = "would ignore its keys in %s with appendonly yes; while it runs, have it write them with %s config set appendonly yes', or with bgrewriteaof if that is set, wait until 'info persistence' has aof_rewrite_in_progress:0"
		return fmt.Sprintf(format, now.Snapshot, client)
	case now.AppendOnly && !wanted.AppendOnly && staysInDir:
		return fmt.Sprintf("would ignore its keys in %s without appendonly yes; stop its clients, write the keys with %s save'", now.LogDir, client)
	case now.AppendOnly != wanted.AppendOnly:
		return "would ignore its keys with another appendonly and another dir; change only one of the two"
	}
	from, to := now.Snapshot, wanted.Snapshot
	if now.AppendOnly {
		from, to = now.Logs(), wanted.Logs()
	}
	const format = "has its keys in %s, and would look for them in %s; keep its dir and its file names, or run 'appctl stop -p %s %s', copy them there with 'appctl run'"
	return fmt.Sprintf(format, from, to, group, service)
}
