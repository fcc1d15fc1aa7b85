package boot

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/corebox-os/corebox/pkg/disk/block"
	"github.com/corebox-os/corebox/pkg/disk/live"
)

// isoWait is how long the ISO may take to appear after the last driver. A BMC's virtual drive is slow.
const isoWait = 3 * time.Minute

// An iso is a live ISO on an open device.
type iso struct {
	*os.File
	files map[string]*io.SectionReader
}

// copyFromISO copies the release and the embedded config. After that the medium may be removed.
func (l *liveBoot) copyFromISO(id string) error {
	if err := l.loadList(live.RootModules); err != nil {
		return err
	}
	medium, err := l.awaitISO(id)
	if err != nil {
		return err
	}
	defer func() { _ = medium.Close() }()
	l.say(problem, "copying corebox %s from %s into memory", l.manifest.Version, medium.Name())
	for _, f := range l.files() {
		if err := medium.copy(f.name(), f, f.size); err != nil {
			return err
		}
	}
	if err := l.verify(); err != nil {
		return fmt.Errorf("the ISO in %s is damaged: %w", medium.Name(), err)
	}
	config := medium.files[live.Config]
	if config == nil {
		return nil
	}
	f, err := os.OpenFile(filepath.Join(live.Dir, live.Config), os.O_WRONLY|os.O_CREATE, 0o400)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	return medium.copy(live.Config, f, config.Size())
}

func (m iso) copy(name string, to io.Writer, size int64) error {
	from := m.files[name]
	if from == nil || from.Size() != size {
		return fmt.Errorf("the ISO in %s is damaged: it has no %s of %d bytes", m.Name(), name, size)
	}
	// The wrapper keeps io.CopyBuffer from leaving the buffer unused.
	n, err := io.CopyBuffer(struct{ io.Writer }{to}, from, make([]byte, 1<<20))
	if err == nil && n < size {
		err = errors.New("the medium holds only a part of the ISO")
	}
	if err != nil {
		return fmt.Errorf("cannot copy %s from %s: %w", name, m.Name(), err)
	}
	return nil
}

// awaitISO loads drivers until a drive has the ISO, then waits for one.
func (l *liveBoot) awaitISO(id string) (iso, error) {
	start := time.Now()
	for told := false; ; {
		medium, found := findISO(id)
		switch waited := time.Since(start); {
		case found:
			return medium, nil
		case len(l.drivers) > 0:
			l.loadModule(l.drivers[0])
			l.drivers = l.drivers[1:]
			start = time.Now()
			continue
		case waited > isoWait:
			return iso{}, errors.New("cannot find the ISO on any drive; write it to a USB stick byte for byte, as dd does")
		case waited > 10*time.Second && !told:
			l.say(problem, "waiting for a drive with the ISO")
			told = true
		}
		time.Sleep(200 * time.Millisecond)
	}
}

// findISO looks for the very ISO that was booted. Another one may hold another node's config.
func findISO(id string) (iso, bool) {
	devices, _ := block.Host().Devices() // the caller tries again
	for _, d := range devices {
		if d.Kind != "disk" && d.Kind != "rom" {
			continue
		}
		f, err := os.Open(d.Path)
		if err != nil {
			continue
		}
		files, _ := live.ReadISO(f) // most drives hold something else
		if idFile := files[live.MediumID]; idFile != nil {
			text, err := io.ReadAll(io.LimitReader(idFile, live.ISOSector))
			if err == nil && string(text) == id {
				return iso{f, files}, true
			}
		}
		_ = f.Close()
	}
	return iso{}, false
}
