package workload

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"time"

	"github.com/moby/moby/client"

	"github.com/corebox-os/corebox/pkg/model/finding"
)

// systemd forgets how a run has ended as soon as it starts the next. Its journal has that, under these message IDs.
const (
	messageFailed  = "d9b373ed55a64feb8242e02dbe79a49c" // SD_MESSAGE_UNIT_FAILURE_RESULT
	messageRestart = "5eb03494b6584870a536b337290809b3" // SD_MESSAGE_UNIT_RESTART_SCHEDULED
)

// A journalEntry is a message of PID 1 about one run of a unit.
type journalEntry struct {
	Message      string `json:"MESSAGE_ID"`
	Unit         string `json:"UNIT"`
	Invocation   string `json:"INVOCATION_ID"`
	Result       string `json:"UNIT_RESULT"`
	Microseconds int64  `json:"__REALTIME_TIMESTAMP,string"`
}

// crashesIn returns the failures after which systemd has restarted a unit by itself, or waits to do so. So it leaves out
// a run that has ended without a fault, and one that was stopped or restarted through systemd.
func crashesIn(journal io.Reader, units []unit) (crashes []journalEntry, err error) {
	failures := map[string]journalEntry{} // by invocation
	for decoder := json.NewDecoder(journal); decoder.More(); {
		var e journalEntry
		if err := decoder.Decode(&e); err != nil {
			return nil, err
		}
		failure, hasFailed := failures[e.Invocation]
		switch {
		case e.Message == messageFailed:
			failures[e.Invocation] = e
		case e.Message == messageRestart && hasFailed:
			crashes = append(crashes, failure)
		}
	}
	for _, u := range units { // systemd logs a restart only after RestartSec=, which may be longer than the soak
		if failure, hasFailed := failures[u.invocation]; hasFailed && u.restarting() {
			crashes = append(crashes, failure)
		}
	}
	return crashes, nil
}

// crashedUnits returns a finding for each of the units that has crashed since a soak began.
func (n Node) crashedUnits(ctx context.Context, s Soak, units []unit) (all []finding.Finding, err error) {
	// The journal may lag behind the units' states. If this fails, the query still has all but the last moment.
	_ = exec.CommandContext(ctx, "journalctl", "--sync").Run()
	cmd := exec.CommandContext(ctx, "journalctl", "--quiet", "--output=json", "--since=@"+unixTime(s.Since), "_PID=1", "MESSAGE_ID="+messageFailed, "MESSAGE_ID="+messageRestart)
	for _, u := range units {
		cmd.Args = append(cmd.Args, "UNIT="+u.name)
	}
	journal, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("cannot read the journal: %w", err)
	}
	crashes, err := crashesIn(bytes.NewReader(journal), units)
	if err != nil {
		return nil, fmt.Errorf("cannot read the journal: %w", err)
	}
	for _, crash := range crashes {
		isReported := slices.ContainsFunc(all, func(f finding.Finding) bool { return f.Name == crash.Unit })
		isWatched := slices.ContainsFunc(units, func(u unit) bool { return u.name == crash.Unit })
		if isReported || !isWatched {
			continue
		}
		wasAsked, err := n.wasStoppedThroughEngine(ctx, crash)
		if err != nil {
			return nil, err
		}
		if !wasAsked {
			f := finding.Finding{Kind: finding.Workload, Who: "it", Cause: describeCrash(crash.Result), Remedy: finding.See(finding.Nodectl("logs", "--unit", crash.Unit))}
			f.Name, f.Application = crash.Unit, s.Group
			all = append(all, f)
		}
	}
	return all, nil
}

func unixTime(t time.Time) string { return fmt.Sprintf("%d.%06d", t.Unix(), t.Nanosecond()/1000) }

// wasStoppedThroughEngine reports whether the cause of a failure is `docker stop` or `docker restart` of the unit's container.
func (n Node) wasStoppedThroughEngine(ctx context.Context, failure journalEntry) (wasStopped bool, err error) {
	const cleanUp = 5 * time.Second // between the container's exit and the end of its unit
	failed, units := time.UnixMicro(failure.Microseconds), n.containerUnits()
	if len(units) == 0 {
		return false, nil
	}
	err = n.withEngine(func(boxd *client.Client) error {
		filters := client.Filters{}.Add("type", "container").Add("event", "stop")
		stream := boxd.Events(ctx, client.EventsListOptions{Filters: filters, Since: unixTime(failed.Add(-cleanUp)), Until: unixTime(failed)})
		for {
			select {
			case event := <-stream.Messages:
				wasStopped = wasStopped || ownerOf(event.Actor.Attributes["name"], units) == failure.Unit
			case err := <-stream.Err:
				if errors.Is(err, io.EOF) {
					return nil
				}
				return err
			}
		}
	})
	return wasStopped, err
}
