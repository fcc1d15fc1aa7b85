package data

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/pkg/internal/cluster/transfer"
)

// This file decides which snapshots stay, and which one a restore takes. See docs/adr/0117-backups-of-data.md.

// The tags of a snapshot, beside its service's name. A service cannot have a name like these.
const (
	clusterTag    = "cluster=" // + its ID
	scheduledTag  = "by=schedule"
	manualTag     = "by=operator"
	incompleteTag = "state=incomplete"
)

// A series is the snapshots of a service that count together for its retention.
type series struct{ cluster, kind string } // tags

func tagOfCluster(ctx context.Context, store clientv3.KV) (string, error) {
	reply, err := store.Get(ctx, transfer.Claims, clientv3.WithSerializable()) // any key has the header
	if err != nil {
		return "", fmt.Errorf("cannot read the cluster's ID: %w", err)
	}
	return fmt.Sprintf("%s%x", clusterTag, reply.Header.ClusterId), nil
}

// retention returns the options of `restic forget`. An operator's backups before and after an accident do not displace each other.
func (s series) retention(keep map[string]int) (options []string) {
	for _, period := range slices.Sorted(maps.Keys(keep)) {
		options = append(options, fmt.Sprintf("--keep-%s=%d", period, keep[period]))
	}
	if s.kind == manualTag {
		options = append(options, "--keep-within=7d")
	}
	return options
}

func clusterOf(s transfer.Snapshot) string {
	at := slices.IndexFunc(s.Tags, func(tag string) bool { return strings.HasPrefix(tag, clusterTag) })
	if at < 0 {
		return ""
	}
	return s.Tags[at]
}

// An owner is a service that has snapshots.
type owner struct{ cluster, group, service string }

// choose takes the oldest first. Without an ID it returns its latest that is complete. That is one of another
// cluster only if this one has none, and no third has any: one of them may only have rehearsed a restore.
func (o owner) choose(all []transfer.Snapshot, id string) (transfer.Snapshot, error) {
	found := slices.DeleteFunc(slices.Clone(all), func(s transfer.Snapshot) bool {
		if id == "" {
			return s.Group != o.group || !slices.Contains(s.Tags, o.service) || slices.Contains(s.Tags, incompleteTag)
		}
		return !strings.HasPrefix(s.ID, id)
	})
	if id == "" && slices.ContainsFunc(found, func(s transfer.Snapshot) bool { return clusterOf(s) == o.cluster }) {
		found = slices.DeleteFunc(found, func(s transfer.Snapshot) bool { return clusterOf(s) != o.cluster })
	}
	if len(found) == 0 {
		return transfer.Snapshot{}, fmt.Errorf("the repository has no snapshot %s; 'nodectl group snapshots' lists those that --snapshot takes", cmp.Or(id, "of "+o.group+"/"+o.service+" that is complete"))
	}
	latest := found[len(found)-1]
	switch {
	case len(found) > 1 && id != "":
		return latest, fmt.Errorf("several snapshots begin with %s", id)
	case slices.ContainsFunc(found, func(s transfer.Snapshot) bool { return clusterOf(s) != clusterOf(latest) }):
		return latest, errors.New("several other clusters have snapshots in the repository; choose one of 'nodectl group snapshots' with --snapshot")
	}
	return latest, nil
}
