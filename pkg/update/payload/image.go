package payload

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/corebox-os/corebox/pkg/disk/uki"
	"github.com/corebox-os/corebox/pkg/disk/verity"
)

// The files of a slot directory.
const (
	versionFile  = "version"
	rootHashFile = "roothash"
	rootFile     = "root.erofs"
	verityFile   = "root.verity"
	ukiFile      = "corebox.efi"
	loaderFile   = "loader.efi"
)

// Size limits. Together they keep every offset in an image below 4 GiB.
const (
	maxRoot   = 2 << 30
	maxUKI    = 512 << 20
	maxLoader = 16 << 20
)

// Describe hashes a slot directory, as the image builder writes it, and checks that the
// root, the hash tree, the root hash, the version and the UKI belong together.
func Describe(slotDir string) (Image, error) {
	img, err := describe(slotDir)
	if err != nil {
		return Image{}, fmt.Errorf("cannot use the slot in %s: %w", slotDir, err)
	}
	return img, nil
}

func describe(dir string) (img Image, err error) {
	img.Version, err = readLine(filepath.Join(dir, versionFile))
	if err != nil {
		return img, err
	}
	img.RootHash, err = readLine(filepath.Join(dir, rootHashFile))
	if err != nil {
		return img, err
	}
	var files [4]*os.File
	blobs := [...]*Blob{&img.Root, &img.Verity, &img.UKI, &img.Loader}
	for i, name := range [...]string{rootFile, verityFile, ukiFile, loaderFile} {
		files[i], err = os.Open(filepath.Join(dir, name))
		if name == loaderFile && errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return img, err
		}
		defer closeReader(files[i])
		*blobs[i], err = hashBlob(io.LimitReader(files[i], maxRoot+1))
		if err != nil {
			return img, err
		}
	}
	if err := img.validate(); err != nil {
		return img, err
	}
	if err := img.checkRoot(files[0], files[1]); err != nil {
		return img, fmt.Errorf("%s: %w", rootFile, err)
	}
	if err := img.checkUKI(files[2]); err != nil {
		return img, fmt.Errorf("%s: %w", ukiFile, err)
	}
	return img, nil
}

// validate checks what can be checked without the files.
func (img Image) validate() error {
	loaderFits := img.Loader.Size > 0 && img.Loader.Size <= maxLoader
	switch {
	case img.Root.Size <= 0 || img.Root.Size > maxRoot || img.Root.Size%verity.Block != 0:
		return fmt.Errorf("the root has %d bytes, not a multiple of %d up to %d", img.Root.Size, verity.Block, maxRoot)
	case img.Verity.Size != verity.TreeSize(img.Root.Size):
		return fmt.Errorf("the hash tree has %d bytes, not %d", img.Verity.Size, verity.TreeSize(img.Root.Size))
	case img.UKI.Size <= 0 || img.UKI.Size > maxUKI:
		return fmt.Errorf("the UKI has %d bytes, not 1 to %d", img.UKI.Size, maxUKI)
	case img.Loader != Blob{} && !loaderFits:
		return fmt.Errorf("the bootloader has %d bytes, not 1 to %d", img.Loader.Size, maxLoader)
	}
	return nil
}

// checkRoot rebuilds the hash tree as a node will, so that what passes here applies there.
func (img Image) checkRoot(root, tree io.ReaderAt) error {
	super, err := verity.ReadSuperblock(tree)
	if err != nil {
		return err
	}
	if super.Size != img.Root.Size {
		return fmt.Errorf("it has %d bytes, but %s covers %d", img.Root.Size, verityFile, super.Size)
	}
	rebuilt := make(buffer, img.Verity.Size)
	hash, err := verity.Format(root, super, rebuilt)
	if err != nil {
		return err
	}
	if hash.String() != img.RootHash {
		return fmt.Errorf("its root hash is %s, but %s says %q", hash, rootHashFile, img.RootHash)
	}
	if hexSum(rebuilt) != img.Verity.SHA256 {
		return fmt.Errorf("%s is not its hash tree", verityFile)
	}
	return nil
}

func (img Image) checkUKI(r io.ReaderAt) error {
	cmdline, err := uki.Read(r, ".cmdline")
	if err != nil {
		return err
	}
	if !slices.Contains(strings.Fields(string(cmdline)), "roothash="+img.RootHash) {
		return fmt.Errorf("its kernel command line lacks roothash=%s", img.RootHash)
	}
	release, err := uki.Read(r, ".osrel")
	if err != nil {
		return err
	}
	var version string
	for line := range strings.Lines(string(release)) {
		if value, ok := strings.CutPrefix(line, "VERSION_ID="); ok {
			version = strings.Trim(value, "\"'\n")
		}
	}
	if version == "" || version != img.Version {
		return fmt.Errorf("its VERSION_ID is %q, but %s says %q", version, versionFile, img.Version)
	}
	_, err = uki.Read(r, ".linux") // the last section: fails if the file is truncated
	return err
}

// A buffer is an io.WriterAt of fixed size.
type buffer []byte

func (b buffer) WriteAt(p []byte, off int64) (int, error) { return copy(b[off:], p), nil }

func readLine(name string) (string, error) {
	text, err := os.ReadFile(name)
	return strings.TrimSpace(string(text)), err
}

func hashBlob(r io.Reader) (Blob, error) {
	sum := sha256.New()
	n, err := io.CopyBuffer(sum, r, make([]byte, 256<<10))
	return Blob{Size: n, SHA256: hex.EncodeToString(sum.Sum(nil))}, err
}

func hexSum(data []byte) string {
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:])
}

// closeReader closes what was only read, where an error loses nothing.
func closeReader(c io.Closer) { _ = c.Close() }
