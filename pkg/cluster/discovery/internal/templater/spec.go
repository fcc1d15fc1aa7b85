package templater

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/corebox-os/corebox/pkg/cluster/internal/settings"
	"github.com/corebox-os/corebox/pkg/cluster/service"
)

// A Spec is a file of templates.d.
type Spec struct {
	Source      string // absolute
	Destination string // absolute
	Mode        fs.FileMode
	Owner       string // as chown takes it
	Check       string // a shell command
	Reload      string // units, separated by spaces
}

// ParseSpec reads the file at path. SOURCE is relative to that file, and by default has its
// name with .tmpl.
func ParseSpec(path, text string) (Spec, error) {
	s := Spec{Source: strings.TrimSuffix(filepath.Base(path), ".conf") + ".tmpl", Mode: 0o644}
	err := settings.Parse(text, settings.Keys{
		"SOURCE": settings.Text(&s.Source), "OWNER": settings.Text(&s.Owner), "CHECK": settings.Text(&s.Check),
		"DESTINATION": func(v string) error {
			s.Destination = filepath.Clean(v)
			if !filepath.IsAbs(v) || strings.HasSuffix(v, "/") {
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
	if !filepath.IsAbs(s.Source) {
		s.Source = filepath.Join(filepath.Dir(path), s.Source)
	}
	s.Source = filepath.Clean(s.Source)
	switch {
	case err != nil:
	case s.Destination == "":
		err = errors.New("DESTINATION is missing")
	case s.Destination == s.Source:
		err = errors.New("DESTINATION would overwrite the template")
	case filepath.Dir(s.Destination) == filepath.Dir(path):
		err = fmt.Errorf("DESTINATION must not be in %s", filepath.Dir(path))
	}
	return s, err
}
