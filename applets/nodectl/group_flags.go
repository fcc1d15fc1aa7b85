package nodectl

import (
	"errors"
	"strings"
)

// onePath is the value of an option that takes one path. urfave/cli sets it again for each alias.
type onePath string

func (p *onePath) String() string { return string(*p) }

func (p *onePath) Set(path string) error {
	if *p != "" && string(*p) != path {
		return errors.New("give this option only once")
	}
	*p = onePath(path)
	return nil
}

// allTerms joins repeated selectors, so that all must hold.
type allTerms string

func (t *allTerms) String() string { return string(*t) }

func (t *allTerms) Set(selector string) error {
	if *t == "" {
		*t = allTerms(strings.TrimSpace(selector))
	} else if string(*t) != selector && strings.TrimSpace(selector) != "" { // equal when set for an alias
		*t += allTerms("," + selector)
	}
	return nil
}
