package locate

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/app/backup/internal/diskspace"
	"github.com/corebox-os/corebox/pkg/app/backup/treecopy"
)

func IsOtherThanDir(name string) bool {
	info, err := os.Stat(name)
	return err == nil && !info.IsDir()
}

// CheckSpaceBeside fails if a restore would have no space for a second copy of some data. It measures that only on a disk that is half full.
func CheckSpaceBeside(l Location) error {
	dir := l.Place.Path
	if !treecopy.IsMountPoint(dir) {
		dir = RoomFor(dir)
	}
	var system unix.Statfs_t
	if err := unix.Statfs(dir, &system); err != nil || system.Bavail > system.Blocks*11/20 {
		return err
	}
	if err := diskspace.Require(map[string]int64{dir: treecopy.Usage(l.Place.Path)}); err != nil {
		return fmt.Errorf("a restore keeps what it replaces, so %s could be restored only on another node: %w", l.Name, err)
	}
	return nil
}

// StagedName is a file name for a mount's target. restic takes it literally as a pattern.
func StagedName(target string) string {
	var name strings.Builder
	for _, b := range []byte(strings.TrimPrefix(target, "/")) {
		isPlain := b >= 'a' && b <= 'z' || b >= 'A' && b <= 'Z' || b >= '0' && b <= '9' || b == '.' || b == '_'
		switch {
		case b == '/':
			name.WriteByte('-')
		case isPlain:
			name.WriteByte(b)
		default:
			_, _ = fmt.Fprintf(&name, "%%%02X", b) // a Builder does not fail
		}
	}
	return name.String()
}

// RoomFor returns the directory in which data is staged for a path, and in which what it replaces is kept.
func RoomFor(name string) string {
	if treecopy.IsMountPoint(name) {
		return filepath.Join(name, treecopy.LostAndFound)
	}
	return filepath.Dir(name)
}
