package apps

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/app/backup/restic"
	"github.com/corebox-os/corebox/pkg/app/backup/savedcluster"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file reads a destination without a cluster. It takes no lock there, and writes nothing.

// A SavedCluster is what a destination has of one cluster.
type SavedCluster struct {
	Cluster  savedcluster.Cluster
	Snapshot transfer.Snapshot // that has the Cluster
	// Setting is the saved setting for backups, with the destination, the credentials and the password that the owner has given.
	Setting project.ClusterBackup
	// Snapshots has those of each repository, with the oldest first. The key is APPLICATION for a repository in the destination,
	// and APPLICATION/SERVICE for a service's own. A repository that does not exist has none.
	Snapshots map[string][]transfer.Snapshot
	// Unlisted says why a repository with such a key could not be read.
	Unlisted map[string]error
	// Latest is what Cluster, or a cluster that has replaced it, has saved last. Its nodes may be others, and may still run.
	Latest savedcluster.Cluster

	others  []transfer.Snapshot       // the other saved clusters, with the oldest first
	lookups map[string]project.Lookup // of the images that the Cluster lacks, by savedcluster.ImageKey
}

// ReadDestination checks a destination and its password, and returns the saved cluster whose snapshot has an ID or, without
// an ID, the newest that no other has replaced. log gets warnings.
func ReadDestination(ctx context.Context, run RunRestic, d Destination, id string, log io.Writer) (*SavedCluster, error) {
	given, err := d.Read(ctx, log)
	if err != nil {
		return nil, err
	}
	run = run.warning(log)
	r, err := readSavedCluster(ctx, run, given, id)
	if err != nil {
		return nil, err
	}
	if d.Image == "" { // the owner has chosen none now, but may have done so before
		r.Setting.Image = resticFor(r.Cluster.Backups.Image, given.Image)
	}
	r.lookUpImages(ctx)
	return r, r.listData(ctx, run, given)
}

// resticFor returns the image for the new cluster. The saved one may be nil. Of two with one name, it takes the one that has
// just read the destination, because the registry may have dropped the saved digest. The former default gives way too.
func resticFor(former, current *project.Image) *project.Image {
	if former == nil || former.Name == current.Name || former.Name == project.FormerRestic {
		return current
	}
	return former
}

func readSavedCluster(ctx context.Context, run RunRestic, given project.ClusterBackup, id string) (*SavedCluster, error) {
	repository := savedcluster.Repository(given)
	all, err := run.list(ctx, repository)
	if errors.Is(err, restic.ErrNoRepository) || (err == nil && len(all) == 0) {
		return nil, explainNoSavedCluster(ctx, run, given)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read %s: %w", given.Public().Repository, err)
	}
	chosen, err := savedcluster.Choose(all, id)
	if err != nil {
		return nil, err
	}
	r := &SavedCluster{Snapshot: chosen}
	r.others = slices.DeleteFunc(all, func(s transfer.Snapshot) bool { return s.ID == chosen.ID || !savedcluster.IsGood(s) })
	dump := func(snapshot string) ([]byte, error) {
		if found, err := savedcluster.Choose(r.others, snapshot); err == nil { // a new tag has given it another ID
			snapshot = found.ID
		}
		return run.one(ctx, repository, "dump", snapshot, savedcluster.ClusterPath)
	}
	r.Cluster, err = savedcluster.Read(chosen.ID, dump)
	if err != nil {
		return nil, fmt.Errorf("cannot read the snapshot %.8s: %w; %s", chosen.ID, err, cmp.Or(r.Alternatives(), "there is no other"))
	}
	r.Latest = r.Cluster
	if id := r.laterSnapshot(); id != "" {
		r.Latest, _ = savedcluster.Read(id, dump) // its damage may be the reason for the choice of an earlier one
	}
	r.Setting = project.ClusterBackup{Backup: r.Cluster.Backups.WithAccess(given.Backup), Password: given.Password, ExcludedImages: r.Cluster.Backups.ExcludedImages}
	return r, nil
}

// laterSnapshot returns the ID of the last one of the cluster or of a descendant, or "" if that is the chosen one.
func (r *SavedCluster) laterSnapshot() string {
	for _, s := range slices.Backward(r.others) {
		descends := slices.ContainsFunc(savedcluster.Ancestors(s), func(a savedcluster.Ancestor) bool { return a.ID == r.Cluster.ID })
		isLater := s.Tag(transfer.ClusterTag) == r.Cluster.ID && s.Time.After(r.Snapshot.Time)
		if descends || isLater {
			return s.ID
		}
	}
	return ""
}

