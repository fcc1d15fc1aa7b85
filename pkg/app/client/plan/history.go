package plan

import (
	"path"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/base/series"
)

// This file describes a revision that is stored already.

// A ServiceChange is what a revision has done to a service. Like a ServicePlan, it has no value that may be hidden.
type ServiceChange struct {
	Service string `json:"service"`
	// Image is empty for a service that was removed. FormerImage is set only if the service has had another image.
	Image       string `json:"image,omitempty"`
	FormerImage string `json:"formerImage,omitempty"`
	// Changes are as in a ServicePlan. There are none if the revision before is not known.
	Changes []string `json:"changes,omitempty"`
}

// ChangesBetween leaves out the services that stay as they are, and a migration that only runs again.
func ChangesBetween(before, after State) (all []ServiceChange) {
	for _, p := range Compare(before, after) {
		change := ServiceChange{Service: p.Name, Image: p.Image, Changes: without(p.Changes, []string{"runs"})}
		if old, existed := before.Find(p.Name); existed && DescribeImage(old.Service) != p.Image {
			change.FormerImage = DescribeImage(old.Service)
		}
		if len(change.Changes) > 0 || change.FormerImage != "" {
			all = append(all, change)
		}
	}
	return all
}

// ImagesOf is ChangesBetween for a state whose predecessor is not known.
func ImagesOf(s State) []ServiceChange {
	return lists.Map(s.Services, func(s Service) ServiceChange { return ServiceChange{Service: s.Name, Image: DescribeImage(s.Service)} })
}

// Text is a short form for people, such as "web: shop:1.2 -> shop:1.3, environment.MODE".
func (c ServiceChange) Text() string {
	const shown = 3
	var phrases []string
	others := c.Changes
	switch {
	case c.Image == "":
	case c.FormerImage != "":
		phrases, others = []string{describeMove(c.FormerImage, c.Image)}, without(others, []string{"image"})
	case len(others) == 0 || slices.Contains(others, "added"):
		phrases = []string{path.Base(c.Image)}
	}
	return c.Service + ": " + series.Brief(append(phrases, others...), len(phrases)+shown, ", ")
}

// describeMove takes two results of DescribeImage, and shows the parts that differ.
func describeMove(from, to string) string {
	fromName, _, _ := strings.Cut(from, "@")
	toName, toDigest, _ := strings.Cut(to, "@")
	switch {
	case fromName == toName:
		return path.Base(from) + " -> " + toDigest
	case path.Dir(fromName) == path.Dir(toName):
		return path.Base(fromName) + " -> " + path.Base(toName)
	}
	return fromName + " -> " + toName
}
