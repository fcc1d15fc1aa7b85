package authority

import (
	"context"
	"fmt"
	"time"

	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// IssueUpgrader returns new credentials with which a host can read as a reader does, and run `nodectl upgrade`.
func (a Authority) IssueUpgrader(ctx context.Context, name, host string, route Route, ttl time.Duration) (local.Bundle, error) {
	return a.issue(ctx, Credential{Name: name, Role: layout.Reader + "+" + layout.Upgrader, Host: fmt.Sprintf("%.64s", host), Route: route}, ttl)
}
