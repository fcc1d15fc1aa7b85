// Package toolboxrc reads the settings of the applet toolbox, which package plan checks too.
package toolboxrc

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"strings"
)

// The files, of which the user's wins.
const (
	SystemFile = "/etc/default/toolbox"
	UserFile   = ".toolboxrc" // in the home directory
)

// DefaultImage is used if nothing names another.
const DefaultImage = "debian:stable"

// Settings are those of the files that were added.
type Settings struct {
	User string // in the container; "" for root

	image, tag string
}

// Add reads a file of NAME=VALUE lines. It also knows the variables of Flatcar's toolbox.
func (s *Settings) Add(file string, text []byte) error {
	for i, line := range strings.Split(string(bytes.TrimPrefix(text, []byte("\ufeff"))), "\n") {
		line, _, _ = strings.Cut(line, "#")
		key, value, _ := strings.Cut(strings.TrimPrefix(strings.TrimSpace(line), "export "), "=")
		value = strings.Trim(value, ` "'`)
		switch strings.TrimSpace(key) {
		case "":
		case "TOOLBOX_IMAGE":
			s.image, s.tag = value, ""
		case "TOOLBOX_DOCKER_IMAGE":
			s.image = value
		case "TOOLBOX_DOCKER_TAG":
			s.tag = ":" + value
		case "TOOLBOX_USER":
			s.User = value
		default:
			return fmt.Errorf("%s:%d: cannot use the setting %q; the settings are TOOLBOX_IMAGE and TOOLBOX_USER", file, i+1, key)
		}
	}
	return nil
}

// Image returns the image of the container.
func (s *Settings) Image() (string, error) {
	if s.image == "" && s.tag != "" {
		return "", errors.New("cannot use TOOLBOX_DOCKER_TAG without TOOLBOX_DOCKER_IMAGE")
	}
	return cmp.Or(s.image, DefaultImage) + s.tag, nil
}
