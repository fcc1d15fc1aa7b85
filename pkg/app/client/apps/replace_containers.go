package apps

import (
	"github.com/corebox-os/corebox/pkg/box/rehearsal"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// IsByHand reports whether a container with some labels is neither an application's nor one that works for the node, as restic's does.
func IsByHand(labels map[string]string) bool {
	return labels[project.GroupLabel] == "" && labels[rehearsal.ExemptLabel] == ""
}
