package workload

import (
	"os"
	"path"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/events"

	"github.com/corebox-os/corebox/pkg/internal/cluster/project"
)

// The engine forgets why a container has exited as soon as it restarts it. So noded keeps that from the events, until the next boot.

const outOfMemory = "out of memory"

// exitFile has the cause of a container's last exit.
func (n Node) exitFile(id string) string { return n.Root.Path(project.RunDir + "/exits/" + id) }

// lastExit returns "" if noded has seen none.
func (n Node) lastExit(id string) string {
	cause, _ := os.ReadFile(n.exitFile(id))
	return string(cause)
}

// noteExit takes when the kernel last killed a process of each container, and keeps that up to date.
func (n Node) noteExit(event events.Message, kills map[string]int64) error {
	const aftermath = 10 // the seconds within which an exit is due to a kill
	id := event.Actor.ID
	switch event.Action {
	case events.ActionOOM:
		kills[id] = event.Time
	case events.ActionDestroy:
		return os.RemoveAll(n.exitFile(id))
	case events.ActionDie:
		cause := "exit code " + event.Actor.Attributes["exitCode"]
		if event.Time-kills[id] <= aftermath {
			cause = outOfMemory
		}
		delete(kills, id)
		if err := os.MkdirAll(path.Dir(n.exitFile(id)), 0o755); err != nil {
			return err
		}
		return os.WriteFile(n.exitFile(id), []byte(cause), 0o600)
	}
	return nil
}

// describeLoop leaves the exit code out, because a problem's text must stay the same.
func (n Node) describeLoop(c container.InspectResponse) string {
	if c.State.OOMKilled || n.lastExit(c.ID) == outOfMemory {
		return "keeps restarting, because it runs out of memory"
	}
	return "keeps restarting"
}
