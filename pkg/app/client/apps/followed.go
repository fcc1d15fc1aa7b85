package apps

import (
	"context"
	"slices"

	"github.com/corebox-os/corebox/pkg/app/backup/savedcluster"
	"github.com/corebox-os/corebox/pkg/app/client/facts"
	"github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/control/following"
	"github.com/corebox-os/corebox/pkg/model/gitsource"
)

// warnOfFollowed tells a person that a change of a group will not last.
func (c *Client) warnOfFollowed(change *Change) {
	replaced := []plan.Verb{plan.Deploy, plan.Apply, plan.Rollback, plan.Stop, plan.Scale, plan.Remove, plan.Restore}
	if !change.facts.IsRevision || !slices.Contains(replaced, change.facts.Intent.Verb) || gitsource.IsCommitAuthor(c.Author) {
		return
	}
	followed, group := c.groups().Followed, change.facts.Intent.Application
	if _, isFollowed := followed.Groups[group]; isFollowed {
		c.Warn(group + " follows a Git repository, so the next commit will replace this change; to keep it, commit it to " + followed.Source)
	}
}

// ignoredSecrets names the secrets whose variables a followed project loses, if a command that does not read them deploys it from files.
func (c *Client) ignoredSecrets(ctx context.Context, found *facts.Change) ([]string, error) {
	i := found.Intent
	isFromFiles := i.Verb == plan.Apply && c.groups().IsDeployer() || i.Verb == plan.Deploy && len(i.Source.Files) > 0
	changesProject := len(found.Wanted.Services) > 0 && found.Wanted.Revision.Digest != found.Now.Revision.Digest
	if !isFromFiles || !changesProject {
		return nil, nil
	}
	return c.groups().FollowedSecrets(ctx, i.Application)
}

// restoreFollowing first brings back what keeps a directory or a commit from doing harm: the pauses, and the commit of each group.
func (c *Client) restoreFollowing(ctx context.Context, saved savedcluster.Cluster) error {
	if err := c.reopen(ctx); err != nil {
		return err
	}
	groups, writer := c.groups(), c.runner().Writer
	for name, record := range saved.Applied {
		_, wasSaved := saved.Groups[name]
		if !wasSaved && groups.InEffect(name).Digest != "" { // the owner has created it anew
			continue
		}
		if err := writer.RestoreApplied(ctx, name, record); err != nil {
			return err
		}
	}
	for _, name := range saved.Paused {
		if groups.InEffect(name).Digest == "" {
			continue
		}
		if err := writer.RestorePause(ctx, groups, name); err != nil {
			return err
		}
		c.Warn(name + " was paused, so its next revision waits for 'nodectl group resume " + name + "'")
	}
	return following.Restore(ctx, c.Store, saved.Following)
}
