package workload

import (
	"context"
	"os"
	"slices"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/events"
	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/app/census"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// The engine forgets why a container has exited as soon as it restarts it. So noded keeps that from the events, until the next boot.

const (
	outOfMemory = "out of memory"
	cleanExit   = "exit code 0"
)

// exitFile has the cause of a container's last exit.
func (n Node) exitFile(id string) string { return n.Root.Path(project.RunDir + "/exits/" + id) }

// lastExit returns "" if noded has seen none.
func (n Node) lastExit(id string) string {
	cause, _ := os.ReadFile(n.exitFile(id))
	return string(cause)
}

// killFile has the time at which the kernel last killed a process of a container for memory.
func (n Node) killFile(id string) string { return n.exitFile(id) + ".oom" }

// lastKill is zero if noded has seen none.
func (n Node) lastKill(id string) time.Time {
	text, _ := os.ReadFile(n.killFile(id))
	return parseTime(string(text))
}

// parseTime returns zero for what has not happened.
func parseTime(text string) time.Time {
	at, _ := time.Parse(time.RFC3339Nano, text)
	return at
}

// noteExit takes when the kernel last killed a process in each container's present run, and keeps that up to date.
func (n Node) noteExit(ctx context.Context, boxd *client.Client, event events.Message, kills map[string]time.Time) error {
	id, at := event.Actor.ID, time.Unix(0, event.TimeNano)
	switch event.Action {
	case events.ActionOOM:
		kills[id] = at
		return census.WriteMark(n.killFile(id), at.Format(time.RFC3339Nano))
	case events.ActionDestroy:
		if err := os.RemoveAll(n.exitFile(id)); err != nil {
			return err
		}
		return os.RemoveAll(n.killFile(id))
	case events.ActionDie:
		killed, wasKilled := kills[id]
		delete(kills, id)
		if wasKilled { // the event comes only after the engine has cleaned up
			if found, err := boxd.ContainerInspect(ctx, id, client.ContainerInspectOptions{}); err == nil {
				at = slices.MinFunc([]time.Time{at, parseTime(found.Container.State.FinishedAt)}, time.Time.Compare)
			}
		}
		return census.WriteMark(n.exitFile(id), causeOfExit(event.Actor.Attributes["exitCode"], at.Sub(killed)))
	}
	return nil
}

// causeOfExit goes by the time, because the kernel does not say which process it has killed.
func causeOfExit(code string, sinceKill time.Duration) string {
	aftermath := 10 * time.Second // for a program that shuts down because it has lost a child
	if code == "137" {
		aftermath = 250 * time.Millisecond // SIGKILL acts at once, so a later SIGKILL is somebody else's
	}
	if sinceKill <= aftermath {
		return outOfMemory
	}
	return "exit code " + code
}

// describeLoop leaves the exit code out, because a problem's text must stay the same.
func (n Node) describeLoop(c container.InspectResponse) string {
	cause := n.lastExit(c.ID)
	isPresumed := cause == "" && c.State.OOMKilled // which is about any process, at any time of the run
	if cause == outOfMemory || isPresumed {
		return project.KeepsRestarting + ", because it runs out of memory"
	}
	return project.KeepsRestarting
}
