package restore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/corebox-os/corebox/pkg/app/backup/operation"
	"github.com/corebox-os/corebox/pkg/app/backup/transfer"
	"github.com/corebox-os/corebox/pkg/app/backup/treecopy"
	"github.com/corebox-os/corebox/pkg/base/size"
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

// A dumpCounter leaves out zeros, with which tar and SQLite pad a little data to the size of an empty dump.
type dumpCounter struct{ bytes int64 }

func (c *dumpCounter) Write(p []byte) (int, error) {
	c.bytes += int64(len(p) - bytes.Count(p, []byte{0}))
	if c.bytes >= plenty {
		return 0, errors.New("that is enough")
	}
	return len(p), nil
}

// dumpSize returns plenty if the command fails, because it may need what a second instance lacks.
func (i *instance) dumpSize(ctx context.Context) int64 {
	ctx, cancel := context.WithTimeout(ctx, operation.StartPatience)
	defer cancel()
	var counter dumpCounter
	if i.op.Quiet().Exec(ctx, i.container.ID, operation.Execution{Name: "dump", Words: i.repo.Settings.Dump, Stdout: &counter}) != nil {
		return plenty
	}
	return counter.bytes
}

// dumpAgain is for a real restore, and leaves the instance stopped. The rollout judges a service that does not start here.
func (i *instance) dumpAgain(ctx context.Context) (int64, error) {
	if i.repo.Settings.OnlyVerifies {
		return plenty, nil
	}
	count := int64(plenty)
	if i.restart(ctx) == nil {
		count = i.dumpSize(ctx)
	}
	return count, i.stop(ctx)
}

// savedSize measures the snapshot's dump, which loadDump has put into dir.
func savedSize(dir string) (int64, error) {
	file, err := os.Open(filepath.Join(dir, transfer.DumpPath))
	if err != nil {
		return 0, err
	}
	defer func() { _ = file.Close() }() // it was only read
	var counter dumpCounter
	_, err = io.Copy(&counter, file)
	if counter.bytes >= plenty {
		return file.Seek(0, io.SeekEnd)
	}
	return counter.bytes, err
}

// checkLoaded takes the size of the instance's own dump. It compares that size with the snapshot's dump, and with
// the dump of an empty instance, which it starts below dir in the place of this instance.
func (i *instance) checkLoaded(ctx context.Context, loaded int64, dir string) error {
	saved, err := savedSize(dir)
	if err != nil {
		return err
	}
	hasShrunk := saved-loaded >= max(jitter, saved/20)
	if loaded >= plenty || !hasShrunk && saved > little {
		return nil
	}
	i.remove(ctx)
	dir, err = os.MkdirTemp(dir, "empty")
	if err != nil {
		return err
	}
	u := i.setup
	u.arrivals = slices.Clone(u.arrivals)
	for at := range u.arrivals {
		u.arrivals[at].Staged = filepath.Join(dir, strconv.Itoa(at))
	}
	fresh, err := i.restorer.startInstance(ctx, u)
	defer fresh.remove(ctx)
	if err != nil {
		return err
	}
	if err := fresh.awaitEntrypoint(ctx); err != nil {
		return err
	}
	empty := fresh.dumpSize(ctx)
	if !hasShrunk && max(saved-empty, empty-saved) < max(jitter, saved/200) {
		return i.restorer.unlessAccepted(fresh.explainEmptiness())
	}
	if !hasShrunk {
		return nil
	}
	if empty >= plenty { // there is nothing to dump yet
		empty = 0
	}
	if max(loaded-empty, empty-loaded) >= jitter {
		text := fmt.Sprintf("the snapshot's dump has %s, and after its load %s dumps only %s", size.Human(uint64(saved)), i.repo.Service.Name, size.Human(uint64(loaded)))
		if loaded < saved/2 {
			return i.restorer.unlessAccepted(gap(text))
		}
		i.op.Notef("warning: %s", text)
		return nil
	}
	const format = "after the restore command and a restart, the service dumps no more than an empty one (%s of %s); " +
		"that command must load the data through the running server, and not replace its files; if it cannot, back up the files, without a dump"
	return fmt.Errorf(format, size.Human(uint64(loaded)), size.Human(uint64(saved)))
}

// explainEmptiness compares the files of an empty instance with the files of the service, which may be new itself.
func (i *instance) explainEmptiness() gap {
	var live, empty int64
	for _, a := range i.setup.arrivals {
		live += treecopy.Usage(a.Place.Path)
		empty += treecopy.Usage(i.sourceOf(a.Target))
	}
	if live > 2*empty+little {
		return ErrWrongDump
	}
	return ErrEmptyDump
}
