// Package sha256sum is the applets md5sum, sha1sum, sha256sum, sha384sum and sha512sum.
package sha256sum

import (
	"crypto/md5"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/hex"
	"fmt"
	"hash"
	"io"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/cli"
)

func algorithm(name string) (tag string, create func() hash.Hash) {
	switch name {
	case "md5sum":
		return "MD5", md5.New
	case "sha1sum":
		return "SHA1", sha1.New
	case "sha384sum":
		return "SHA384", sha512.New384
	case "sha512sum":
		return "SHA512", sha512.New
	}
	return "SHA256", sha256.New
}

type run struct {
	call   *cli.Call
	tag    string
	create func() hash.Hash

	quiet, status, strict, ignoreMissing, warn bool
}

// Main prints the digests of files, or checks files against such a list.
func Main(c *cli.Call) error {
	r := &run{call: c}
	r.tag, r.create = algorithm(c.Name)
	var check, tagged, binary, text, zero bool
	o := c.Options("[FILE...]", fmt.Sprintf("%s *.img > SUMS\n%s -c SUMS", c.Name, c.Name))
	o.Flag(&check, 'c', "check", "read checksums from the files and verify them")
	o.Flag(&r.quiet, 0, "quiet", "with -c, print only failures")
	o.Flag(&r.status, 0, "status", "with -c, print nothing; only set the exit status")
	o.Flag(&r.ignoreMissing, 0, "ignore-missing", "with -c, ignore missing files")
	o.Flag(&r.strict, 0, "strict", "with -c, fail on improperly formatted lines")
	o.Flag(&r.warn, 'w', "warn", "with -c, warn about improperly formatted lines")
	o.Flag(&tagged, 0, "tag", "BSD format: SHA256 (name) = digest")
	o.Flag(&binary, 'b', "binary", "binary mode: only marks file names with *")
	o.Flag(&text, 't', "text", "text mode (default)")
	o.Flag(&zero, 'z', "zero", "end lines with a NUL")
	files, err := o.Parse()
	if err != nil {
		return err
	}
	if check {
		return r.check(files)
	}
	end, mark := "\n", " "
	if zero {
		end = "\x00"
	}
	if binary && !text {
		mark = "*"
	}
	return c.EachInput(files, func(name string, in io.Reader) error {
		digest, err := r.digest(in)
		if err != nil {
			return err
		}
		escaped := ""
		if !zero && strings.ContainsAny(name, "\\\n") {
			escaped, name = `\`, strings.NewReplacer(`\`, `\\`, "\n", `\n`).Replace(name)
		}
		if tagged {
			fmt.Fprintf(c.Out, "%s%s (%s) = %s%s", escaped, r.tag, name, digest, end)
		} else {
			fmt.Fprintf(c.Out, "%s%s %s%s%s", escaped, digest, mark, name, end)
		}
		return nil
	})
}

func (r *run) digest(in io.Reader) (string, error) {
	h := r.create()
	_, err := io.Copy(h, in)
	return hex.EncodeToString(h.Sum(nil)), err
}
