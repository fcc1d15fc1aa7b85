package sftpserver

import (
	"path/filepath"
	"slices"

	"golang.org/x/crypto/ssh"
)

// locate does not clean the path: after a symbolic link, ".." is the parent of the link's target.
func (f *filter) locate(path string) string {
	if filepath.IsAbs(path) {
		return path
	}
	return f.dir + "/" + path
}

// withAbsolutePaths rewrites a request, because the library would clean a relative path.
func (f *filter) withAbsolutePaths(packet []byte) []byte {
	var paths []int // among the strings that the request begins with
	switch requestName(packet) {
	case "open", "lstat", "setstat", "opendir", "stat", "readlink":
		paths = []int{0}
	case "rename":
		paths = []int{0, 1}
	case "symlink", "statvfs":
		paths = []int{1}
	case "posix-rename", "hardlink":
		paths = []int{1, 2}
	default:
		return packet
	}
	body, rest := slices.Clone(packet[lengthSize:headerSize]), packet[headerSize:]
	for i := range slices.Max(paths) + 1 {
		var text string
		text, rest = cutString(rest)
		if slices.Contains(paths, i) && text != "" { // a malformed request must name no file
			text = f.locate(text)
		}
		body = append(body, ssh.Marshal(struct{ Text string }{text})...)
	}
	return ssh.Marshal(struct{ Packet []byte }{append(body, rest...)})
}
