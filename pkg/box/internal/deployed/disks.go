package deployed

import (
	"errors"
	"fmt"
	"sync"

	"github.com/corebox-os/corebox/pkg/box/datarecord"
	"github.com/corebox-os/corebox/pkg/box/entrance"
	"github.com/corebox-os/corebox/pkg/box/hostpath"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// ErrNoDisk is about a container that would start without its data.
var ErrNoDisk = errors.New("its data is not there")

// CheckDisks fails for a container of a deployed service whose data is owed or going back, or whose disk is not mounted. A restart
// policy starts containers BEFORE the node has planned anything, and the engine would create the missing directory.
func CheckDisks(root string, labels map[string]string) error {
	l, service := projectdir.Local{Root: root, Group: labels[project.GroupLabel]}, labels["com.docker.compose.service"]
	if l.Group == "" {
		return nil
	}
	if entrance.IsHalted(l) {
		return fmt.Errorf("%w: the data of %s is going back after a failed upgrade", ErrNoDisk, l.Group)
	}
	gap, err := hostpath.FindGap(l, service, sync.OnceValues(hostpath.MountPoints))
	if err != nil || gap.Reason == datarecord.None {
		return err
	}
	return fmt.Errorf("%w: service %s of %s %s", ErrNoDisk, service, l.Group, gap.Text(l.Group, service))
}
