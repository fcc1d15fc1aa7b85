package vm

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
)

// Settings describe a set. They persist, so that a plain `up` brings back the same nodes.
type Settings struct {
	Nodes     int    `json:"nodes"`
	NoCluster bool   `json:"noCluster,omitempty"` // leave several nodes unjoined
	Image     string `json:"image"`               // copied when a node is created
	DiskSize  int    `json:"diskSize"`            // GiB, of a node that is created
	Secure    bool   `json:"secure,omitempty"`    // Secure Boot, a TPM and an encrypted STATE
	Boot
	Cluster bool `json:"cluster,omitempty"` // make a cluster also of a single node
}

// Boot is the part of the settings that takes effect when a node is powered on.
type Boot struct {
	Memory  int    `json:"memory"` // MiB
	CPUs    int    `json:"cpus"`
	Accel   string `json:"accel"`             // auto, kvm or tcg
	BIOS    bool   `json:"bios,omitempty"`    // SeaBIOS instead of UEFI
	Offline bool   `json:"offline,omitempty"` // no connections to the host or beyond
	Serve   string `json:"serve,omitempty"`   // directory that nodes find at ServeURL
	Publish []int  `json:"publish,omitempty"` // TCP ports to forward besides SSH, HTTP and kvd
}

func (b Boot) equal(other Boot) bool {
	return b.Memory == other.Memory && b.CPUs == other.CPUs && b.Accel == other.Accel && b.BIOS == other.BIOS &&
		b.Offline == other.Offline && b.Serve == other.Serve && slices.Equal(b.Publish, other.Publish)
}

// Settings returns those of the last `up`, or the defaults.
func (s *Set) Settings() (Settings, error) {
	settings := Settings{DiskSize: 16, Boot: Boot{Memory: 2048, CPUs: 1, Accel: "auto"}}
	err := readJSON(s.path(settingsFile), &settings)
	if errors.Is(err, fs.ErrNotExist) {
		settings.Nodes, err = 1, nil
	} else if err == nil && settings.Nodes < 1 {
		err = fmt.Errorf("cannot use %s: its %s is some other program's", s.Dir, settingsFile)
	}
	return settings, err
}

// Check refuses values that are out of range.
func (s Settings) Check() error {
	switch {
	case s.Nodes < 1 || s.Nodes > MaxNodes:
		return fmt.Errorf("cannot run %d nodes: the range is 1 to %d", s.Nodes, MaxNodes)
	case s.Cluster && s.NoCluster:
		return errors.New("cannot use both --cluster and --no-cluster: turn one off with =false")
	case s.Memory < 512 || s.Memory > 1<<20:
		return fmt.Errorf("cannot give a node %d MiB of memory: the range is 512 to %d", s.Memory, 1<<20)
	case s.CPUs < 1 || s.CPUs > 64:
		return fmt.Errorf("cannot give a node %d CPUs: the range is 1 to 64", s.CPUs)
	case s.DiskSize < 6 || s.DiskSize > 4096:
		return fmt.Errorf("cannot give a node a disk of %d GiB: the range is 6 to 4096", s.DiskSize)
	case !slices.Contains([]string{"auto", "kvm", "tcg"}, s.Accel):
		return fmt.Errorf("cannot use the accelerator %q: choose auto, kvm or tcg", s.Accel)
	}
	for _, port := range s.Publish {
		if port < 1 || port > 65535 {
			return fmt.Errorf("cannot publish port %d: the range is 1 to 65535", port)
		}
	}
	if s.Serve != "" {
		if info, err := os.Stat(s.Serve); err != nil || !info.IsDir() {
			return fmt.Errorf("cannot serve %s: it is not a directory", s.Serve)
		}
	}
	return nil
}

// installedImage looks where `make install` and `make disk` leave an image, relative to the binary.
func installedImage() (string, error) {
	self, err := os.Executable()
	if err != nil {
		return "", err
	}
	for _, name := range []string{"../share/corebox/corebox.qcow2", "corebox.raw", "corebox.qcow2"} {
		image := filepath.Join(filepath.Dir(self), name)
		if _, err := os.Stat(image); err == nil {
			return image, nil
		}
	}
	return "", errors.New("cannot find a corebox image: name one with --image, such as the .qcow2 file of a release")
}
