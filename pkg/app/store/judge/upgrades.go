package judge

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/finding"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// suspectedFor is how long an upgrade counts as the likely cause of a crash loop. Nobody may look until the next morning.
const suspectedFor = 24 * time.Hour

// WithUpgrades adds to each crash loop the upgrade that it follows, and the command that goes back.
func WithUpgrades(all []finding.Finding, groups []rollout.Status, now time.Time) []finding.Finding {
	for i, f := range all {
		if !isAboutInstance(f) || !strings.HasPrefix(f.Cause, project.KeepsRestarting) {
			continue
		}
		g := lists.First(groups, func(g rollout.Status) bool { return g.Name == f.Application })
		previous := revisionBeforeUpgrade(g)
		if previous == 0 || now.Sub(g.Target.Time) > suspectedFor {
			continue
		}
		advice := fmt.Sprintf("the upgrade to revision %d at %s UTC may be the cause, and %%s goes back", g.Target.Number, g.Target.Time.UTC().Format(time.DateTime))
		all[i].Remedy = f.Remedy.Then(finding.Advise(advice, finding.Appctl("rollback", g.Name, strconv.Itoa(previous))))
	}
	return all
}

// revisionBeforeUpgrade returns 0 unless the revision in effect is a deploy, a commit or an automatic update. All other verbs leave a note.
func revisionBeforeUpgrade(g rollout.Status) (previous int) {
	isUpgrade := g.Target.Note == "" || g.Target.Author == project.AutoUpdateAuthor
	if g.Phase != rollout.Done || !isUpgrade {
		return 0
	}
	for number, phase := range g.History.Earlier {
		if phase == rollout.Done {
			previous = max(previous, number)
		}
	}
	return previous
}
