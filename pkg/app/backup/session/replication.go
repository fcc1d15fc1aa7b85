package session

import (
	"context"

	"github.com/corebox-os/corebox/pkg/app/backup/database"
	"github.com/corebox-os/corebox/pkg/app/reconcile/spec"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// survey returns the replication of the databases that run in a service. It only reads, because a turn may be under way.
func (s *session) survey(ctx context.Context, service string) (all project.Replication, err error) {
	o := s.reading()
	status, err := o.Host().Status(ctx, spec.Request{Purpose: spec.Repair})
	if err != nil {
		return all, err
	}
	for _, c := range status.Containers.Of(service) {
		if !c.Condition.Runs() {
			continue
		}
		servers, err := database.Find(ctx, o.Boxd(), c.ID)
		if err != nil {
			return all, err
		}
		for _, server := range servers {
			all = all.With(server.Replication)
		}
	}
	return all, nil
}
