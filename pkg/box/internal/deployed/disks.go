package deployed

import (
	"errors"
	"fmt"

	"github.com/corebox-os/corebox/pkg/box/hostpath"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// ErrNoDisk is about a container that would start on an empty directory.
var ErrNoDisk = errors.New("its disk is not mounted")

// CheckDisks fails for a container of a deployed service while a disk with that service's data is not mounted. A restart
// policy starts containers BEFORE the node has planned anything, and the engine would create the missing directory.
func CheckDisks(root string, labels map[string]string) error {
	l := project.Local{Root: root, Group: labels[project.GroupLabel]}
	if l.Group == "" {
		return nil
	}
	// A record that cannot be read prevents no start, and the node reports it.
	record, _ := readJSON[struct{ Disks map[string]string }](l.Path(placesPrefix + labels["com.docker.compose.service"]))
	if len(record.Disks) == 0 {
		return nil
	}
	points, err := hostpath.MountPoints()
	if err != nil {
		return err
	}
	for dir, point := range record.Disks {
		if hostpath.HasLostDisk(point, points.Of(dir)) {
			return fmt.Errorf("%s has data of the deployed application %s, and %w at %s", dir, l.Group, ErrNoDisk, point)
		}
	}
	return nil
}
