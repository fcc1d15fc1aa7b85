package judge

import (
	"slices"
	"time"

	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/finding"
)

// RecoveryReminder is how long NotBack applies, because the owner may not want a group back.
const RecoveryReminder = 7 * 24 * time.Hour

// NotBack warns of each group that a recovery has yet to bring back, unless the cluster has one of that name.
func NotBack(groups []rollout.Status, pending []string) (all []finding.Finding) {
	for _, name := range pending {
		if slices.ContainsFunc(groups, func(g rollout.Status) bool { return g.Name == name && g.Goal().Digest != "" }) {
			continue
		}
		cause := "it is not back from the backups; repeat your 'nodectl install --restore', or give it up with 'appctl rm -p " + name + "'"
		f := finding.Finding{Kind: "recovery", Severity: finding.Warning, Cause: cause}
		f.Application = name
		f.Remedy.Next = finding.Appctl("ls", "")
		all = append(all, f)
	}
	return all
}
