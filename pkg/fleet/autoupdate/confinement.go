//go:build !client

package autoupdate

import (
	"context"
	"fmt"
	"maps"

	"github.com/corebox-os/corebox/pkg/app/client/catalog"
)

// The coordinator's warnings about a group also say that a copy is not confined, because not every role can read its definitions.

// A verdict is a warning, or "", with the facts that it depends on.
type verdict struct{ facts, warning string }

// withConfinement reads the group's definitions only when its revision or the removed groups have changed.
func (u *autoUpdater) withConfinement(ctx context.Context, c tags, name string, others map[string]string) map[string]string {
	revision, inEffect := c.InEffect(name), 0
	for group := range c.Groups {
		if c.InEffect(group).Digest != "" {
			inEffect++
		}
	}
	if facts := fmt.Sprint(revision.Number, revision.Digest, inEffect); u.unconfined[name].facts != facts && len(revision.Services) > 0 {
		warning := c.WhyUnconfined(ctx, name, c.ServicesAt(ctx, name, revision))
		if c.Err() != nil { // nothing new is known
			return c.Warnings[name]
		}
		if u.unconfined == nil {
			u.unconfined = map[string]verdict{}
		}
		u.unconfined[name] = verdict{facts, warning}
	}
	warnings := map[string]string{}
	maps.Copy(warnings, others)
	delete(warnings, catalog.ConfinementTopic)
	if warning := u.unconfined[name].warning; warning != "" && len(revision.Services) > 0 {
		warnings[catalog.ConfinementTopic] = warning
	}
	return warnings
}
