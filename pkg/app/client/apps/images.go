package apps

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/corebox-os/corebox/pkg/app/backup/savedcluster"
	"github.com/corebox-os/corebox/pkg/app/store/blobstore"
	"github.com/corebox-os/corebox/pkg/app/store/records"
	"github.com/corebox-os/corebox/pkg/base/size"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// This file shows which images of registries the cluster's backups have, or would have.

// A SavedImage is an image of an application, in the plan for a setting.
type SavedImage struct {
	Application string `json:"application"`
	Name        string `json:"name"`
	Bytes       int64  `json:"bytes"` // 0 if no node has said
	IsExcluded  bool   `json:"excluded"`
}

// Row is for a table with the columns IMAGE, APPLICATION, SIZE and BACKUP.
func (i SavedImage) Row() []string {
	row := []string{i.Name, i.Application, "unknown", "with the cluster"}
	if i.Bytes > 0 {
		row[2] = size.Human(uint64(i.Bytes))
	}
	if i.IsExcluded {
		row[3] = "none; it is excluded"
	}
	return row
}

// measureImages asks the nodes for the sizes of all images. It warns of an exclusion that matches none.
func (c *Client) measureImages(ctx context.Context, setting project.ClusterBackup, b *Backups) {
	const parallel = 8
	groups := c.groups()
	var requests errgroup.Group
	requests.SetLimit(parallel)
	var found []*savedcluster.Image
	unmatched := slices.Clone(setting.ExcludedImages)
	for _, name := range slices.Sorted(maps.Keys(groups.Groups)) {
		r := groups.InEffect(name)
		services := groups.ServicesAt(ctx, name, r)
		for _, image := range savedcluster.PulledImages(services...) {
			one, nodes := new(savedcluster.Image), groups.NodesWithImage(r, services, image)
			requests.Go(func() error {
				*one, _, _ = blobstore.Inspect(ctx, c.Access, nodes, name, image) // its size is then unknown
				return nil
			})
			found, unmatched = append(found, one), slices.DeleteFunc(unmatched, image.Matches)
			b.Images = append(b.Images, SavedImage{Application: name, Name: image.Name, IsExcluded: setting.ExcludesImage(image)})
		}
	}
	_ = requests.Wait() // none fails
	var included []savedcluster.Image
	for i, one := range found {
		b.Images[i].Bytes = savedcluster.SizeOf([]savedcluster.Image{*one})
		if !b.Images[i].IsExcluded {
			included = append(included, *one)
		}
	}
	b.ImageBytes = savedcluster.SizeOf(included)
	for _, pattern := range unmatched {
		c.Warn(fmt.Sprintf("--exclude-image %s matches no image that runs today", pattern))
	}
}

func (b Backups) imageLines() (lines []string) {
	if b.ImageBytes > 0 {
		lines = append(lines, fmt.Sprintf("images: %s, with each layer once; --exclude-image NAME leaves one out", size.Human(uint64(b.ImageBytes))))
	}
	if len(b.ExcludedImages) > 0 {
		lines = append(lines, "excluded images, which a recovery needs from their registries: "+strings.Join(b.ExcludedImages, ", "))
	}
	return lines
}

// SavedImages describes the images in a replica's last snapshot.
type SavedImages struct {
	Count   int      `json:"count"`
	Bytes   int64    `json:"bytes"`
	Lacking []string `json:"lacking,omitempty"`
	// Why says why it lacks those.
	Why string `json:"why,omitempty"`
}

func savedImagesOf(r savedcluster.Record) SavedImages {
	s := SavedImages{Count: r.Images.Count, Bytes: r.Images.Bytes, Lacking: r.Images.Lacking}
	switch {
	case len(s.Lacking) == 0:
	case r.AwaitsImages():
		s.Why = "the upload is under way"
	case r.Images.Failure != "":
		s.Why = r.Images.Failure
	default:
		s.Why = "no node that is up has them"
	}
	return s
}

func (s SavedImages) lines() (lines []string) {
	if s.Count > 0 {
		lines = append(lines, fmt.Sprintf("images from registries: %d saved (%s)", s.Count, size.Human(uint64(s.Bytes))))
	}
	if len(s.Lacking) > 0 {
		lines = append(lines, fmt.Sprintf("images that are not saved: %s; %s", strings.Join(s.Lacking, ", "), s.Why))
	}
	return lines
}

// AwaitImages comes after AwaitSave, and returns when the replicas have added the images, or have failed to.
func (c *Client) AwaitImages(ctx context.Context) error {
	s, err := c.awaitSavers(ctx, "uploading the images", func(s records.Saving, node string) bool { return s.Records[node].AwaitsImages() })
	if err != nil {
		return err
	}
	return c.reportImages(s)
}

func (c *Client) reportImages(s records.Saving) error {
	saves, _ := savesOf(s, c.groups().Cache) // AwaitSave has printed the notice
	var said []string
	for _, one := range saves {
		if failure := s.Records[one.Node].Images.Failure; failure != "" {
			return fmt.Errorf("the setting is stored, but %s cannot save the images %s: %s; --exclude-image leaves one out", one.Node, strings.Join(one.Images.Lacking, ", "), failure)
		}
		for _, line := range one.Images.lines() {
			if !slices.Contains(said, line) { // several replicas may save to a directory
				c.Say(line)
			}
			said = append(said, line)
		}
	}
	return nil
}
