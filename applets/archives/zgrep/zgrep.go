// Package zgrep is the applet zgrep. It is apart from grep, which would otherwise start with the decompressors.
package zgrep

import (
	"io"

	"github.com/corebox-os/corebox/applets/text/grep"
	"github.com/corebox-os/corebox/pkg/base/archive"
	"github.com/corebox-os/corebox/pkg/base/cli"
)

// Main is grep for files that may be compressed.
func Main(c *cli.Call) error {
	return grep.Decoding(c, func(file io.Reader) (io.ReadCloser, error) {
		plain, _, err := archive.Open(file)
		return plain, err
	})
}
