package facts

import (
	"context"
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/app/exposure"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// surveyPatience is short, because the owner of a broken database waits for its restore.
const surveyPatience = 15 * time.Second

// readReplication asks each running database whose data is replaced, or would be after a failed upgrade.
func (r *Reader) readReplication(ctx context.Context, c *Change) {
	ctx, cancel := context.WithTimeout(ctx, surveyPatience)
	defer cancel()
	if c.MayBeTransaction(c.Intent) {
		r.readTiesOfUpgrade(ctx, c)
	}
	for _, a := range c.Arrivals {
		now, exists := c.Now.Find(a.Service)
		isReplaced := a.Origin != "" || a.IsConverted
		if !exists || !isReplaced || !now.KeepsRunning() || !a.IsConverted && !exposure.IsDatabase(now.Service) {
			continue
		}
		for _, node := range now.Nodes {
			if _, isUp := r.Catalog.Live[node]; !isUp || slices.Contains(c.Lost, node) {
				continue
			}
			found, err := r.node(c.Now.Name, node).Replication(ctx, a.Service)
			if err != nil && a.IsConverted { // a restore has what its snapshot says
				r.warnf("%s: cannot ask service %s for its replication, whose slots would be lost: %v", c.Now.Name, a.Service, err)
			}
			c.addReplication(a.Service, found)
		}
	}
}

// readTiesOfUpgrade does not ask a database that is broken, because the upgrade may be its repair.
func (r *Reader) readTiesOfUpgrade(ctx context.Context, c *Change) {
	c.Unsurveyed = map[string]string{}
	for _, now := range c.Now.Services {
		mayGoBack := now.Tasks().Backup != nil && len(now.Nodes) == 1
		if !mayGoBack || !exposure.IsDatabase(now.Service) || !slices.Contains(c.Working, now.Name) {
			continue
		}
		found, err := r.node(c.Now.Name, now.Nodes[0]).Replication(ctx, now.Name)
		if err != nil {
			c.Unsurveyed[now.Name] = err.Error()
		}
		c.addReplication(now.Name, found)
	}
}

func (c *Change) addReplication(service string, r project.Replication) {
	if c.Replication == nil {
		c.Replication = map[string]project.Replication{}
	}
	c.Replication[service] = c.Replication[service].With(r)
}
