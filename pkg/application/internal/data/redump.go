package data

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/corebox-os/corebox/pkg/size"
)

// A restore command can succeed and leave nothing, as when it writes a file that the server replaces at its exit.
// So the loaded instance is restarted and dumped again. No two dumps are equal, so only their sizes count.

const (
	// plenty is more than a new instance dumps. It also stands for a size that is not known.
	plenty = 64 << 20
	// little is more than the dump of a database without tables has.
	little = 64 << 10
	// jitter is how much the header of a dump may vary.
	jitter = 8
)

type dumpCounter struct{ bytes int64 }

func (c *dumpCounter) Write(p []byte) (int, error) {
	c.bytes += int64(len(p))
	if c.bytes >= plenty {
		return 0, errors.New("that is enough")
	}
	return len(p), nil
}

// dumpSize returns plenty if the command fails, because it may need what a second instance lacks.
func (i *instance) dumpSize(ctx context.Context) int64 {
	ctx, cancel := context.WithTimeout(ctx, startPatience)
	defer cancel()
	quiet := *i.operation
	quiet.notef = func(string, ...any) {}
	var counter dumpCounter
	if quiet.exec(ctx, i.container.ID, execution{name: "dump", words: i.Dump, stdout: &counter}) != nil {
		return plenty
	}
	return counter.bytes
}

// dumpAgain is for a real restore, and leaves the instance stopped. The rollout judges a service that does not start here.
func (i *instance) dumpAgain(ctx context.Context) (int64, error) {
	if i.OnlyVerifies {
		return plenty, nil
	}
	bytes := int64(plenty)
	if i.restart(ctx) == nil {
		bytes = i.dumpSize(ctx)
	}
	return bytes, i.stop(ctx)
}

// checkLoaded takes the sizes of the snapshot's dump and of the instance's own. It fails if the second has
// shrunk to that of an empty instance, which it starts below dir in the place of this one.
func (i *instance) checkLoaded(ctx context.Context, saved, loaded int64, dir string) error {
	hasShrunk := saved-loaded >= max(jitter, saved/20)
	if loaded >= plenty || !hasShrunk && saved > little {
		return nil
	}
	i.remove(ctx)
	dir, err := os.MkdirTemp(dir, "empty")
	if err != nil {
		return err
	}
	u := i.setup
	u.arrivals = slices.Clone(u.arrivals)
	for at := range u.arrivals {
		u.arrivals[at].staged = filepath.Join(dir, strconv.Itoa(at))
	}
	fresh, err := i.startInstance(ctx, u)
	defer fresh.remove(ctx)
	if err != nil {
		return err
	}
	if err := fresh.awaitEntrypoint(ctx); err != nil {
		return err
	}
	empty := fresh.dumpSize(ctx)
	if !hasShrunk { // a new database is empty too, so this is no failure
		i.looksEmpty = max(saved-empty, empty-saved) < max(jitter, saved/200)
		if i.looksEmpty {
			i.notef("warning: the dump of %s has no more than that of a new instance; if the service has data, correct its dump command", i.service.Name)
		}
		return nil
	}
	if empty >= plenty { // there is nothing to dump yet
		empty = 0
	}
	if max(loaded-empty, empty-loaded) >= jitter {
		i.notef("warning: the snapshot's dump has %s, and after its load %s dumps only %s", size.Human(uint64(saved)), i.service.Name, size.Human(uint64(loaded)))
		return nil
	}
	const format = "after the restore command and a restart, the service dumps no more than an empty one (%s of %s); " +
		"that command must load the data through the running server, and not replace its files; if it cannot, back up the files, without a dump"
	return fmt.Errorf(format, size.Human(uint64(loaded)), size.Human(uint64(saved)))
}
