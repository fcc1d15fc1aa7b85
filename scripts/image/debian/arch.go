package debian

import (
	"path/filepath"

	"github.com/corebox-os/corebox/pkg/base/arch"
)

// LockFile is the path of an architecture's lock, from the top of the repository.
func LockFile(a arch.Arch) string { return "rootfs/packages" + suffix(a) + ".lock" }

// ArchiveIn returns the archive of an architecture, which is kept below a build directory.
func ArchiveIn(build string, a arch.Arch) *Archive {
	return &Archive{dir: filepath.Join(build, "apt"+suffix(a)), arch: a}
}

// NewestIn is ArchiveIn with unstable and experimental, for a program that tests compare with.
func NewestIn(build string, a arch.Arch) *Archive {
	return &Archive{dir: filepath.Join(build, "apt-newest"+suffix(a)), arch: a, experimental: true}
}

func suffix(a arch.Arch) string {
	if a == arch.ARM64 {
		return "-arm64"
	}
	return ""
}
