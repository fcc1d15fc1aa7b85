package gpt

import "github.com/corebox-os/corebox/pkg/base/arch"

// SlotTypes returns the partition types of a root file system and of its hash tree. The
// Discoverable Partitions Specification has a pair for each architecture.
func SlotTypes(a arch.Arch) (root, verity GUID) {
	if a != arch.ARM64 {
		return Root, Verity
	}
	root = GUID{0xb9, 0x21, 0xb0, 0x45, 0x1d, 0xf0, 0x41, 0xc3, 0xaf, 0x44, 0x4c, 0x6f, 0x28, 0x0d, 0x3f, 0xae}
	verity = GUID{0xdf, 0x33, 0x00, 0xce, 0xd6, 0x9f, 0x4c, 0x92, 0x97, 0x8c, 0x9b, 0xfb, 0x0f, 0x38, 0xd8, 0x20}
	return root, verity
}

// IsRoot reports whether g is the type of a root file system, of either architecture.
func (g GUID) IsRoot() bool {
	arm, _ := SlotTypes(arch.ARM64)
	return g == Root || g == arm
}

// IsVerity reports whether g is the type of a root's hash tree, of either architecture.
func (g GUID) IsVerity() bool {
	_, arm := SlotTypes(arch.ARM64)
	return g == Verity || g == arm
}
