package catalog

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/control/rollout"
	"github.com/corebox-os/corebox/pkg/model/gitsource"
	"github.com/corebox-os/corebox/pkg/model/sops"
	"github.com/corebox-os/corebox/pkg/node/change"
)

// This file tells the files that came from Git from those that only the owner's directory has had.

// CommittedFiles returns the paths of the files that the earlier commits of a group have had, as far as its history reaches.
// It returns nil unless the draft is from a commit.
func (c *Catalog) CommittedFiles(ctx context.Context, d Draft) map[string]bool {
	if d.Declaration == nil || d.Declaration.Commit.ID == "" {
		return nil
	}
	applied, _, _ := c.Applied(ctx, d.Group) // Err has a failure of the store
	paths := map[string]bool{}
	for _, r := range c.Groups[d.Group].Revisions {
		_, hasCommit := applied.Commits[r.Number]
		wasFollowed := gitsource.IsCommitAuthor(r.Author) || r.Digest == applied.FollowedDigest
		wasApplied := hasCommit || r.Digest == applied.CommitDigest // from a work tree, which may have more than its commit
		if wasFollowed || wasApplied && !c.IsFollowing {
			for _, name := range c.filesAt(ctx, d.Group, r) {
				paths[name] = true
			}
		}
	}
	return paths
}

// LostNodeFiles returns the files that a commit removes from a config, that may have come from its directory, and that no commit has had.
func (c *Catalog) LostNodeFiles(ctx context.Context, d Draft) []string {
	now := c.InEffect(d.Group)
	if d.Declaration == nil || d.Declaration.Commit.ID == "" || !d.isConfig() || len(now.Services) > 0 {
		return nil
	}
	text, _ := c.Document(ctx, d.Group, now) // a new revision may repair that
	lost := c.shippedFiles(d.Group, text)
	if len(lost) > 0 {
		lost = without(lost, c.writtenFiles(d.Group, d.Text))
	}
	if len(lost) == 0 {
		return nil
	}
	committed := c.CommittedFiles(ctx, d)
	return slices.DeleteFunc(lost, func(name string) bool { return committed[name] || isQuadlet(name) || slices.Contains(d.unused, name) })
}

// filesAt returns the paths of a project's files, or of those that a config writes.
func (c *Catalog) filesAt(ctx context.Context, group string, r rollout.Revision) (paths []string) {
	if len(r.Services) == 0 {
		text, _ := c.Document(ctx, group, r) // a new revision may repair that
		return c.writtenFiles(group, text)
	}
	for _, s := range c.ServicesAt(ctx, group, r) {
		for _, file := range s.Files {
			paths = append(paths, file.Path)
		}
	}
	return paths
}

// shippedFiles returns the files beside a config's Quadlet files, or all files of a bundle. A config with local files is stored as
// such a bundle, which is Ignition's JSON and does not say which files those were.
func (c *Catalog) shippedFiles(group string, text []byte) []string {
	type file struct{ Path string }
	var bundle struct{ Storage struct{ Files []file } }
	_ = json.Unmarshal(text, &bundle)                                                  // any other config is no bundle
	if len(bundle.Storage.Files) == 0 && !strings.Contains(string(text), quadletDir) { // which spares most configs a plan
		return nil
	}
	return slices.DeleteFunc(c.writtenFiles(group, text), func(name string) bool {
		isInBundle := slices.ContainsFunc(bundle.Storage.Files, func(f file) bool { return strings.HasSuffix(name, f.Path) }) // /opt leads to /var/opt
		return !isInBundle && !strings.HasPrefix(name, quadletDir+"/")
	})
}

func (c *Catalog) writtenFiles(group string, text []byte) (paths []string) {
	for _, added := range c.changes(group, nil, text) {
		if added.New.Kind == change.File || added.New.Kind == change.Symlink && strings.Contains(string(added.New.Data), sops.SecretPrefix) {
			paths = append(paths, added.Path)
		}
	}
	return paths
}
