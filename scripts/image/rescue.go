package main

import "github.com/corebox-os/corebox/pkg/disk/uki"

// profiles returns the sections that give a UKI two entries in systemd-boot's menu: the normal
// boot and the rescue boot. They go LAST, so that whoever reads the first .cmdline or .osrel
// gets the normal one.
func profiles(osRelease, commandLine string) []uki.Section {
	// IMAGE_ID is the menu's sort key. With one of its own, a rescue entry comes after the normal
	// entries of both slots, and is never the default.
	const sortKey = "IMAGE_ID=corebox-rescue\n"
	return []uki.Section{
		{Name: ".profile", Data: []byte("ID=normal\n")},
		{Name: ".profile", Data: []byte("ID=rescue\n")},
		{Name: ".osrel", Data: []byte(osRelease + sortKey)},
		{Name: ".cmdline", Data: []byte(commandLine + " corebox.rescue")},
	}
}
