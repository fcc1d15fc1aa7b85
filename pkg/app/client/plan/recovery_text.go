package plan

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/base/size"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file describes a Recovery for people.

// Rows returns a table with its header, and a row for each group in the order of their return.
func (c Recovery) Rows(now time.Time) [][]string {
	rows := [][]string{{"NAME", "KIND", "DATA", "PLAN"}}
	for _, r := range c.Groups {
		kind := [...]string{"config for nodes", "proxy for HTTPS", "application"}[r.rank()]
		rows = append(rows, []string{r.Name, kind, r.describeData(now), c.describeFate(r)})
	}
	return rows
}

func (r *GroupRecovery) describeData(now time.Time) string {
	var phrases []string
	if len(r.Sources) > 0 {
		var bytes int64
		for _, from := range r.Sources {
			bytes += from.Bytes()
		}
		text := fmt.Sprintf("%s old (%s)", describeAge(now.Sub(r.Oldest())), r.Oldest().UTC().Format(time.RFC3339))
		if bytes > 0 {
			text += ", " + size.Human(uint64(bytes))
		}
		phrases = append(phrases, text)
	}
	if len(r.LostDebts) > 0 {
		phrases = append(phrases, "on a lost node")
	}
	if len(r.unsaved) > 0 {
		phrases = append(phrases, cmp.Or(r.unknown, "no backup of "+strings.Join(r.unsaved, ", ")))
	}
	return cmp.Or(strings.Join(phrases, "; "), "none")
}

func describeAge(age time.Duration) string {
	switch {
	case age >= 48*time.Hour:
		return fmt.Sprintf("%d days", age/(24*time.Hour))
	case age >= 2*time.Hour:
		return fmt.Sprintf("%d hours", age/time.Hour)
	case age >= 2*time.Minute:
		return fmt.Sprintf("%d minutes", age/time.Minute)
	}
	return fmt.Sprintf("%d seconds", max(0, age/time.Second))
}

func (c Recovery) describeFate(r *GroupRecovery) string {
	conditions := c.conditionsOf(r, map[string]bool{})
	switch {
	case r.IsRemoved:
		return "was removed"
	case r.Obstacle != "":
		return "stays away"
	case len(r.LostNodes) > 0 && r.IsIdle:
		return "is left to " + rollout.Some(r.LostNodes)
	case r.IsBack:
		return "is back"
	case len(r.LostNodes) > 0:
		return "comes back in part, and the rest is left to " + rollout.Some(r.LostNodes)
	case r.IsIdle:
		return "comes back, on no node"
	case len(conditions) > 0:
		return "comes back only if " + strings.Join(conditions, ", and ")
	case len(r.Revision.Stopped) > 0:
		return "comes back, with " + strings.Join(r.Revision.Stopped, ", ") + " stopped"
	}
	return "comes back"
}

// conditionsOf returns what the plan cannot know, and a group needs. seen ends a circle of groups that await each other.
func (c Recovery) conditionsOf(r *GroupRecovery, seen map[string]bool) (all []string) {
	if r.IsBack || seen[r.Name] {
		return nil
	}
	seen[r.Name] = true
	if len(r.doubtful) > 0 {
		all = append(all, "it can pull "+strings.Join(r.doubtful, ", "))
	}
	for _, disk := range r.Disks {
		all = append(all, "a disk is mounted at "+disk)
	}
	for _, name := range r.Awaits {
		if len(c.conditionsOf(c.Find(name), seen)) > 0 {
			all = append(all, name+" does")
		}
	}
	return all
}

// Notes returns the sentences that follow the table: what changes, and why a group stays away.
func (c Recovery) Notes() (all []string) {
	if len(c.Labels) > 0 {
		all = append(all, fmt.Sprintf("%s gets the labels %s", c.Node, c.Labels))
	}
	if len(c.Reselected) > 0 {
		const format = "the selector of these secrets becomes %s=true, because one node cannot have the labels of all: %s"
		all = append(all, fmt.Sprintf(format, RestoredLabel, strings.Join(c.Reselected, ", ")))
	}
	for _, r := range c.Groups {
		if r.IsBack {
			continue
		}
		for _, note := range r.Notes {
			all = append(all, r.Name+": "+note)
		}
		if r.Obstacle != "" {
			all = append(all, r.Name+" stays away: "+r.Obstacle)
		}
	}
	if len(c.unrehearsed) > 0 {
		all = append(all, "a rehearsal leaves out the configs for nodes, because it cannot confine their units: "+strings.Join(c.unrehearsed, ", "))
	}
	return slices.Concat(all, c.imageNotes(), c.Omissions())
}

// Omissions returns a sentence for each part of the lost cluster that the recovery does not bring back.
func (c Recovery) Omissions() (all []string) {
	if names := lists.Map(c.Others, func(n registry.Node) string { return n.Name }); len(names) > 0 {
		all = append(all, "the other nodes ("+rollout.Some(names)+") count as lost, until you bring each back with 'nodectl replace --lost NODE root@HOST --name NODE'")
	}
	for _, gap := range c.gaps {
		all = append(all, "the saved cluster is incomplete, and an earlier --snapshot may not be: "+gap)
	}
	if c.hasKubernetes {
		all = append(all, "Kubernetes does not come back this way: it needs the store's own backups, and 'nodectl init --from-backup'")
	}
	return all
}

// Domains returns the sorted hosts of the applications that do not stay away. Their DNS records have to lead to the node.
func (c Recovery) Domains() (hosts []string) {
	if proxy := c.Find(project.ProxyGroup); proxy != nil && proxy.IsIdle { // another node gets it
		return nil
	}
	for _, r := range c.Groups {
		for _, route := range r.Revision.Routes {
			if r.Obstacle == "" && !r.IsRemoved && r.Name != project.ProxyGroup {
				hosts = append(hosts, route.Host)
			}
		}
	}
	slices.Sort(hosts)
	return slices.Compact(hosts)
}
