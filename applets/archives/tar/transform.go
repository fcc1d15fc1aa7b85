package tar

import (
	"archive/tar"
	"bufio"
	"errors"
	"strings"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/tools/sed"
)

func (t *tool) addTransform(expression string) error {
	if len(expression) < 2 || expression[0] != 's' {
		return errors.New("expected s/OLD/NEW/")
	}
	end := strings.LastIndexByte(expression, expression[1]) + 1
	flags := strings.TrimSuffix(expression[end:], ";")
	if strings.Trim(flags, "gix0123456789") != "" {
		return errors.New("only the flags g, i, x and a number are supported")
	}
	script, err := sed.Parse(expression[:end]+strings.ReplaceAll(flags, "x", ""), sed.Options{Extended: strings.Contains(flags, "x")})
	if err != nil {
		return err
	}
	machine, err := sed.New(script, sed.Host{})
	t.transforms = append(t.transforms, machine)
	return err
}

// transform applies --transform to the name of a member, and to its target.
func (t *tool) transform(h *tar.Header) {
	if t.transforms == nil {
		return
	}
	name, isDir := strings.CutSuffix(h.Name, "/")
	if h.Name = t.transformed(name); isDir && h.Name != "" {
		h.Name += "/"
	}
	h.Linkname = t.transformed(h.Linkname)
}

func (t *tool) transformed(name string) string {
	for _, machine := range t.transforms {
		var out strings.Builder
		w, isRead := bufio.NewWriter(&out), false
		_, _, err := machine.Run(func() (sed.Input, bool) {
			defer func() { isRead = true }()
			return sed.Input{Reader: strings.NewReader(name + "\x00")}, !isRead && name != ""
		}, w)
		if err = errors.Join(err, w.Flush()); err != nil {
			t.warn(cli.Cannot("transform", name, err))
		}
		name = strings.TrimSuffix(out.String(), "\x00")
	}
	return name
}
