package runner

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/docker/compose/v5/pkg/api"

	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// isActive reports whether the node holds the lock of a service that has standbys.
func (n Node) isActive(s service) bool {
	_, err := os.Stat(filepath.Join(n.Root, "/run/corebox/locks", s.Lock.Name+".held"))
	return err == nil
}

// Start starts a service that has standbys, for its unit. It waits until a trial has created the container.
func (n Node) Start(ctx context.Context, group, name string) error {
	l := project.Local{Root: n.Root, Group: group}
	err := await(ctx, func() (bool, error) {
		containers, err := n.containers(ctx, l, name)
		return len(containers) > 0, err
	})
	if err != nil {
		return err
	}
	a, err := l.Assignment()
	if err != nil {
		return err
	}
	r, err := n.open(ctx, l, a)
	if err != nil {
		return errors.New(redact(l, err.Error()))
	}
	at := slices.IndexFunc(r.services, func(s service) bool { return s.Name == name })
	if at < 0 {
		return fmt.Errorf("group %s has no service %s on this node", group, name)
	}
	if err := r.awaitSecrets(ctx, r.services[at]); err != nil {
		return err
	}
	unlock, err := lock(ctx, l.Path("lock."+name))
	if err != nil {
		return err
	}
	defer unlock()
	one, err := r.project.WithSelectedServices([]string{name}, types.IgnoreDependencies)
	if err != nil {
		return err
	}
	return r.compose.Start(ctx, group, api.StartOptions{Project: one, Services: []string{name}})
}
