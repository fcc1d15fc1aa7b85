package project

import "strings"

// An image that has moved in from another host is marked in its pinned name. So the mark goes wherever the image goes, as
// in a rollback or a restore, and earlier releases need not know it. An image from a registry is pinned without its tag,
// and an image from the replicas has movedInSuffix.
const movedInSuffix = "-moved-in"

// HasMovedIn reports whether the image is the one that its service has run on another host. It is false for an image of a
// registry whose name has a digest, because that name can stand for no other image.
func (i Image) HasMovedIn() bool {
	if len(i.Blobs) > 0 {
		return strings.HasSuffix(i.Pinned, movedInSuffix)
	}
	name, _, hasDigest := strings.Cut(i.Pinned, "@sha256:")
	hasTag := strings.LastIndex(name, ":") > strings.LastIndex(name, "/")
	return hasDigest && !hasTag && !strings.Contains(i.Name, "@")
}

// MovedIn marks an image that comes from the replicas.
func (i Image) MovedIn() Image {
	i.Pinned += movedInSuffix
	return i
}
