package liveimage

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/cavaliergopher/cpio"

	"github.com/corebox-os/corebox/pkg/disk/layout"
	"github.com/corebox-os/corebox/pkg/disk/live"
)

// The modules of a live boot, as prefixes of their paths, in the order of loading.
func rootModules() []string {
	return []string{"kernel/drivers/block/loop.", "kernel/drivers/scsi/sr_mod."}
}

func networkModules() []string {
	const net = "kernel/drivers/net/"
	// A card looks for the driver of its PHY only once.
	return []string{net + "phy/", net + "ethernet/", net + "virtio_net.", net + "vmxnet3/", net + "hyperv/", net + "xen-netfront."}
}

// An archive is the part of the initramfs that only the live image has.
type archive struct {
	Release
	modules string     // their directory, in the initramfs and below the root's /usr
	index   [][]string // the lines of modules.dep: a module, then those that it needs
	out     *cpio.Writer
	has     map[string]bool
}

func (r Release) archive(kernel string, manifest live.Manifest) ([]byte, error) {
	var data bytes.Buffer
	a := archive{Release: r, modules: path.Join("lib/modules", kernel), out: cpio.NewWriter(&data), has: map[string]bool{}}
	index, err := r.ReadFile(path.Join("usr", a.modules, "modules.dep"))
	if err != nil {
		return nil, err
	}
	for line := range strings.Lines(string(index)) {
		if files := strings.Fields(strings.Replace(line, ":", " ", 1)); len(files) > 0 {
			a.index = append(a.index, files)
		}
	}
	if err := a.addModules(live.RootModules, rootModules()); err != nil {
		return nil, err
	}
	if err := a.addModules(live.NetworkModules, networkModules()); err != nil {
		return nil, err
	}
	if err := a.add(live.ManifestFile[1:], manifest.Encode()); err != nil {
		return nil, err
	}
	err = a.out.Close()
	return data.Bytes(), err
}

// addModules adds those with one of the prefixes, all that they need, and the list of them.
func (a archive) addModules(listFile string, prefixes []string) error {
	var list strings.Builder
	for _, module := range a.loadOrder(prefixes) {
		name := path.Join(a.modules, module)
		data, err := a.ReadFile("usr/" + name)
		if err != nil {
			return err
		}
		if err := a.add(name, data); err != nil {
			return err
		}
		if err := a.addFirmware(data); err != nil {
			return fmt.Errorf("cannot add the firmware of %s: %w", module, err)
		}
		list.WriteString("/" + name + "\n")
	}
	return a.add(listFile[1:], []byte(list.String()))
}

func (a archive) loadOrder(prefixes []string) (order []string) {
	for _, prefix := range prefixes {
		for _, files := range a.index {
			if !strings.HasPrefix(files[0], prefix) {
				continue
			}
			for _, file := range slices.Backward(files) { // the last one is needed first
				if !slices.Contains(order, file) {
					order = append(order, file)
				}
			}
		}
	}
	return order
}

// addFirmware adds the files that a module's .modinfo names, as far as the root has them.
func (a archive) addFirmware(module []byte) error {
	for field := range bytes.SplitSeq(module, []byte{0}) {
		file, ok := bytes.CutPrefix(field, []byte("firmware="))
		if !ok || !fs.ValidPath(string(file)) {
			continue
		}
		name := "lib/firmware/" + string(file)
		data, err := a.ReadFile("usr/" + name)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil {
			return err
		}
		if err := a.add(name, data); err != nil {
			return err
		}
	}
	return nil
}

// add writes a file once, after its directories.
func (a archive) add(name string, data []byte) error {
	if a.has[name] {
		return nil
	}
	a.has[name] = true
	for i, c := range name {
		if c != '/' || a.has[name[:i]] {
			continue
		}
		a.has[name[:i]] = true
		if err := a.out.WriteHeader(&cpio.Header{Name: name[:i], Mode: cpio.TypeDir | 0o755, ModTime: layout.Epoch}); err != nil {
			return err
		}
	}
	if err := a.out.WriteHeader(&cpio.Header{Name: name, Mode: cpio.TypeReg | 0o644, Size: int64(len(data)), ModTime: layout.Epoch}); err != nil {
		return err
	}
	_, err := a.out.Write(data)
	return err
}
