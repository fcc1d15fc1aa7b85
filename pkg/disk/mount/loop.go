package mount

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/size"
)

func (o Options) offset(name string) (uint64, error) {
	text, ok := o.Local[name]
	if !ok || text == "" {
		return 0, nil
	}
	n, err := size.Parse(text)
	if err != nil {
		return 0, fmt.Errorf("the option %s is not a size: %w", name, err)
	}
	return n, nil
}

// attach connects an image to a loop device, which goes away when nothing uses it any
// more: neither the returned file nor a mount.
func attach(path string, o Options) (*os.File, error) {
	config := unix.LoopConfig{Info: unix.LoopInfo64{Flags: unix.LO_FLAGS_AUTOCLEAR}}
	if o.Flags&unix.MS_RDONLY != 0 {
		config.Info.Flags |= unix.LO_FLAGS_READ_ONLY
	}
	var err error
	if config.Info.Offset, err = o.offset("offset"); err != nil {
		return nil, err
	}
	if config.Info.Sizelimit, err = o.offset("sizelimit"); err != nil {
		return nil, err
	}
	return AttachLoop(o.Local["loop"], path, config)
}

// AttachLoop connects an image to the chosen loop device, or to a free one if that is "",
// and returns the open device. An image that cannot be written is attached read-only.
func AttachLoop(chosen, path string, config unix.LoopConfig) (*os.File, error) {
	mode, flags := os.O_RDWR, config.Info.Flags
	image, err := os.OpenFile(path, mode, 0)
	if flags&unix.LO_FLAGS_READ_ONLY != 0 || errors.Is(err, unix.EROFS) || errors.Is(err, unix.EACCES) {
		image.Close()
		mode, flags = os.O_RDONLY, flags|unix.LO_FLAGS_READ_ONLY
		image, err = os.OpenFile(path, mode, 0)
	}
	if err != nil {
		return nil, err
	}
	defer image.Close()
	config.Fd = uint32(image.Fd())
	config.Info.Flags = flags
	if absolute, err := filepath.Abs(path); err == nil {
		copy(config.Info.File_name[:len(config.Info.File_name)-1], absolute)
	}
	if chosen != "" {
		return configure(chosen, mode, &config)
	}
	control, err := os.OpenFile("/dev/loop-control", os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	defer control.Close()
	for {
		number, err := unix.IoctlRetInt(int(control.Fd()), unix.LOOP_CTL_GET_FREE)
		if err != nil {
			return nil, err
		}
		device, err := configure(fmt.Sprintf("/dev/loop%d", number), mode, &config)
		if !errors.Is(err, unix.EBUSY) { // another was faster
			return device, err
		}
	}
}

func configure(path string, mode int, config *unix.LoopConfig) (*os.File, error) {
	device, err := os.OpenFile(path, mode, 0)
	if err != nil {
		return nil, err
	}
	if err := unix.IoctlLoopConfigure(int(device.Fd()), config); err != nil {
		device.Close()
		return nil, err
	}
	return device, nil
}
