// Package stat is the applet stat.
package stat

import (
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/owner"
)

// A subject is what one operand names: a file or its file system.
type subject interface {
	// value answers a directive such as "s" or "Hd" with a string, a uint64, an octal,
	// a hex or a time; nil when there is no such directive.
	value(directive string) any
	format() string // of the output when none is asked for
	terse() string
}

// Main prints what the kernel knows of files, or of the file systems they are on.
func Main(c *cli.Call) error {
	var follow, system, terse bool
	var format, escaped string
	o := c.Options("FILE...", "stat /etc/passwd\nstat -c '%a %U %n' /var/log/*\nstat -f -c %T /")
	o.Flag(&follow, 'L', "dereference", "follow symlinks")
	o.Flag(&system, 'f', "file-system", "show file system status")
	o.Flag(&terse, 't', "terse", "print everything on one line")
	o.Value(&format, 'c', "format", "FORMAT", "print FORMAT and a newline: %n name, %s size, %a mode, %U user, %y modification time, ...")
	o.Value(&escaped, 0, "printf", "FORMAT", "print FORMAT, interpreting \\n, without a trailing newline")
	files, err := o.ParseSome("file")
	if err != nil {
		return err
	}
	names := &owner.Names{}
	for _, name := range files {
		var s subject
		if system {
			s, err = systemOf(name)
		} else {
			s, err = fileOf(name, follow, names)
		}
		if err != nil {
			c.Warn(cli.Cannot("find", name, err))
			continue
		}
		wanted := s.format()
		switch {
		case escaped != "":
			wanted = unescape(escaped)
		case format != "":
			wanted = format + "\n"
		case terse:
			wanted = s.terse()
		}
		text, err := expand(wanted, s.value)
		if err != nil {
			return err
		}
		c.Out.WriteString(text)
	}
	return nil
}
