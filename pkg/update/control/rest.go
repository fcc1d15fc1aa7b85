package control

import (
	"context"
	"os"
	"time"

	"github.com/corebox-os/corebox/pkg/base/cadence"
	"github.com/corebox-os/corebox/pkg/base/jsonfile"
)

// RestSuffix makes the name of a file out of the socket's. That file has the last Status of a daemon
// that has exited because it had nothing to do. A request starts the daemon again.
const RestSuffix = ".resting"

// LongestRest is OnUnitInactiveSec= of updated.timer, with its AccuracySec=.
const LongestRest = 5*time.Minute + 10*time.Second

// Peek is Status, except that it lets a resting daemon rest. Its result may be five minutes old.
func (c Client) Peek(ctx context.Context) (Status, error) {
	if s, isResting := c.resting(); isResting {
		return s, nil
	}
	return c.Status(ctx)
}

// Follow is Watch, except that it lets the daemon rest. It calls each at least at every change, until
// ctx ends or the daemon stops. It notices the end of a rest within five seconds.
func (c Client) Follow(ctx context.Context, each func(Status)) error {
	for {
		s, isResting := c.resting()
		if isResting {
			each(s)
			if !cadence.Wait(ctx, 5*time.Second) {
				return ctx.Err()
			}
			continue
		}
		err := c.watch(ctx, "watch?passive=true", func(s Status) bool { each(s); return true })
		if _, isResting := c.resting(); !isResting {
			return err
		}
	}
}

// resting does not believe in a rest that the timer should have ended. The caller's request then starts the daemon, and its timer.
func (c Client) resting() (s Status, isResting bool) {
	file := c.Socket + RestSuffix
	info, err := os.Stat(file)
	if err != nil || time.Since(info.ModTime()).Abs() > 2*LongestRest {
		return s, false
	}
	err = jsonfile.Read(file, &s)
	return s, err == nil
}
