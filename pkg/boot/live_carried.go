package boot

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/corebox-os/corebox/pkg/disk/live"
)

// takeCarried moves the files that came in the initramfs to /run: the release, the settings, and units.
func (l *liveBoot) takeCarried() error {
	err := filepath.WalkDir(live.CarriedDir+"/run", func(from string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		to := strings.TrimPrefix(from, live.CarriedDir)
		if entry.IsDir() {
			return os.MkdirAll(to, 0o755)
		}
		return moveCarried(from, to)
	})
	if err == nil {
		// It is in the LAST archive, with the timer that leads back to the old system.
		_, err = os.Stat(live.ESPDir + "/corebox-seed")
	}
	if err == nil {
		err = l.verify()
	}
	if err != nil {
		return fmt.Errorf("the initramfs is incomplete, perhaps for lack of memory: %w", err)
	}
	return nil
}

// moveCarried writes into a file that exists, because createFiles holds the release's open.
func moveCarried(from, to string) error {
	r, err := os.Open(from)
	if err != nil {
		return err
	}
	defer func() { _ = r.Close() }()
	info, err := r.Stat()
	if err != nil {
		return err
	}
	w, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, info.Mode())
	if err != nil {
		return err
	}
	_, err = io.Copy(w, r)
	return errors.Join(err, w.Close(), os.Remove(from))
}
