package vm

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/disk/esp"
	"github.com/corebox-os/corebox/pkg/disk/fat"
	"github.com/corebox-os/corebox/pkg/disk/gpt"
	"github.com/corebox-os/corebox/pkg/disk/uki"
	"github.com/corebox-os/corebox/pkg/node/source"
)

// create gives a node its own sparse copy of the image, so that the image may change or go.
// The node exists once node.json does.
func (n *Node) create(ctx context.Context, settings Settings, config []byte) (err error) {
	if err := errors.Join(os.RemoveAll(n.path("")), os.Mkdir(n.path(""), 0o700)); err != nil {
		return err
	}
	defer func() {
		if err != nil {
			_ = os.RemoveAll(n.path(""))
		}
	}()
	if n.record.Image, err = stamp(settings.Image); err != nil {
		return fmt.Errorf("cannot read the image: %w", err)
	}
	if err := run(ctx, "qemu-img", "convert", "-t", "writeback", "-O", "raw", settings.Image, n.path(diskFile)); err != nil {
		return err
	}
	if err := n.adoptArch(); err != nil {
		return fmt.Errorf("cannot boot %s: it is not a corebox image in raw, qcow2 or VDI format: %w", settings.Image, err)
	}
	if settings.Secure {
		if err := n.makeSecure(); err != nil {
			return err
		}
	}
	if err := grow(n.path(diskFile), int64(settings.DiskSize)<<30); err != nil {
		return err
	}
	n.record.Config = digest(config)
	if err := n.writeSeed(config); err != nil {
		return err
	}
	return n.save()
}

func (n *Node) writeSeed(config []byte) error {
	return atomicfile.Write(n.path(seedFile), source.NamedISO(n.Name, n.nodeConfig(config)), 0o600)
}

func grow(disk string, size int64) error {
	info, err := os.Stat(disk)
	if err != nil {
		return err
	}
	if info.Size() > size {
		return fmt.Errorf("cannot make a disk of %d GiB: the image is larger, at %d GiB", size>>30, (info.Size()+1<<30-1)>>30)
	}
	return os.Truncate(disk, size)
}

// stamp identifies a build of an image without reading gigabytes.
func stamp(image string) (string, error) {
	info, err := os.Stat(image)
	if err != nil {
		return "", err
	}
	return fmt.Sprint(info.Size(), "-", info.ModTime().UnixNano()), nil
}

func digest(config []byte) string {
	if len(config) == 0 {
		return ""
	}
	return fmt.Sprintf("%x", sha256.Sum256(config))
}

// readESP calls read with the EFI system partition of the node's disk.
func (n *Node) readESP(read func(*fat.FS) ([]byte, error)) ([]byte, error) {
	disk, err := os.Open(n.path(diskFile))
	if err != nil {
		return nil, err
	}
	defer func() { _ = disk.Close() }()
	size, err := disk.Seek(0, io.SeekEnd)
	if err != nil {
		return nil, err
	}
	table, err := gpt.Read(disk, size, 512)
	if err != nil {
		return nil, err
	}
	partition, ok := table.FindType(gpt.ESP)
	if !ok {
		return nil, errors.New("no EFI system partition")
	}
	files, err := fat.Open(readOnly{io.NewSectionReader(disk, partition.Start, partition.Size)}, partition.Size)
	if err != nil {
		return nil, err
	}
	return read(files)
}

// kernel reads a kernel from the node's disk.
func (n *Node) kernel() ([]byte, error) { return n.readESP(firstKernel) }

func firstKernel(files *fat.FS) ([]byte, error) {
	entries, err := files.ReadDir(esp.Folder)
	if err != nil {
		return nil, err
	}
	for _, entry := range entries {
		if _, ok := esp.ParseEntry(entry.Name); ok {
			image, err := files.Reader(entry)
			if err != nil {
				return nil, err
			}
			return uki.Read(image, ".linux")
		}
	}
	return nil, errors.New("no corebox kernel")
}

type readOnly struct{ io.ReaderAt }

func (readOnly) WriteAt([]byte, int64) (int, error) { return 0, errors.ErrUnsupported }
func (readOnly) Sync() error                        { return nil }

// bestAccel tries KVM with the kernel of a node that is off.
func (n *Node) bestAccel(ctx context.Context) string {
	probe := n.path("vmlinuz")
	defer func() { _ = os.Remove(probe) }()
	if kernel, err := n.kernel(); err != nil || os.WriteFile(probe, kernel, 0o600) != nil {
		return "tcg"
	}
	return n.system().BestAccel(ctx, probe)
}

func run(ctx context.Context, program string, args ...string) error {
	if output, err := exec.CommandContext(ctx, program, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("cannot run %s: %w: %s", program, err, bytes.TrimSpace(output))
	}
	return nil
}
