package plan

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/corebox-os/corebox/pkg/app/backup/savedcluster"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func TestARecoveryPromisesOnlyAnApplicationWhoseImagesItCanGet(t *testing.T) {
	image := project.Image{Name: "db:1", Pinned: "docker.io/library/db:1@sha256:0a"}
	forARM := savedcluster.Image{Architecture: "arm64", Blobs: []project.Blob{{Digest: "1", Size: 3 << 20}}}
	own := forARM
	own.Architecture = "amd64"
	const doubtful = "comes back only if it can pull db:1"
	for title, c := range map[string]struct {
		image      PulledImage
		fate, note string
	}{
		"saved":                   {PulledImage{Copy: own}, "comes back", "the backups have 3"},
		"in the registry":         {PulledImage{}, "comes back", ""},
		"nowhere":                 {PulledImage{Lookup: project.Lookup{Failure: "404", IsGone: true}}, "stays away", "nor its registry has the image " + image.Pinned},
		"the registry is down":    {PulledImage{Lookup: project.Lookup{Failure: "timeout"}}, doubtful, "cannot tell whether its registry has it: timeout"},
		"of another architecture": {PulledImage{Copy: forARM}, doubtful, "only for arm64"},
	} {
		c.image.Image = image
		document := project.Manifest{Compose: project.Format}.Encode()
		lost := LostCluster{Groups: []SavedGroup{{Name: "shop", Document: document, Images: []PulledImage{c.image}}}}
		p, err := PlanRecovery(lost, Successor{Name: "new", Architecture: "amd64"})
		require.NoError(t, err)
		require.Equal(t, c.fate, p.describeFate(p.Groups[0]), title)
		require.Contains(t, strings.Join(p.Notes(), "\n"), c.note, title)
	}
}

func TestACopyFitsUnlessItsArchitectureIsKnownToBeWrong(t *testing.T) {
	forARM, pinned := savedcluster.Image{Architecture: "arm64", Blobs: []project.Blob{{Digest: "1"}}}, project.Image{Name: "db:1", Platform: "linux/arm64"}
	check := func(image PulledImage, architecture string) *GroupRecovery {
		r := &GroupRecovery{SavedGroup: SavedGroup{Images: []PulledImage{image}}}
		r.checkImages(Successor{Architecture: architecture})
		return r
	}
	require.Empty(t, check(PulledImage{Copy: forARM}, "").doubtful)
	require.Empty(t, check(PulledImage{Image: pinned, Copy: forARM}, "amd64").doubtful)
	require.NotEmpty(t, check(PulledImage{Image: pinned, Lookup: project.Lookup{Failure: "timeout"}}, "amd64").doubtful, "it has no copy")
}

func TestAClientComesBackOnlyIfItsServerDoes(t *testing.T) {
	server := &GroupRecovery{SavedGroup: SavedGroup{Name: "db"}, Disks: []string{"/var/mnt/db"}, Awaits: []string{"shop"}}
	client := &GroupRecovery{SavedGroup: SavedGroup{Name: "shop"}, Awaits: []string{"db"}}
	c := Recovery{Groups: []*GroupRecovery{server, client}}
	require.Equal(t, "comes back only if a disk is mounted at /var/mnt/db", c.describeFate(server))
	require.Equal(t, "comes back only if db does", c.describeFate(client))
	server.IsBack = true
	require.Equal(t, "comes back", c.describeFate(client))
}
