package liveimage

import (
	"debug/pe"
	"fmt"
	"io"

	"github.com/corebox-os/corebox/pkg/disk/live"
	"github.com/corebox-os/corebox/pkg/disk/verity"
)

// checkSizes finds a file whose download broke off, by the sizes that the files' headers give.
// It hashes nothing: init does that.
func checkSizes(parts map[string]*io.SectionReader) error {
	super, err := verity.ReadSuperblock(parts[live.Tree])
	if err != nil {
		return fmt.Errorf("cannot read %s: %w", live.Tree, err)
	}
	least := map[string]int64{live.Root: super.Size, live.Tree: verity.TreeSize(super.Size)}
	for _, name := range []string{EFI, live.UKI} {
		least[name], err = endOfSections(parts[name])
		if err != nil {
			return fmt.Errorf("cannot read %s: %w", name, err)
		}
	}
	for _, name := range Names() {
		if want, known := least[name]; known && parts[name].Size() < want {
			return fmt.Errorf("its file %s is truncated: it has %d of %d bytes", name, parts[name].Size(), want)
		}
	}
	return nil
}

func endOfSections(program io.ReaderAt) (int64, error) {
	f, err := pe.NewFile(program)
	if err != nil {
		return 0, err
	}
	var end int64
	for _, s := range f.Sections {
		end = max(end, int64(s.Offset)+int64(s.Size))
	}
	return end, nil
}