// explainNoSavedCluster asks the repository that `appctl backups` of every release creates.
func explainNoSavedCluster(ctx context.Context, run RunRestic, given project.ClusterBackup) error {
	destination := given.Public().Repository
	_, err := run.list(ctx, given.For(project.CheckName))
	switch {
	case errors.Is(err, restic.ErrNoRepository):
		return fmt.Errorf("%s has no backups of a cluster; give the destination exactly as you gave it to 'appctl backups'", destination)
	case err != nil:
		return fmt.Errorf("cannot read %s: %w", destination, err)
	}
	return fmt.Errorf("%s has the backups of applications, but no saved cluster; "+
		"install with --new-cluster instead, give that destination to 'appctl backups', and run 'appctl restore' in each project's directory", destination)
}

// repositories returns those that may have data of the saved cluster, by the keys of Snapshots.
func (r *SavedCluster) repositories(given project.ClusterBackup) map[string]project.Backup {
	all := map[string]project.Backup{}
	for name, g := range r.Cluster.Groups {
		if !g.IsApplication() || name == project.ProxyGroup {
			continue
		}
		for _, name := range append([]string{name}, g.Former...) {
			all[name] = given.For(name)
		}
		services, _ := g.Services() // the plan reports that
		for _, s := range services {
			declared := s.Start().DeclaredTasks.Backup
			if declared == nil {
				continue
			}
			own := *declared
			own.Image = given.Image
			if image := s.Restic(); len(image.Blobs) == 0 && s.RegistryAuth == "" { // no cluster can supply another image yet
				own.Image = &image
			}
			all[name+"/"+s.Name] = own
		}
	}
	return all
}

func (r *SavedCluster) listData(ctx context.Context, run RunRestic, given project.ClusterBackup) error {
	repositories := r.repositories(given)
	keys := slices.Sorted(maps.Keys(repositories))
	runs := lists.Map(keys, func(key string) ResticRun { return listingOf(repositories[key]) })
	results, err := run(ctx, runs)
	if err != nil {
		return err
	}
	r.Snapshots, r.Unlisted = map[string][]transfer.Snapshot{}, map[string]error{}
	for i, key := range keys {
		r.Snapshots[key], err = results[i].snapshots(repositories[key])
		if err != nil && !errors.Is(err, restic.ErrNoRepository) {
			r.Unlisted[key] = err
		}
	}
	return nil
}

// OwnRepositories returns the services' own repositories that have snapshots, and the directories among them that could
// not be read. A URL may have a login.
func (r *SavedCluster) OwnRepositories() (all []string) {
	for key, b := range r.repositories(r.Setting) {
		mayHaveData := len(r.Snapshots[key]) > 0 || b.IsInDirectory() && r.Unlisted[key] != nil
		if !b.IsInherited && mayHaveData {
			all = append(all, b.Repository)
		}
	}
	slices.Sort(all)
	return all
}

// Describe says for people which saved cluster this is.
func (r *SavedCluster) Describe() string {
	nodes := lists.Map(r.Cluster.Nodes, func(n savedcluster.Node) string { return fmt.Sprintf("%s (%s)", n.Name, n.Address) })
	return fmt.Sprintf("the cluster of %s, from the snapshot %s", strings.Join(nodes, ", "), describeSaved(r.Snapshot))
}

// Alternatives names the other saved clusters that --snapshot takes, or returns "". Of many, it names the latest few of each
// cluster, and the last of each day before those.
func (r *SavedCluster) Alternatives() string {
	const latest, most = 5, 20
	var texts []string
	counts, days := map[string]int{}, map[string]bool{}
	for _, s := range slices.Backward(r.others) {
		cluster := s.Tag(transfer.ClusterTag)
		day := cluster + s.Time.UTC().Format(" 2006-01-02")
		if counts[cluster] >= most || (counts[cluster] >= latest && days[day]) {
			continue
		}
		counts[cluster]++
		days[day] = true
		text := describeSaved(s)
		if cluster != r.Snapshot.Tag(transfer.ClusterTag) {
			text += " of the cluster " + cluster
		}
		texts = append(texts, text)
	}
	if len(texts) == 0 {
		return ""
	}
	return "--snapshot also takes " + strings.Join(texts, ", ")
}

func describeSaved(s transfer.Snapshot) string {
	return fmt.Sprintf("%.8s (%s)", s.ID, s.Time.UTC().Format("2006-01-02 15:04:05 UTC"))
}

// PublicDestination returns the destination without the login that its URL may have.
func PublicDestination(d Destination) string {
	return project.ClusterBackup{Backup: project.Backup{Repository: d.Repository}}.Public().Repository
}
