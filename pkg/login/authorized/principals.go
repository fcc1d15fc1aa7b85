package authorized

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// splitOptions splits at the commas outside quotes.
func splitOptions(text string) (options []string) {
	start, inQuotes := 0, false
	for i := 0; i < len(text); i++ {
		switch {
		case strings.HasPrefix(text[i:], `\"`):
			i++
		case text[i] == '"':
			inQuotes = !inQuotes
		case text[i] == ',' && !inQuotes:
			options, start = append(options, text[start:i]), i+1
		}
	}
	if start < len(text) {
		options = append(options, text[start:])
	}
	return options
}

// Intersect returns what both r and other allow. They must not force different commands or
// permit different forwarding targets.
func (r Rights) Intersect(other Rights) (Rights, error) {
	if r.Command != "" && other.Command != "" && r.Command != other.Command {
		return Rights{}, fmt.Errorf("the forced commands %q and %q differ", r.Command, other.Command)
	}
	open, openAgrees := sameOrEither(r.Open, other.Open)
	listen, listenAgrees := sameOrEither(r.Listen, other.Listen)
	if !openAgrees || !listenAgrees {
		return Rights{}, errors.New("the keys permit different forwarding targets")
	}
	return Rights{
		Command:    cmp.Or(r.Command, other.Command),
		Terminal:   r.Terminal && other.Terminal,
		Forwarding: r.Forwarding && other.Forwarding,
		Agent:      r.Agent && other.Agent,
		NoTouch:    r.NoTouch && other.NoTouch,
		Open:       open,
		Listen:     listen,
	}, nil
}

func sameOrEither(a, b []string) (list []string, agree bool) {
	if len(a) == 0 {
		return b, true
	}
	return a, len(b) == 0 || slices.Equal(a, b)
}
