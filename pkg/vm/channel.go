package vm

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/term"

	"github.com/corebox-os/corebox/pkg/base/arch"
	"github.com/corebox-os/corebox/pkg/base/size"
	"github.com/corebox-os/corebox/pkg/update/manifest"
	"github.com/corebox-os/corebox/pkg/update/release"
)

// publisherFile comes with the tools of a published release. Its path is relative to the binary.
const publisherFile = "../share/corebox/publisher.json"

// defaultImage returns the image that is installed, or else the current one of the publisher's stable channel.
func (s *Set) defaultImage(ctx context.Context) (string, error) {
	image, notInstalled := installedImage()
	if notInstalled == nil {
		return image, nil
	}
	self, err := os.Executable()
	if err != nil {
		return "", err
	}
	file := filepath.Join(filepath.Dir(self), publisherFile)
	text, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return "", notInstalled
	}
	var publisher struct {
		URL  string
		Root json.RawMessage
	}
	if err == nil {
		err = json.Unmarshal(text, &publisher)
	}
	if err != nil {
		return "", fmt.Errorf("cannot read %s: %w", file, err)
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", fmt.Errorf("cannot store an image: %w", err)
	}
	bar := progressBar{out: s.Progress, shown: -1}
	image, err = release.DownloadFile(ctx, publisher.URL, filepath.Join(cache, "corebox/images"), release.FileOptions{
		Root: publisher.Root, Platform: manifest.Platform(arch.Host() + "/default"), Suffix: ".qcow2", Progress: bar.show,
	})
	if err != nil {
		return "", fmt.Errorf("cannot get the current image; name one with --image: %w", err)
	}
	return image, nil
}

// A progressBar redraws one line on a terminal, and prints a line for each quarter elsewhere.
type progressBar struct {
	out   io.Writer // may be nil
	shown int64     // percent
}

func (b *progressBar) show(name string, done, total int64) {
	f, isFile := b.out.(*os.File)
	redraws := isFile && term.IsTerminal(int(f.Fd()))
	percent := 100 * done / max(total, 1)
	if !redraws {
		percent -= percent % 25
	}
	if b.out == nil || percent == b.shown {
		return
	}
	b.shown = percent
	line := fmt.Sprintf("downloading %s [%-25s] %d%% of %sB", name, strings.Repeat("#", int(percent/4)), percent, size.HumanSI(uint64(total)))
	if redraws {
		line = "\r" + line
	}
	if !redraws || percent == 100 {
		line += "\n"
	}
	_, _ = io.WriteString(b.out, line) // progress is no reason to fail
}
