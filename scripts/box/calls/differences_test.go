package calls

import (
	"regexp"
	"slices"
	"strings"
)

// This file lists where boxd differs from dockerd 26 on purpose. The generator avoids a few more cases, and says why.

// repairs returns the calls, to boxd and to dockerd, that make their states equal after such a difference.
func (o *outcome) repairs() (ours, theirs []string) {
	switch {
	case strings.Contains(o.call, "/networks/prune"):
		return o.networksOfStoppedContainers(), nil
	case strings.Contains(o.call, "/images/prune"):
		return o.tagsOfImagesInUse(), nil
	case strings.Contains(o.call, "/volumes/prune"):
		return nil, o.unlabeledVolumes()
	case strings.Contains(o.call, "/containers/create") && !o.got.ok() && !o.want.ok():
		return nil, o.volumesOfFailedCreate()
	case strings.HasPrefix(o.call, "RESTART"):
		return o.createdWithAutoRemove(), nil
	}
	return nil, nil
}

// dockerd 26 does not label the anonymous volumes of Binds and Mounts as such, and so its prune spares
// them. Later versions label them, as boxd does.
func (o *outcome) noteUnlabeled() {
	_, host, isCreate := strings.Cut(o.call, `"Binds":`)
	if !isCreate {
		return
	}
	binds, mounts, _ := strings.Cut(host, `"Mounts":`)
	for _, target := range []string{"a", "b", "data"} {
		inBinds := regexp.MustCompile(`"/` + target + `/?"`).MatchString(binds)
		inMounts := regexp.MustCompile(`"volume","Target":"/` + target + `/?"(}|,"VolumeOptions")`).MatchString(mounts)
		if inBinds || inMounts {
			o.unlabeled["<"+ownLabel.FindStringSubmatch(o.call)[1]+"@"+target+">"] = true
		}
	}
}

func (o *outcome) withoutLabels(s state) state {
	for _, volume := range s.all("volume") {
		if o.unlabeled[volume] {
			facts := strings.ReplaceAll(s["volume "+volume], "label=com.docker.volume.anonymous:", "")
			s.add("volume", volume, strings.Fields(facts)...)
		}
	}
	return s
}

func (o *outcome) unlabeledVolumes() (calls []string) {
	for _, volume := range o.theirs.all("volume") {
		if o.unlabeled[volume] && !o.ours.has("volume", volume) {
			calls = append(calls, "DELETE /volumes/"+volume)
		}
	}
	return calls
}

// onlyOurs returns the objects of a kind that dockerd lacks.
func (o *outcome) onlyOurs(kind string) []string {
	return slices.DeleteFunc(o.ours.all(kind), func(what string) bool { return o.theirs.has(kind, what) })
}

// dockerd prunes the network of a stopped container, which then cannot start.
func (o *outcome) networksOfStoppedContainers() (calls []string) {
	for _, network := range o.onlyOurs("network") {
		if len(o.ours.users("network", o.ours.fact("network", network, "name"))) > 0 {
			calls = append(calls, "DELETE /networks/"+network)
		}
	}
	return calls
}

// Of an image in use, dockerd's prune keeps the last tag. boxd keeps those that its containers were created with.
func (o *outcome) tagsOfImagesInUse() (calls []string) {
	for _, image := range o.ours.all("image") {
		ours, theirs := o.ours.facts("image", image, "tag"), o.theirs.facts("image", image, "tag")
		inUse := len(o.ours.users("image", image)) > 0
		if !inUse || len(ours) == 0 || len(theirs) != 1 || slices.Equal(ours, theirs) {
			continue
		}
		repository, tag, _ := strings.Cut(theirs[0], ":")
		calls = append(calls, "POST /images/"+image+"/tag?repo="+repository+"&tag="+tag)
		for _, tag := range ours {
			if tag != theirs[0] {
				calls = append(calls, "DELETE /images/"+tag)
			}
		}
	}
	return calls
}

// dockerd leaves the volumes that it made for a container before it refused the request.
func (o *outcome) volumesOfFailedCreate() (calls []string) {
	for _, volume := range o.theirs.all("volume") {
		if !o.ours.has("volume", volume) && !o.before.has("volume", volume) {
			calls = append(calls, "DELETE /volumes/"+volume)
		}
	}
	return calls
}

// When dockerd 26 starts, it removes a container with --rm that has not run yet, and leaves its volumes. Later versions keep it, as boxd does.
func (o *outcome) createdWithAutoRemove() (calls []string) {
	for _, c := range o.onlyOurs("container") {
		if o.ours.fact("container", c, "state") == "created" && o.ours.fact("container", c, "rm") == "true" {
			calls = append(calls, "DELETE /containers/"+c)
		}
	}
	return calls
}
