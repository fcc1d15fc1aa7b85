package archive

import (
	"archive/tar"
	"errors"
	"fmt"
	"io"
)

// Unpack makes all members of an archive, compressed or not, below a folder that an absolute
// symlink in it does not leave either. Files belong to whom the archive says, by number.
func Unpack(dir string, r io.Reader) error {
	content, format, err := Open(r)
	if err != nil {
		return err
	}
	defer content.Close()
	e := &Extractor{Owner: true, Numeric: true, Modes: true, Xattrs: true, Inside: true}
	if err := e.Open(dir); err != nil {
		return err
	}
	for members := tar.NewReader(content); ; {
		h, err := members.Next()
		if err == io.EOF {
			if format == Plain {
				return e.Close()
			}
			_, err := io.Copy(io.Discard, content) // the checksum comes last
			return errors.Join(err, e.Close())
		}
		if err == nil {
			err = e.Add(h, members)
			if err != nil {
				err = fmt.Errorf("%s: %w", h.Name, err)
			}
		}
		if err != nil {
			return errors.Join(err, e.Close())
		}
	}
}
