package nodedconf

import (
	"errors"
	"fmt"
	"io/fs"
	slashpath "path"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/model/service"
	"github.com/corebox-os/corebox/pkg/model/settings"
	"github.com/corebox-os/corebox/pkg/node/nodedconf/render"
)

// A Template is a file of templates.d.
type Template struct {
	Source      string // absolute
	Destination string // absolute
	Mode        fs.FileMode
	Owner       string // as chown takes it
	Check       string // a shell command
	Reload      string // units, separated by spaces
}

// ParseTemplate reads the file at path. SOURCE is relative to that file, and by default has its
// name with .tmpl.
func ParseTemplate(path, text string) (Template, error) {
	s := Template{Source: strings.TrimSuffix(slashpath.Base(path), ".conf") + ".tmpl", Mode: 0o644}
	err := settings.Parse(text, settings.Keys{
		"SOURCE": settings.Text(&s.Source), "OWNER": settings.Text(&s.Owner), "CHECK": settings.Text(&s.Check),
		"DESTINATION": func(v string) error {
			s.Destination = slashpath.Clean(v)
			if !slashpath.IsAbs(v) || strings.HasSuffix(v, "/") {
				return fmt.Errorf("%q is not the absolute path of a file", v)
			}
			return nil
		},
		"MODE": func(v string) error {
			mode, err := strconv.ParseUint(v, 8, 9)
			s.Mode = fs.FileMode(mode)
			if err != nil {
				return fmt.Errorf("%q is not an octal mode up to 0777", v)
			}
			return nil
		},
		"RELOAD": func(v string) error {
			s.Reload = v
			for unit := range strings.FieldsSeq(v) {
				if err := service.CheckUnit(unit); err != nil {
					return err
				}
			}
			return nil
		},
	})
	if !slashpath.IsAbs(s.Source) {
		s.Source = slashpath.Join(slashpath.Dir(path), s.Source)
	}
	s.Source = slashpath.Clean(s.Source)
	switch {
	case err != nil:
	case s.Destination == "":
		err = errors.New("DESTINATION is missing")
	case s.Destination == s.Source:
		err = errors.New("DESTINATION would overwrite the template")
	case slashpath.Dir(s.Destination) == slashpath.Dir(path):
		err = fmt.Errorf("DESTINATION must not be in %s", slashpath.Dir(path))
	}
	return s, err
}

// CheckSecrets fails if a template uses secrets, and its result would be on disk or readable by
// every user. The paths of s must be those on the node.
func (s Template) CheckSecrets(text string) error {
	switch {
	case !render.UsesSecrets(text):
		return nil
	case !strings.HasPrefix(s.Destination, "/run/"):
		return errors.New("a template that uses a secret needs a DESTINATION below /run, which is in memory")
	case s.Mode&0o007 != 0:
		return errors.New("a template that uses a secret needs a MODE without access for others, such as 0600")
	}
	return nil
}
